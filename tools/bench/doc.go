// Command bench compares zkctl's server with Apache ZooKeeper's on this
// machine, and writes docs/reference/benchmarks.md with charts.
//
//	go run ./tools/bench                                    # print the figures
//	go run ./tools/bench -docs docs/reference                         # also write the page
//	go run ./tools/bench -parts table -servers 1 -duration 2s -warmup 1s -most-warmup 18s
//	go run ./tools/bench -parts failover -docs docs/reference         # write only this section again
//	go run ./tools/bench -from bin/benchmarks.json -docs docs/reference   # write the page again, without measuring
//
// The servers run as processes on loopback, each with its own directory below
// the temporary directory, and end with the command. The loads are those of
// zkctl bench. They alternate between both kinds of servers in short rounds, so
// that other work on the machine slows down both. Apache's server comes from
// Debian's packages (default-jre-headless, libzookeeper-java) and is skipped if
// they are not installed. Version 3.9 is fetched with Maven, unless
// -apache installed is given. The floor (./floor) is the least that a server
// can do. The files are written after each part, so a run that is cut off keeps
// its figures. No test depends on them.
package main
