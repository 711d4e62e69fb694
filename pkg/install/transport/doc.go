// Package transport gives the installer access to hosts: it runs commands, reads and writes files, and reads facts about
// the host.
//
// [Host] has two implementations. [Local] is this machine, without SSH and without root. [Dialer.Dial] logs in over SSH as
// the user's ssh would, with its agent, key files, passwords, ~/.ssh/config, jump hosts and known_hosts. It uses one
// connection per host, which the built-in client or OpenSSH opens. [Host.Root] returns the same host for commands as root, with sudo if necessary.
//
// Where to start reading:
//
//	host.go       the interface Host
//	engine.go     runs commands, on this machine, over SSH and with sudo
//	shell.go      accesses files with scripts for /bin/sh, so that it works with sudo
//	keptshell.go  runs short commands in one shell that stays open, with one round trip each
//	fence.go      lets the host drop a command that arrives after its run has ended
//	sessions.go   distributes the few SSH sessions that a host allows
//	dialog.go     answers the questions that sudo asks before a command
//	rootshell.go  runs commands as root if sudo asks for one-time codes
//	native.go     accesses the files of this machine
//	dial.go       connects to a target: jumps, login, host key
//	link.go       what both clients offer after a login
//	openssh.go    finds or starts a control master of OpenSSH; openssh_login.go answers its questions, and mux.go talks to it
//	openssh_share.go decides whether the user's own master may be used
//	hop.go        resolves the settings of one login from the inventory, the ssh config and ssh's defaults
//	sshconfig.go  reads the ssh config as ssh does
//	knownhosts.go checks host keys
//
// Secrets never appear in command lines, errors or log records.
package transport
