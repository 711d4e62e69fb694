// Package doctor finds out what is wrong with an ensemble, and what to do about it.
// It serves only zkctl's commands.
//
// It has no I/O. [Diagnose] takes [Facts], which are what each server and host reported, and returns findings. Each kind
// of finding has a stable [Code], one pure function, and an entry in docs/reference/findings.md. The package gather reads the facts.
//
//	facts.go      the facts
//	finding.go    findings, and Diagnose with the list of checks
//	codes.go      the codes, and why each matters
//	command.go    the commands that findings suggest, and whether they repair anything
//	gate.go       inventories that commands refuse, missing data and unfinished runs; removes the commands that would be refused
//	down.go       why a server does not run
//	ensemble.go   quorum, leaders, member lists and what servers report about themselves
//	disk.go       space, syncs and the purge
//	stability.go  servers that lose their leader or crash again and again
//	sessions.go   expired sessions, and sessions that hold extraordinarily much
//	load.go       followers that lag, requests, connections and large znodes
//	host.go       clocks, certificates, versions and ports
package doctor
