package recipes

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// recipe says which znodes a request makes. Other libraries wait only for the names that they know.
type recipe struct {
	names  []string
	shared bool
}

var (
	exclusive = recipe{names: []string{"lock-", "__WRIT__", "__lock__"}}
	shared    = recipe{names: []string{"__READ__", "__rlock__"}, shared: true}
	election  = recipe{names: []string{"lock-", "latch-", "__lock__"}}
	leasing   = recipe{names: []string{"__lock__"}} // the lock of kazoo's Semaphore
)

// newID returns a random id, as 32 hexadecimal digits. Curator sorts the znodes that it does not know by their whole names,
// and those of requests by their numbers. Names that start with a letter come last and do not disturb it.
func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[0] |= 0xf0
	return hex.EncodeToString(b[:])
}

// prefix returns the name of a znode without its number.
func prefix(id, name string) string {
	if strings.HasPrefix(name, "__") && strings.HasSuffix(name, "lock__") {
		return id + name // kazoo
	}
	return "_c_" + dashed(id) + "-" + name // Curator
}

// dashed returns an id in the form of a UUID.
func dashed(id string) string {
	return strings.Join([]string{id[:8], id[8:12], id[12:16], id[16:20], id[20:]}, "-")
}

// contenderName matches the znodes of the lock recipes of Curator, kazoo, go-zookeeper and ZooKeeper itself. The server
// appends the number.
var contenderName = regexp.MustCompile(`^(?:(?:_c_([0-9a-fA-F-]+)-)?(lock-|latch-|__READ__|__WRIT__)|([0-9a-f]{32})(__lock__|__rlock__)|x-[0-9]+-)(-[0-9]{9,10}|[0-9]{10})$`)

// contender is a znode of a request.
type contender struct {
	name   string
	id     string // the same for all znodes of a request; may be empty
	shared bool
	number int64
}

// ordered reports whether the number is greater than all earlier ones. A server's counter stays at the greatest number, and
// requests that arrive together get negative ones.
func (c contender) ordered() bool { return c.number >= 0 && c.number < math.MaxInt32 }

// contenders finds the znodes of requests among the children of a lock, in the order in which they get the lock.
func contenders(children []string) []contender {
	var out []contender
	for _, name := range children {
		m := contenderName.FindStringSubmatch(name)
		if m == nil {
			continue
		}
		n, err := strconv.ParseInt(m[5], 10, 64)
		if err != nil {
			continue
		}
		id := strings.ReplaceAll(strings.ToLower(m[1]), "-", "") + m[3]
		out = append(out, contender{name: name, id: id, shared: m[2] == "__READ__" || m[4] == "__rlock__", number: n})
	}
	slices.SortFunc(out, func(a, b contender) int { return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.name, b.name)) })
	return out
}

// blocker returns the last contender that must end before the request with an id gets the lock. found reports whether the
// request has a znode.
func blocker(list []contender, id string, shared bool) (before string, found bool) {
	for _, c := range list {
		if c.id == id {
			return before, true
		}
		if !shared || !c.shared {
			before = c.name
		}
	}
	return "", false
}
