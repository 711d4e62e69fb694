package install

import (
	"cmp"
	"context"
	"maps"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A SessionClient is the client of a session.
type SessionClient struct {
	Address string // with the port, unless it is from the audit log
	Login   string // may be empty
}

// clientsPatience limits the search for clients, which only adds to an answer.
const clientsPatience = 5 * time.Second

// Clients returns the clients of the sessions that are connected, and of those that the ends of the audit logs and of the
// servers' logs name. What cannot be read is left out.
func (p *Past) Clients(ctx context.Context) map[int64]SessionClient {
	ctx, cancel := context.WithTimeout(ctx, clientsPatience)
	defer cancel()
	logged, connected := map[int64]SessionClient{}, map[int64]SessionClient{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, from := range p.senders {
		wg.Go(func() {
			found := from.loggedClients(ctx)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(logged, found)
		})
		wg.Go(func() {
			list, _ := probe.Logins(ctx, from.m.probed(), from.listed) // the server may be down, or hide them
			mu.Lock()
			defer mu.Unlock()
			for _, c := range list {
				connected[c.Session] = SessionClient{Address: c.Address, Login: cmp.Or(c.SASL, c.X509, c.Digest)}
			}
		})
	}
	wg.Wait()
	for id, c := range connected {
		logged[id] = SessionClient{Address: c.Address, Login: cmp.Or(c.Login, logged[id].Login)}
	}
	return logged
}

// sessionLines prints a line for each of the last sessions that the last 64 MiB of the files name with a client.
const sessionLines = `for f; do [ -f "$f" ] && nice tail -c 67108864 -- "$f"; done 2>/dev/null | nice grep -a -E '(ip"?[=:]|Established session)' |
nice awk 'match($0, /session[^0]?[^0]?[^0]?0x[0-9a-f]+/) { id = substr($0, RSTART, RLENGTH); if (!seen[id]++) print substr($0, 1, 1000) }' | tail -n 50000`

// loggedClients searches the logs of the server.
func (from *sender) loggedClients(ctx context.Context) map[int64]SessionClient {
	v := from.listed
	files := []string{LogOf(v).File, auditFile(v)}
	if v.IsApache() && v.Apache.Log != "" {
		files[1] = path.Join(path.Dir(v.Apache.Log), "zookeeper_audit.log")
	}
	res, _ := from.m.host.Run(ctx, transport.Command{Argv: append([]string{"/bin/sh", "-c", sessionLines, "sh"}, files...), Dir: "/", Reads: true}) // without output nobody is found
	return parseClients(string(res.Stdout))
}

var (
	// auditLine matches the start of an event in an audit log, and in a server's log in text or JSON. Clients choose the names
	// of users and znodes, so nothing but the time, the level and the logger may precede it.
	auditLine = regexp.MustCompile(`^(?:[^=]*: |[^"]*msg=audit |\{[^\\]*?"msg":"audit",")session"?[=:]"?0x([0-9a-f]+)"?[\t ,]` +
		`(?:"?user"?[=:]("(?:[^"\\]|\\.)*"[ ,]|[^\t]*\t|[^\t "]* ))?"?ip"?[=:]"?([0-9a-fA-F:.]+)`)
	// establishedLine is logged by Apache ZooKeeper 3.4, and by later releases at the level DEBUG.
	establishedLine = regexp.MustCompile(`Established session 0x([0-9a-f]+) with negotiated timeout \d+ for client /(\S+)$`)
)

// parseClients returns the clients that lines of logs name.
func parseClients(text string) map[int64]SessionClient {
	found := make(map[int64]SessionClient)
	for line := range strings.Lines(text) {
		var c SessionClient
		m := auditLine.FindStringSubmatch(line)
		if m != nil {
			c = SessionClient{Address: m[3], Login: loginOf(m[2], m[3])}
		} else if m = establishedLine.FindStringSubmatch(strings.TrimSpace(line)); m != nil && !strings.Contains(line, "session=") {
			c.Address = m[2]
		} else {
			continue
		}
		if id, err := strconv.ParseUint(m[1], 16, 64); err == nil {
			found[int64(id)] = c
		}
	}
	return found
}

// loginOf returns the identities in the field user of an audit log, without the address that every client has as one.
// The field ends with its separator.
func loginOf(field, address string) string {
	field = field[:max(len(field)-1, 0)]
	if plain, err := strconv.Unquote(field); err == nil {
		field = plain
	}
	var names []string
	for name := range strings.SplitSeq(field, ",") {
		if name != address {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}
