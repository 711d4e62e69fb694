// Package install brings hosts to the state that an inventory describes. The ensemble keeps serving while it does so.
//
// A [Session] is the facade. It opens the connections, and puts the steps of each operation in order. Its parts do the
// work. None of them sees the session, and each knows only parts that are listed before it:
//
//	fleet          the servers and their machines, and which of them are chosen or away
//	locker         the locks that the session holds
//	admission      the identity of the hosts, and whether the inventory may be used
//	ensembleState  what was last read on the hosts, and the zoo.cfg that follows from it
//	prober         asks the servers for their state, and waits for them
//	formCheck      whether the ensemble could form again after a restart
//	ledger         the hosts' records of the ensemble and its inventory
//
// An inspector, a planner and an execution get the parts that they need for one preflight, plan or run. Only a [HostChange]
// and a [Recovery] hold sessions, because they work with several inventories. The packages below internal see none of these:
//
//	driver      one server on one host, under systemd or not: its process, start, stop, start at boot, and log
//	roll        starts and restarts servers. Never two servers of a quorum are down at the same time
//	gate        whether the inventory may be used; package record has the hosts' records that it reads
//	lock        the lock files that keep two runs apart
//	changelog   changes.log, in which a host records who changed it
//	probe       asks servers for their state, and checks that clients can connect
//	serverid    the ids of the servers
//	check       rules about the effect of a plan: given-up histories, passwords, outages
//	hostchange  refusals and risks of remove, replace and rename
//	tlsplan     the stages in which TLS between the servers is switched on and off; renewal of certificates; trust
//	authplan    the stages in which logins are switched on, changed and switched off; their files; who is locked out
//	acltree     sets the ACLs of subtrees
//	restore     the steps of a restore on one server
//	recovery    the data to continue with after the loss of a majority
//	oldinstall  finds and reads installations that zkctl did not make
//	migration   the decisions and the order of a move between Apache ZooKeeper and zkctl's server
//	adoption    finds all members of such an ensemble, and writes its inventory
//	takeover    compares the inventory with such an installation
//	datamove    moves data to other directories
//	datadir     reads which data a server has; package hostfile reads files that may not exist
//	parallel    works on several hosts at the same time
//
// An operation is a job: its steps, and a mode with what it permits. Both stay with its [Plan]. The files of an installation,
// in the order of a run:
//
//	session.go    connects to each machine once, and finds the ids of the servers
//	fleet.go      groups the servers by machine, and works on the machines in parallel
//	machine.go    one host, and the drivers of its servers
//	identity.go   reads which ensembles and servers each host has
//	gate.go       asks package gate whether the inventory may be used; until then the hosts refuse changes
//	engine.go     finds out whether a host has zkctl's server or Apache's; jobs refuse Apache's unless their mode says otherwise
//	apache.go     reads and operates Apache's servers; apache_purge.go purges their data
//	service.go    schedules the purge, and the backups of backup_schedule.go
//	look.go       reads what is on every host: data, zoo.cfg, running servers. Package safety uses this
//	preflight.go  checks that find problems before anything is changed
//	plan.go       compares the hosts with the inventory, and plans the changes; only reads
//	steps.go      the steps of an installation and of a removal
//	certificates.go  keys and certificates for managed TLS; owncerts.go copies the operator's own
//	trust.go      changes of the certificate authority
//	tlslevel.go   gives package tlsplan the facts
//	auth.go       reads the secrets, and gives package authplan the facts; auth_files.go plans the files for logins
//	later.go      plans the stages of TLS and logins
//	lockout.go    finds the clients that a stage would lock out
//	acls.go       plans the ACLs of subtrees; login.go opens the sessions for them and for the member list
//	lock.go       locks the ensemble before the plan, with package lock
//	apply.go      prepares a run under the locks; execution.go makes its changes
//	history.go    records them on the hosts
//	revision.go   keeps the hosts' records of the ensemble and its inventory; pull.go reads them
//	forming.go    refuses restarts and elections after which the ensemble could not form again
//	roll.go       makes the starts of a plan into steps for package roll
//	turn.go       writes the files of a server right before its start, and puts them back if it fails
//	reach.go      checks that clients can connect to a server
//	demote.go     lets a voter that becomes an observer vote until the others have restarted
//	move.go       plans the moves of data, and makes them in the turn of their server
//	verify.go     waits until there is a leader and every server serves
//
// A migration is such a job too: migrate.go reads the hosts, migrate_steps.go plans, and migrate_turn.go gives package migration
// the turns. migrated.go adds what its records have to the servers of every session.
//
// All changes are planned before the first one is made, and each is idempotent. After an error, the next run plans again
// from the current state and does the rest. A record beside zoo.cfg shows whether a server runs with older files than
// those on disk, so that an interrupted run's restarts are not forgotten.
//
// Before every operation, package safety checks that it cannot lose acknowledged data.
package install
