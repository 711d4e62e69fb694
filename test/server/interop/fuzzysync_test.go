package interop

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
)

// The loggers whose messages afterFuzzySync needs, at level info.
const (
	learner        = "org.apache.zookeeper.server.quorum.Learner"
	learnerHandler = "org.apache.zookeeper.server.quorum.LearnerHandler"
)

var syncStep = regexp.MustCompile(`Getting a snapshot from leader (0x\w+)|Getting a diff from the leader|Truncating log to get in sync|Learner received NEWLEADER`)

// afterFuzzySync reports whether the last of these lines of an Apache server's log is about a transaction that it applied
// to the snapshot of an Apache leader, before NEWLEADER. logs has the logs of all servers.
//
// That leader sends its tree while it changes it, and then the transactions since it began. The learner compares the digest
// of each with a tree that may have later ones already. zkctl's snapshots show one transaction, and are not excused.
func afterFuzzySync(lines []string, logs string) bool {
	for _, line := range slices.Backward(lines) {
		if m := syncStep.FindStringSubmatch(line); m != nil {
			return m[1] != "" && strings.HasPrefix(lines[len(lines)-1], "[QuorumPeer[") && strings.Contains(logs, "send zxid of db as "+m[1]+",")
		}
	}
	return false
}

func TestAfterFuzzySync(t *testing.T) {
	const (
		peer     = "[QuorumPeer[myid=4]] "
		snap     = peer + "Getting a snapshot from leader 0x3000001a1"
		mismatch = "Message:Digests are not matching. Value is Zxid. Value:12884902306"
		sent     = "Sending snapshot last zxid of peer is 0x200000040, zxid of leader is 0x3000001a3, send zxid of db as 0x3000001a1, 1 concurrent"
	)
	if !afterFuzzySync([]string{snap, peer + mismatch}, sent) {
		t.Error("the false alarm is not recognized")
	}
	if afterFuzzySync([]string{snap, peer + mismatch}, "") {
		t.Error("a mismatch after a snapshot of zkctl's is excused")
	}
	for name, lines := range map[string][]string{
		"after NEWLEADER": {snap, peer + "Learner received NEWLEADER message", peer + mismatch},
		"in a later DIFF": {snap, peer + "Getting a diff from the leader 0x3000001a9", peer + mismatch},
		"while serving":   {snap, "[CommitProcessor:4] " + mismatch},
	} {
		if afterFuzzySync(lines, sent) {
			t.Errorf("a mismatch %s is excused", name)
		}
	}
}

// TestFuzzySyncOfApacheAlone shows that the false alarm needs no server of zkctl.
func TestFuzzySyncOfApacheAlone(t *testing.T) {
	sample.Long(t)
	e := newKinds(t, []kind{apache39, apache39, apache39}).start(t)
	leader := e.WaitLeader()
	follower, c := leader%3+1, dial(t, e.Addr(leader))
	ws := startLoad(t, e, 6)
	for round := 0; !strings.Contains(e.Log(follower), "Digests are not matching"); round++ {
		if round == 10 {
			t.Fatal("no false alarm in 10 rounds: if Apache has fixed it, remove afterFuzzySync")
		}
		e.Kill(follower)
		ws.wait(t, ws.count.Load()+1000) // too many for a DIFF
		e.Restart(follower)
		e.WaitServing(follower)
	}
	ws.end(t)
	c.create("/last", "", 0) // its digest shows that the trees are equal
	sameTrees(t, e)
	checkDigests(t, e)
}
