package interop

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// A reconfigCase is a request to which Apache's servers and zkctl have to give
// the same answer. The differences are listed in docs/reference/differences.md. {1}
// stands for the address of server 1, M1 for its line as a participant, and O1
// for its line as an observer.
type reconfigCase struct {
	name             string
	full             bool // joining is the complete list
	joining, leaving string
	version          int64
}

// noneDecides is a suffix for the names of requests that never get a quorum.
// All other requests are repeated until the servers have applied the previous
// change.
const noneDecides = ": no quorum"

const (
	three   = "M1,M2,M3"
	grouped = three + ",group.1=1:2:3"
)

// reconfigCases are run in order. Each one starts with the members that the
// previous one left.
var reconfigCases = []reconfigCase{
	{"the same again", true, three, "", -1},
	{"nothing", false, "", "", -1},
	{"no list", true, "", "", -1},
	{"only blanks", true, " ", "", -1},
	{"an unknown key", true, three + ",foo=1", "", -1},
	{"a comment and blanks", true, "#x, M1, server.2: {2}:2888:3888;{2}:2181,M3,", "", -1},
	{"a version in the list", true, three + ",version=7", "", -1},
	{"a version that is not a number", true, three + ",version=x", "", -1},
	{"the last line counts", true, "server.1=foo:1:2,M1,M2,M3", "", -1},
	{"a server without a number", true, three + ",server.x={4}:2888:3888;2181", "", -1},
	{"one port", true, three + ",server.4={4}:2888", "", -1},
	{"no client port in a whole list", true, "M1,M2,server.3={3}:2888:3888", "", -1},
	{"the client port is back", true, three, "", -1},
	{"an unknown role", true, "M1,M2,server.3={3}:2888:3888:king;2181", "", -1},
	{"capital role", true, "M1,M2,server.3={3}:2888:3888:OBSERVER;{3}:2181", "", -1},
	{"role is back", true, three, "", -1},
	{"two addresses", true, "M1,M2,server.3={3}:2888:3888|{4}:2888:3888;2181", "", -1},
	{"equal ports", true, "M1,M2,server.3={3}:2888:2888;2181", "", -1},
	{"port too large", true, "M1,M2,server.3={3}:2888:70000;2181", "", -1},
	{"only observers", true, "O1,O2,O3", "", -1},
	{"one participant", true, "M1,O2,O3", "", -1},
	{"old version", true, three, "", 5},

	{"leaving no number", false, "", "x", -1},
	{"leaving nobody", false, "", "9", -1},
	{"leaving with blanks", false, "", " 9 , 8 ,", -1},
	{"joining without =", false, "server.4", "", -1},
	{"joining with two =", false, "server.4=a=b", "", -1},
	{"joining without a number", false, "server.x={4}:2888:3888;2181", "", -1},
	{"joining with a bare number", false, "3={3}:2888:3888;{3}:2181", "", -1},
	{"joining with another word", false, "foo.3={3}:2888:3888;{3}:2181", "", -1},
	{"joining without a client port", false, "server.4={4}:2888:3888", "", -1},
	{"joining with a bad port", false, "server.4={4}:x:3888;2181", "", -1},
	{"joining with a bad client port", false, "server.4={4}:2888:3888;x", "", -1},
	{"joining with two addresses", false, "server.4={4}:2888:3888|{5}:2888:3888;2181", "", -1},
	{"joining an existing member", false, "M3", "", -1},
	{"joining and leaving at once", false, "M3", "3", -1},
	{"too few are left", false, "", "2,3", -1},
	{"nobody is left", false, "", "1,2,3", -1},
	{"absent joiners" + noneDecides, false, "M4,M5,server.6={6}:2888:3888;2181,server.7={7}:2888:3888;2181", "", -1},
	{"the leader's observer", false, "O3", "", -1},
	{"a participant again", false, "M3", "", -1},

	{"groups", true, grouped, "", -1},
	{"incremental among groups", false, "M3", "", -1},
	{"leaving among groups", false, "", "3", -1},
	{"odd order and weights", true, three + ",weight.3=2,group.2=3:1:2,weight.1=1", "", -1},
	{"two groups", true, three + ",group.1=1:2,group.7=3", "", -1},
	{"several groups with the same server", true, three + ",group.1=1:2,group.7=3,group.8=3", "", -1},
	{"two groups, one without weight", true, three + ",group.1=1:2,group.7=3,weight.3=0", "", -1},
	{"all without weight" + noneDecides, true, grouped + ",weight.1=0,weight.2=0,weight.3=0", "", -1},
	{"in two groups", true, three + ",group.1=1:2:3,group.2=3", "", -1},
	{"twice in one group", true, three + ",group.1=1:2:3:3", "", -1},
	{"in no group", true, three + ",group.1=1:2", "", -1},
	{"only weights", true, three + ",weight.1=1", "", -1},
	{"a server that is not listed in a group", true, three + ",group.1=1:2:3:9", "", -1},
	{"a server that is not listed in a group, with weight", true, three + ",group.1=1:2:3:9,weight.9=1", "", -1},
	{"strangers that outweigh a group" + noneDecides, true, three + ",group.1=1:2:3:8:9,weight.9=2,weight.8=2", "", -1},
	{"the weight of a server that is not listed", true, grouped + ",weight.9=4", "", -1},
	{"an observer in no group", true, "M1,M2,O3,group.1=1:2", "", -1},
	{"an observer in a group", true, "M1,M2,O3,group.1=1:2:3", "", -1},
	{"an observer with weight in a group", true, "M1,M2,O3,group.1=1:2:3,weight.3=1", "", -1},
	{"all back in one group", true, grouped, "", -1},
	{"an empty group", true, grouped + ",group.2=", "", -1},
	{"a group with a member that is not a number", true, three + ",group.1=1:2:x", "", -1},
	{"a group without a number", true, three + ",group.x=1:2:3", "", -1},
	{"blanks in a group", true, three + ",group.1=1: 2:3", "", -1},
	{"a weight that is not a number", true, grouped + ",weight.1=x", "", -1},
	{"a weight without a number", true, grouped + ",weight.x=1", "", -1},
	{"absent groups" + noneDecides, true, "M1,M2,M3,M4,M5,server.6={6}:2888:3888;2181,group.1=1:2:3,group.2=4,group.3=5:6", "", -1},
	{"majorities again", true, three, "", -1},
	{"incremental again", false, "M3", "", -1},
}

