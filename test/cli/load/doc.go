// Package load tests zkctl bench: each of its loads on servers of zkctl and of Apache ZooKeeper, servers that die
// meanwhile, and what is left after a run.
package load
