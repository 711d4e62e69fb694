package conformance

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// guestRequests has requests for each operation that has a body. They concern ~/p/x, or a new child of ~/p.
var guestRequests = map[proto.Op][]string{
	proto.OpCreate:               {"create ~/p/new"},
	proto.OpCreate2:              {"create2 ~/p/new flags=es"},
	proto.OpCreateContainer:      {"createContainer ~/p/new"},
	proto.OpCreateTTL:            {"createTTL ~/p/new"},
	proto.OpDelete:               {"delete ~/p/x"},
	proto.OpDeleteContainer:      {"deleteContainer ~/p/x"},
	proto.OpSetData:              {`setData ~/p/x data="guest"`},
	proto.OpSetACL:               {"setACL ~/p/x"},
	proto.OpCheck:                {"check ~/p/x v=5"},
	proto.OpSync:                 {"sync ~/p/x"},
	proto.OpReconfig:             {`reconfig leaving="9"`},
	proto.OpExists:               {"exists ~/p/x watch"},
	proto.OpGetData:              {"getData ~/p/x watch"},
	proto.OpGetACL:               {"getACL ~/p/x"},
	proto.OpGetChildren:          {"getChildren ~/p watch"},
	proto.OpGetChildren2:         {"getChildren2 ~/p watch"},
	proto.OpGetAllChildrenNumber: {"getAllChildrenNumber ~/p"},
	proto.OpGetEphemerals:        {"getEphemerals ~/p"},
	proto.OpAddWatch:             {"addWatch ~/p 0", "addWatch ~/p 1"},
	proto.OpCheckWatches:         {"checkWatches ~/p/x 3"},
	proto.OpRemoveWatches:        {"removeWatches ~/p/x 3"},
	proto.OpAuth:                 {`auth digest data="owner:wrong"`},
	proto.OpSasl:                 {"sasl"},
	proto.OpSetWatches: {
		"setWatches 0 data=~/p/x,~/p/none exist=~/p/x,~/p/none child=~/p,~/p/none",
		"setWatches max data=~/p/x child=~/p",
	},
	proto.OpSetWatches2: {"setWatches2 0 data=~/p/x exist=~/p child=~/p persistent=~/p/x recursive=~/p"},
	proto.OpMultiRead:   {"multiRead getData ~/p/x ; getChildren ~/p"},
	proto.OpMulti: {
		"multi create ~/p/new", "multi create2 ~/p/new", "multi createContainer ~/p/new", "multi createTTL ~/p/new",
		"multi create ~/q ; delete ~/p/x", `multi setData ~/p/x data="guest"`, "multi check ~/p/x v=5",
		"multi setACL ~/p/x", "multi deleteContainer ~/p/x", "multi getData ~/p/x",
	},
}

// permissionScript lets a guest send a request. The ACLs of ~/p and ~/p/x grant the guest the permissions in the
// second and third argument. The owner watches everything, reads the tree afterwards, and fires the guest's watches.
const permissionScript = `== permissions
o auth digest data="owner:secret"
o+ create ~/p acl=cdrwa:auth:,%[2]s:world:anyone
o+ create ~/p/x data="secret" acl=cdrwa:auth:,%[3]s:world:anyone
o addWatch ~ 1
g %[1]s
o+ multiRead getChildren ~ ; getChildren ~/p ; getData ~/p ; getData ~/p/x
o getACL ~/p/x
o multi setData ~/p/x ; delete ~/p/x
`

// permissionCases returns a case for each operation code and each missing permission.
func permissionCases(t *testing.T) []*script {
	t.Helper()
	const all = "cdrwa"
	codes := []proto.Op{math.MinInt32, 255, 256 + proto.OpDelete, math.MaxInt32}
	for op := proto.Op(-13); op <= 120; op++ {
		if op != proto.OpCreateSession { // a known difference; see op-create-session
			codes = append(codes, op)
		}
	}
	var cases []*script
	add := func(request, parent, znode string) {
		list, err := parseScripts("permissions", fmt.Sprintf(permissionScript, request, parent, znode))
		if err == nil {
			err = list[0].parseSteps()
		}
		if err != nil {
			t.Fatalf("%s: %v", request, err)
		}
		cases = append(cases, list[0])
	}
	for _, op := range codes {
		for _, request := range guestRequests[op] {
			add(request, all, all)
		}
		for _, missing := range all {
			rest := strings.ReplaceAll(all, string(missing), "")
			for _, request := range guestRequests[op] {
				add(request, rest, all)
				add(request, all, rest)
			}
			if guestRequests[op] == nil {
				add(fmt.Sprintf("raw %d ~/p/x", op), rest, rest)
			}
		}
	}
	return cases
}

// TestPermissions sends every operation code, with each permission missing, to a leader and to a follower. The
// answers, the events and the tree must be those of Apache's servers.
func TestPermissions(t *testing.T) {
	need.Integration(t)
	cases := permissionCases(t)
	answers := map[string]map[string][]string{apache39: {}, ours: {}}
	t.Run("play", func(t *testing.T) {
		for target, byRole := range answers {
			t.Run(target, func(t *testing.T) {
				t.Parallel()
				e := startServers(t, target, ensemble.Options{Servers: 2, Direct: true, Config: ensemble.Steady(map[string]string{
					"extendedTypesEnabled": "true", "reconfigEnabled": "true", "initLimit": "50",
				})})
				byRole["leader"] = playEach(t, e.Addr(e.WaitLeader()), "/leader", cases)
				byRole["follower"] = playEach(t, e.Addr(e.Follower()), "/follower", cases)
			})
		}
	})
	if t.Failed() {
		return
	}
	for _, role := range slices.Sorted(maps.Keys(answers[ours])) {
		for i, want := range answers[apache39][role] {
			if got := answers[ours][role][i]; got != want {
				t.Errorf("the %s %s", role, diff(want, got))
			}
		}
	}
}

// playEach returns the conversations of the cases with one server.
func playEach(t *testing.T, address, root string, cases []*script) []string {
	t.Helper()
	p, err := newPlayer(address)
	testutil.Must(t, err)
	t.Cleanup(p.control.drop)
	texts := make([]string, len(cases))
	for i, s := range cases {
		if texts[i], err = p.play(s, fmt.Sprintf("%s-%d", root, i)); err != nil {
			t.Fatalf("%v\n%s", err, texts[i])
		}
	}
	// Otherwise the session expires while the next server is asked, and shifts the zxids of one case.
	p.control.queue("close", request{op: proto.OpCloseSession})
	p.control.flush()
	if _, ok := p.control.answered(p.control.next(replyPatience)); !ok {
		t.Fatal("the server did not close the control session")
	}
	return texts
}
