// Package quorum connects a server to its ensemble and its disk:
// it drives the state machine of package zab with connections, time and
// a log, and passes committed transactions to a [Machine].
//
// On the wire it is a peer of Apache ZooKeeper 3.4 to 3.9: servers of either kind
// elect, follow and lead each other.
//
// # Goroutines
//
// One goroutine, the loop ([Peer.Run]), owns the zab.Peer and every link's
// registration. All others only put events into its inbox:
//
//	disk       one; appends, syncs, writes epochs, truncates, installs
//	election   an acceptor for each address, a dialler and a reader and writer
//	           for each server (QuorumCnxManager.java)
//	acceptor   one for each address, and one for each greeting
//	link       a reader and a writer for each learner, or for the leader
//
// The loop waits only for [Machine.Term]. The readers of links and the disk
// goroutine never prepare or apply transactions, so a costly request cannot
// make a server look dead. Locks are held for a few instructions, none while
// another is taken.
//
// # Reading order
//
//	machine.go       the interfaces to the replicated state machine and the log
//	config.go        Config
//	packet.go        the bytes of the quorum port; message.go: what they mean
//	notification.go  the bytes of the election port
//	election.go      connections of the election port; correspondent.go: one server's
//	duplicates.go    connections of a second server with a member's sid; identity.go: the bytes
//	address.go       whether a server is at the address of the member whose sid it has
//	notices.go       messages to servers that a recovery has given up
//	link.go          one connection of the quorum port; acceptor.go, dial.go: how it starts
//	closedports.go   quorum ports that this server cannot connect to
//	disk.go          group commit
//	handover.go      another voter takes over the lead
//	loop.go          Peer and its loop; execute.go: the work for zab; relay.go: requests
//	standalone.go    a standalone server
package quorum