// addressCases are the cases with different answers if servers may have several
// addresses. The case of the same address twice is described in
// docs/reference/differences.md.
var addressCases = []reconfigCase{
	{"two addresses", true, "M1,M2,server.3={3}:2888:3888|{3}:12888:13888;{3}:2181", "", -1},
	{"another server's too", false, "server.2={2}:2888:3888|{2}:12888:13888;{2}:2181", "", -1},
	{"the second alone", false, "server.3={3}:12888:13888;{3}:2181", "", -1},
	{"a bad second one", false, "server.2={2}:2888:3888|{2}:12888;{2}:2181", "", -1},
	{"an empty second one", false, "server.2={2}:2888:3888|;{2}:2181", "", -1},
	{"one each", true, three, "", -1},
}

// lines replaces the placeholders for servers with their lines and addresses.
func (c reconfigCase) lines(e *ensemble.Ensemble, text string) string {
	host := func(sid int) string { return strings.TrimSuffix(hostOf(e.Addr(1)), "1") + fmt.Sprint(sid) }
	for sid := 1; sid <= 9; sid++ {
		spec := fmt.Sprintf("server.%d=%s:2888:3888:%%s;%s:2181", sid, host(sid), host(sid))
		text = strings.ReplaceAll(text, fmt.Sprintf("M%d", sid), fmt.Sprintf(spec, "participant"))
		text = strings.ReplaceAll(text, fmt.Sprintf("O%d", sid), fmt.Sprintf(spec, "observer"))
		text = strings.ReplaceAll(text, fmt.Sprintf("{%d}", sid), host(sid))
	}
	return text
}

var loopback = regexp.MustCompile(`127\.\d+\.\d+\.`)

// play sends the request and returns the answer and the resulting
// configuration, without the parts that differ between two ensembles.
func (c reconfigCase) play(r *reconfigurer) string {
	r.t.Helper()
	before, _ := r.get("/zookeeper/config")
	var err error
	ensemble.Eventually(r.t, c.name, func() bool {
		if c.full {
			_, err = r.Reconfig([]string{c.lines(r.e, c.joining)}, c.version)
		} else {
			_, err = r.IncrementalReconfig([]string{c.lines(r.e, c.joining)}, []string{c.leaving}, c.version)
		}
		return !notReady(err) || isCode(err, noQuorum) && strings.HasSuffix(c.name, noneDecides)
	})
	r.write()
	r.sync()
	after, _ := r.get("/zookeeper/config")
	if cutVersion(before) == cutVersion(after) {
		changed := "not changed"
		if before != after {
			changed = "a new version"
		}
		return fmt.Sprintf("%v, %s", err, changed)
	}
	return fmt.Sprintf("%v\n%s", err, sortAddresses(loopback.ReplaceAllString(cutVersion(after), "")))
}

// sortAddresses sorts the quorum addresses and the election addresses of each server. Apache keeps them in two hash sets,
// so the order and the pairing of the ports of one host depend on its IP address.
func sortAddresses(config string) string {
	return regexp.MustCompile(`\d+:\d+:\d+(\|\d+:\d+:\d+)+`).ReplaceAllStringFunc(config, func(list string) string {
		var quorum, election []string
		for address := range strings.SplitSeq(list, "|") {
			part := strings.Split(address, ":")
			quorum, election = append(quorum, part[0]+":"+part[1]), append(election, part[0]+":"+part[2])
		}
		slices.Sort(quorum)
		slices.Sort(election)
		return fmt.Sprint(quorum, election)
	})
}

func cutVersion(text string) string {
	text, _, _ = strings.Cut(text, "version=")
	return text
}

// TestReconfigAnswers requests the same changes from Apache's servers and from
// zkctl. With all cases, it also tests version 3.9, and servers that may
// have several addresses.
func TestReconfigAnswers(t *testing.T) {
	for _, x := range []struct {
		name    string
		line    kind
		several string
		cases   []reconfigCase
	}{
		{"3.8", apache, "false", reconfigCases},
		{"3.9", reference, "false", reconfigCases},
		{"3.8, several addresses", apache, "true", addressCases},
		{"3.9, several addresses", reference, "true", addressCases},
	} {
		t.Run(x.name, func(t *testing.T) {
			sample.Case(t, x.name == "3.8")
			play := func(of kind) (got []string) {
				o := reconfigOptions(t, of)
				o.Config["multiAddress.enabled"] = x.several
				r := newReconfigurer(t, ensemble.Start(t, o), 1)
				for _, c := range x.cases {
					got = append(got, c.play(r))
				}
				return got
			}
			want, got := play(x.line), play(ours)
			for i, c := range x.cases {
				if got[i] != want[i] {
					t.Errorf("%s: the answer is %s\nApache's is %s", c.name, got[i], want[i])
				}
			}
		})
	}
}
