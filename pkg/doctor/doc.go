// Package doctor finds out what is wrong with an ensemble, and what to do about it.
// It serves only zkctl's commands.
//
// It has no I/O. [Assess] takes [Facts], which are what each server and host reported, and returns the verdict, the failures
// that the ensemble tolerates, and findings. Each kind of finding has a stable [Code], one pure function, and an entry in
// docs/reference/findings.md. The package gather reads the facts.
//
//	facts.go      the facts
//	assess.go     the assessment, with the list of checks
//	finding.go    findings and their severity
//	codes.go      the codes, and why each matters
//	command.go    the commands that findings suggest, and whether they repair anything
//	gate.go       inventories that commands refuse, and missing data; removes the commands that would be refused
//	unfinished.go a command that was interrupted; removes the commands that would undo it
//	faults.go     what the rules of the installer have found on the hosts
//	down.go       why a server does not run
//	ensemble.go   quorum, leaders and what servers report about themselves
//	members.go    member lists, servers that are in none, and trees
//	links.go      closed ports, and the tolerated failures
//	disk.go       space and syncs
//	purge.go      the purge
//	stability.go  servers that lose their leader or crash again and again
//	sessions.go   expired sessions, and sessions that hold extraordinarily much
//	load.go       followers that lag, requests, connections and large znodes
//	host.go       clocks, certificates, versions and ports
package doctor
