package roll

import (
	"fmt"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/inventory"
)

func TestReservationsInTheWay(t *testing.T) {
	type all = []reservation.Reservation
	zk1, zk3 := reservation.Reservation{Server: "10.0.0.1:2181", ID: 1}, reservation.Reservation{Server: "zk3"}
	for name, tc := range map[string]struct {
		servers  int
		reserved all
		turns    []int // the ids of the pending turns; the first is due
		down     string
		waits    bool
	}{
		"another server":               {servers: 3, reserved: all{zk1}, turns: []int{2}, waits: true},
		"by its name":                  {servers: 3, reserved: all{zk3}, turns: []int{2}, waits: true},
		"by its address":               {servers: 3, reserved: all{{Server: "a2:2181"}}, turns: []int{2}},
		"the own server":               {servers: 3, reserved: all{zk1}, turns: []int{1}},
		"a later turn":                 {servers: 3, reserved: all{zk1}, turns: []int{1, 2}, waits: true},
		"a server that does not serve": {servers: 3, reserved: all{zk1}, turns: []int{2}, down: "zk2"},
		"a former member":              {servers: 3, reserved: all{{Server: "zk9", ID: 9}}, turns: []int{2}},
		"an unknown server":            {servers: 5, reserved: all{{Server: "other"}}, turns: []int{2}, waits: true},
		"one of five":                  {servers: 5, reserved: all{zk1}, turns: []int{2, 1, 3, 4, 5}},
		"two of five":                  {servers: 5, reserved: all{zk1, zk3}, turns: []int{2}, waits: true},
		"the own one of two":           {servers: 5, reserved: all{zk1, zk3}, turns: []int{3}},
		"one of five, and one is down": {servers: 5, reserved: all{zk1}, turns: []int{2}, down: "zk4", waits: true},
		"the reserved one is down":     {servers: 5, reserved: all{zk3}, turns: []int{2}, down: "zk3"},
	} {
		w := &world{down: map[string]bool{tc.down: true}}
		for id := 1; id <= tc.servers; id++ {
			w.servers = append(w.servers, inventory.Server{Name: fmt.Sprint("zk", id), Address: fmt.Sprint("a", id), ID: id, Role: inventory.Participant, Ports: inventory.Ports{Client: 2181}})
		}
		r := &Roll{Ensemble: w, Servers: w.servers, Base: w.servers}
		for _, id := range tc.turns {
			r.pending = append(r.pending, &Turn{Servers: slices.Clone(w.servers[id-1 : id])})
		}
		if got := r.inTheWay(r.pending[0], w.Statuses(t.Context()), tc.reserved); (got != nil) != tc.waits {
			t.Errorf("%s: %v are in the way", name, got)
		}
	}
}
