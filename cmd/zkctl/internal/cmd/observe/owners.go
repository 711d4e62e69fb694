package observe

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/clients"
)

// ownership is a session that holds a lock, waits for it, or owns another ephemeral znode.
type ownership struct {
	path    string // of the lock, or of the znode
	lock    bool
	shared  bool
	ahead   int
	session clients.Session
}

// owners lists the locks and ephemerals of sessions at or below a znode, by path; "" is the same as "/".
func owners(sessions []clients.Session, znode string) []ownership {
	var out []ownership
	znode = cmp.Or(znode, "/")
	for _, s := range sessions {
		locks := make(map[string]bool)
		for _, r := range s.Requests {
			locks[r.Node] = true
			if zpath.Inside(r.Node, znode) {
				out = append(out, ownership{path: r.Lock, lock: true, shared: r.Shared, ahead: r.Ahead, session: s})
			}
		}
		for _, p := range s.Ephemerals {
			if !locks[p] && zpath.Inside(p, znode) {
				out = append(out, ownership{path: p, session: s})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b ownership) int { return cmp.Or(cmp.Compare(a.path, b.path), cmp.Compare(a.ahead, b.ahead)) })
	return out
}

func (o ownership) state() string {
	switch {
	case !o.lock:
		return "owner"
	case o.ahead > 0:
		return fmt.Sprintf("waits, %d ahead", o.ahead)
	case o.shared:
		return "holds, shared"
	}
	return "holds"
}

// writeOwners prints each path with the sessions below it.
func writeOwners(w io.Writer, to ui.Screen, list []ownership, complete bool) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(w, "no ephemeral znodes and no locks")
		return err
	}
	width := 0
	for _, o := range list {
		width = max(width, len(o.state()))
	}
	last := ""
	for _, o := range list {
		if o.path != last {
			fmt.Fprintln(w, to.Paint(ui.ToneLead, ui.PlainText(o.path)))
			last = o.path
		}
		if _, err := fmt.Fprintf(w, "  %-*s  %-18s  %s\n", width, o.state(), o.session.ID, o.client(complete)); err != nil {
			return err
		}
	}
	return nil
}

// client says where the client of the session is, and what happens if it is gone.
func (o ownership) client(complete bool) string {
	address, server, since, timeout := whereabouts(o.session, complete)
	switch {
	case server != "":
		return fmt.Sprintf("%s, on %s for %s", address, server, since)
	case !complete:
		return "the client's server did not tell its address"
	case timeout != "":
		return "disconnected; expires within " + timeout
	}
	return "disconnected; expires after its timeout"
}
