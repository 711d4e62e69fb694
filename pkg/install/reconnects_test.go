package install

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/sample"
)

func TestPlanCountsReconnects(t *testing.T) {
	sample.Omit(t)
	inv, _, _ := installLocal(t, 3)
	closes := true
	expect := func(want string, action Action, only ...string) {
		t.Helper()
		plan := mustPlanAction(t, session(t, inv, func(o *Options) { o.Only, o.CloseConnections = only, closes }), action)
		notes := slices.DeleteFunc(plan.Notes, func(note string) bool { return !strings.Contains(note, "connect") })
		if got, _, _ := strings.Cut(strings.Join(notes, "\n"), " will have to reconnect"); got != want {
			t.Errorf("%v %v: the notes are %q, want %q", action, only, notes, want)
		}
	}
	expect("", RestartServers)

	var leader, follower string
	for _, v := range session(t, inv, nil).Servers() {
		address := fmt.Sprint("127.0.0.1:", v.Ports.Client)
		c, err := client.Open(t.Context(), client.Config{Servers: []string{address}, Timeout: 40 * time.Second})
		must(t, err)
		t.Cleanup(c.Leave)
		switch answer, err := fourletter.Ask(t.Context(), address, fourletter.Srvr); {
		case err != nil:
			t.Fatal(err)
		case strings.Contains(string(answer), "Mode: leader"):
			leader = v.Name
		default:
			follower = v.Name
		}
	}
	expect("3 clients", RestartServers)
	expect("3 clients", RestartServers, leader)
	expect("1 client", RestartServers, follower)
	expect("", StartServers)
	closes = false
	expect("3 clients will stay connected", RestartServers)
	expect("1 client will stay connected", RestartServers, leader)
}
