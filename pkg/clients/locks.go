package clients

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/zpath"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A Request is an ephemeral znode with which a session holds a lock, or waits for it.
type Request struct {
	Lock    string // path of the lock, the parent of the znode
	Node    string // path of the znode
	Session fourletter.SessionID
	Shared  bool // a read lock, which several sessions can hold
	// Ahead is the number of requests that must end before this one gets the lock; 0 means
	// that it holds the lock.
	Ahead int

	sequence int64
	id       string // what the client calls the request; may be empty
}

// Holds reports whether the session holds the lock.
func (r Request) Holds() bool { return r.Ahead == 0 }

// requestName matches the znodes of lock recipes:
//
//	_c_UUID-lock-N, lock-N            Curator's InterProcessMutex and LeaderSelector, go-zookeeper
//	_c_UUID-latch-N                   Curator's LeaderLatch
//	_c_UUID-__READ__N, __WRIT__N      Curator's InterProcessReadWriteLock
//	UUID__lock__N, UUID__rlock__N     kazoo's Lock and WriteLock, ReadLock
//	x-SESSION-N                       ZooKeeper's own recipe, WriteLock
//
// N is the sequence number that the server appends. zkctl lock makes several of them with one UUID.
var requestName = regexp.MustCompile(`^(?:(?:_c_([0-9a-fA-F-]+)-)?(lock-|latch-|__READ__|__WRIT__)|([0-9a-f]{32})(__lock__|__rlock__)|x-[0-9]+-)([0-9]{10})$`)

// Requests finds the locks among ephemeral znodes. The result is sorted by lock, and the requests of
// a lock are in the order in which they get it.
func Requests(ephemerals []fourletter.SessionPaths) []Request {
	var out []Request
	for _, owner := range ephemerals {
		for _, path := range owner.Paths {
			if r, ok := parseRequest(path); ok {
				r.Session = owner.ID
				out = append(out, r)
			}
		}
	}
	slices.SortFunc(out, func(a, b Request) int {
		return cmp.Or(cmp.Compare(a.Lock, b.Lock), cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.Node, b.Node))
	})
	out = slices.DeleteFunc(out, repeated())
	count(out)
	return out
}

// repeated returns a function that reports whether it has seen a request before, with another znode.
func repeated() func(Request) bool {
	type request struct {
		lock    string
		session fourletter.SessionID
		id      string
	}
	seen := make(map[request]bool)
	return func(r Request) bool {
		key := request{r.Lock, r.Session, r.id}
		again := r.id != "" && seen[key]
		seen[key] = true
		return again
	}
}

// count sets Ahead. A read lock waits only for write locks.
func count(requests []Request) {
	lock, all, writers := "", 0, 0
	for i := range requests {
		r := &requests[i]
		if r.Lock != lock {
			lock, all, writers = r.Lock, 0, 0
		}
		if r.Ahead = all; r.Shared {
			r.Ahead = writers
		} else {
			writers++
		}
		all++
	}
}

func parseRequest(path string) (Request, bool) {
	m := requestName.FindStringSubmatch(path[strings.LastIndexByte(path, '/')+1:])
	if m == nil {
		return Request{}, false
	}
	n, err := strconv.ParseInt(m[5], 10, 64)
	id := strings.ReplaceAll(m[1], "-", "") + m[3]
	return Request{Lock: zpath.Parent(path), Node: path, Shared: m[2] == "__READ__" || m[4] == "__rlock__", sequence: n, id: id}, err == nil
}
