// Package clients finds out who uses an ensemble: the connections, sessions, locks and watches of all
// its servers. It asks with four-letter words, and the AdminServer for what a whitelist hides, so it
// works with the servers of zkctl and of Apache ZooKeeper from 3.4 on.
// It serves only zkctl's commands.
package clients
