// Package install brings hosts to the state that an inventory describes. The ensemble keeps serving while it does so. The
// files, in the order of a run:
//
//	session.go    connects to each machine once, and finds the ids of the servers
//	identity.go   reads which ensembles and servers each host has
//	gate.go       asks package gate whether the inventory may be used; until then the hosts refuse changes
//	look.go       reads what is on every host: data, zoo.cfg, running servers. Package safety uses this
//	preflight.go  checks that find problems before anything is changed
//	plan.go       compares the hosts with the inventory, and plans the changes; only reads
//	steps.go      the steps of an installation and of a removal
//	certificates.go  keys and certificates for managed TLS
//	tlslevel.go   the stages in which TLS between the servers is switched on and off
//	later.go      plans these stages
//	lock.go       locks the ensemble before the plan
//	lock_keep.go  checks before each change that the locks are still there
//	apply.go      makes the changes
//	history.go    records them on the hosts
//	revision.go   keeps the hosts' records of the ensemble and its inventory; pull.go reads them
//	forming.go    refuses restarts and elections after which the ensemble could not form again
//	roll.go       starts and restarts servers. Never two servers of a quorum are down at the same time
//	turn.go       writes the files of a server right before its start, and puts them back if it fails
//	reach.go      checks that clients can connect to a server
//	demote.go     lets a voter that becomes an observer vote until the others have restarted
//	move.go       moves data to other directories
//	verify.go     waits until there is a leader and every server serves
//
// All changes are planned before the first one is made, and each is idempotent. After an error, the next run plans again
// from the current state and does the rest. A record beside zoo.cfg shows whether a server runs with older files than
// those on disk, so that an interrupted run's restarts are not forgotten.
//
// Before every operation, package safety checks that it cannot lose acknowledged data.
package install
