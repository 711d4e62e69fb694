// Package conformance compares the answers of servers to clients, frame by
// frame. The servers are Apache ZooKeeper 3.8 and 3.9, and zkctl. The reference
// is 3.9.
//
// A case is a conversation. The cases are in the files in testdata/cases, with
// one request per line:
//
//	== watch-data-fires-once
//	differs 3.8: events carry no zxid
//	a create ~/x data="1"
//	b getData ~/x watch
//	a setData ~/x data="2"
//
// a and b are clients, which connect when they are first used, and ~ is a znode
// that belongs to the case. The answers are stored in the order in which they
// arrived in testdata/golden, and "go test -update" updates them from Apache's
// server. Frames are shown completely decoded, with three exceptions. Session
// IDs and passwords are replaced with the name of their client, and times are
// masked. Zxids are shown relative to the transaction that created ~, so that
// each one still identifies its transaction.
//
// Other lines of a case: "config: NAME" selects the configuration of the
// servers. "differs TARGET: reason" is needed if a target answers differently
// than 3.9. "apache dies: reason" means that the case is not sent to Apache's
// servers.
//
// A line "each NAME: one | two" creates one case for each value, which replaces
// $NAME in the lines. These cases are numbered.
//
// After each answer, a ping is sent on every client's connection, to collect
// all events that have arrived. The answer to this ping is not shown. The
// grammar of requests is in request_test.go.
//
// Other cases are generated from seeds (seeds_test.go), with several clients,
// all kinds of writes, ACLs and watches. For each seed, a hash of the answers
// of Apache 3.9 is stored. TestPermissions generates a case for each operation code
// and each missing permission, and plays it with leaders and followers.
//
//	go test ./test/server/conformance                      all
//	go test ./test/server/conformance -run 'Cases/zkctl/watch-'
//	go test ./test/server/conformance -seeds 2000          more seeds
//	go test ./test/server/conformance -run Seeds -seed 17  one, with its conversation
//	go test ./test/server/conformance -update              new golden files, from 3.9 and 3.8
package conformance
