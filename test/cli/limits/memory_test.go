package limits

import (
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// Only the leader refuses writes. The others warn.
func TestDoctorReportsMemory(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Config: map[string]string{"memoryLimitInMb": "64", "forceSync": "no", "syncLimit": "50", "fastFailover": "false"}})
	c := open(t, e.Addr(e.Follower()))
	var made []string
	ensemble.Eventually(t, "a refused write", func() bool {
		path, err := c.Create(t.Context(), "/n-", make([]byte, 900<<10), client.Sequential)
		if errors.Is(err, proto.ErrSystem) {
			return true
		}
		check(t, err)
		made = append(made, path)
		return false
	})
	found := func(code string) bool {
		return strings.Contains(zkctl(t, e.ConnectString(), "doctor", "-o", "json").out, `"`+code+`"`)
	}
	ensemble.Eventually(t, "memory-full of the leader, and memory-low of the others", func() bool { return found("memory-full") && found("memory-low") })
	zkctl(t, e.ConnectString(), "status", "--may-stop", e.Addr(e.Follower()), "--reserve", "1m")
	_, err := c.Stat(t.Context(), "/zookeeper/zkctl-reserved")
	check(t, err)
	for _, path := range made {
		check(t, c.Delete(t.Context(), path, client.AnyVersion))
	}
	ensemble.Eventually(t, "the end of memory-full", func() bool { return !found("memory-full") })
	_, err = c.Create(t.Context(), "/again", nil)
	check(t, err)
}
