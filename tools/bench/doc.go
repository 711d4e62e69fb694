// Command bench compares zkctl's server with Apache ZooKeeper's on this
// machine, and writes docs/reference/benchmarks.md from one run.
//
//	go run ./tools/bench -docs docs/reference -json bin/benchmarks.json   # write the page, in about 25 minutes
//	go run ./tools/bench -docs docs/reference -from bin/benchmarks.json   # write it again, without measuring
//	go run ./tools/bench -parts rate -most-warmup 18s                     # print some figures
//
// The servers run as processes on loopback, each with its own directory below
// the temporary directory, and end with the command. The loads are those of
// zkctl bench. They alternate between both kinds of servers in short rounds, so
// that other work on the machine slows down both. Apache's server needs
// Debian's packages (default-jre-headless, libzookeeper-java), and its release
// is fetched with Maven. The tables on a lost leader also have etcd, which comes
// from PATH (Debian: etcd-server) or from -etcd. No test depends on the figures.
package main
