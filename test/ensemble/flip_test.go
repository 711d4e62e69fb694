package ensemble

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
)

// patient has time limits that a busy machine does not reach, so that the leader stays.
func patient() map[string]string {
	return map[string]string{"syncLimit": "100", "initLimit": "100", "fastFailover": "false"}
}

// TestFlippedBit damages one bit between a follower and its leader. The link is
// reset, and no server stores anything but what the client wrote.
func TestFlippedBit(t *testing.T) {
	const value = "amount=100"
	e := Start(t, Options{Servers: 3, Config: patient()})
	open := zk.WorldACL(zk.PermAll)
	for i, c := range []struct {
		what, mark          string
		offset              int
		bits                byte
		forwarded, snapshot bool
	}{
		{what: "a value in a proposal", mark: value, offset: 7, bits: 8},
		{what: "an ACL in a proposal", mark: "anyone", offset: -14, bits: 2},
		{what: "a value in a request", mark: value, offset: 7, bits: 8, forwarded: true},
		{what: "a length in a request", mark: "\x00\x00\x00\x02ip", offset: 1, bits: 1, forwarded: true},
		{what: "a value in a snapshot", mark: value, offset: 7, bits: 8, snapshot: true},
	} {
		path, from, to := fmt.Sprint("/n", i), e.WaitLeader(), e.Follower()
		if c.forwarded {
			from, to = to, from
		}
		if c.snapshot {
			e.Kill(to)
			wipe(t, e, to)
		}
		resets := func() int { return strings.Count(e.Log(to), "wrong checksum") }
		before, writer := resets(), client(t, e.Addr(from))
		happened := e.Flip(from, to, c.mark, c.offset, c.bits)
		_, failed := writer.Create(path, []byte(value), 0, open)
		writer.Close()
		if c.snapshot {
			e.Restart(to)
		}
		Eventually(t, "damage to "+c.what, happened)
		Eventually(t, "a reset for "+c.what, func() bool { return resets() > before })
		e.WaitLevel()
		for _, addr := range e.Addrs() {
			reader := client(t, addr)
			data, _, err := reader.Get(path)
			acl, _, _ := reader.GetACL(path)
			reader.Close()
			if lost := failed != nil && errors.Is(err, zk.ErrNoNode); !lost && (string(data) != value || !slices.Equal(acl, open)) {
				t.Errorf("%s: %s has %q with %v (%v)", c.what, addr, data, acl, err)
			}
		}
	}
}
