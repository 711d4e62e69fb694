package interop

import (
	"strings"
	"testing"
)

// commitProcessor is the logger whose messages racedWithShutdown needs, at level info.
const commitProcessor = "org.apache.zookeeper.server.quorum.CommitProcessor"

// racedWithShutdown reports whether the last of these lines of an Apache server's log comes from a CommitProcessor
// that was already told to stop.
//
// When a server loses its leader, ZooKeeperServer.shutdown replays the rest of the log into the tree. It does not wait
// for the CommitProcessor, which may still compare the digest of its last transaction, now with a newer tree. This
// also happens between Apache's servers alone. A tree that really differs is reported again in the next term.
func racedWithShutdown(lines []string) bool {
	stopping := false
	for _, line := range lines {
		if _, message, ok := strings.Cut(line, commitProcessor+" - "); ok {
			stopping = message == "Shutting down"
		}
	}
	return stopping && strings.HasPrefix(lines[len(lines)-1], "[CommitProcessor:")
}

// The lines are from three servers of 3.8.0. A debugger held a follower in DataTree.compareDigest while its leader died.
func TestRacedWithShutdown(t *testing.T) {
	const (
		peer, thread = "[QuorumPeer[myid=1]] ", "[CommitProcessor:1] "
		start        = peer + "INFO " + commitProcessor + " - Configuring CommitProcessor with 2 worker threads."
		stop         = peer + "INFO " + commitProcessor + " - Shutting down"
		replay       = peer + "INFO org.apache.zookeeper.server.persistence.FileTxnSnapLog - 2 txns loaded in 1 ms"
		exit         = thread + "INFO " + commitProcessor + " - CommitProcessor exited loop!"
		mismatch     = "WARN org.apache.zookeeper.server.DataTree - Message:Digests are not matching. Value is Zxid. Value:4294967300"
	)
	if !racedWithShutdown([]string{start, stop, replay, thread + mismatch}) {
		t.Error("the race is not recognized")
	}
	for name, lines := range map[string][]string{
		"while serving":    {start, thread + mismatch},
		"in the replay":    {start, stop, peer + mismatch},
		"after the end":    {start, stop, exit, thread + mismatch},
		"in the next term": {start, stop, replay, start, thread + mismatch},
	} {
		if racedWithShutdown(lines) {
			t.Errorf("a mismatch %s is excused", name)
		}
	}
}
