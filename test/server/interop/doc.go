// Package interop tests the server with widely used clients: Apache's Java
// client and its shell, kazoo, go-zookeeper/zk and the C client. If a test
// needs requests that no client sends, it writes the bytes itself.
//
// A client program in testdata gets the servers' addresses and prints a
// transcript without anything that differs between runs. It runs with one zkctl
// server, with three zkctl servers that are killed during the run, and with
// Apache's server. The transcripts must be equal. If a client is not installed,
// its tests are skipped with a message that names its Debian packages.
package interop
