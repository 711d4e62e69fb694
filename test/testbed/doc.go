// Package testbed boots a few realistic Linux hosts on one Debian machine, for
// end-to-end tests over real SSH. It needs root, no virtual machine and no
// container engine; [Check] reports missing requirements.
//
// A host resembles a bare-metal machine. It has its own address on an Ethernet
// switch, process, mount, host-name and cgroup namespaces, a disk (an ext4
// image that can fill up and persists across reboots), a real sshd, cron and
// sudo. Process 1 is either systemd ([Systemd]) or a small script ([Plain]).
// Its system files are the machine's own ([Machine]) or those of [Debian13],
// with an overlay that hides the machine's private files and stores every
// change on the host's disk.
//
// The controller is a network namespace on the same switch, from which tests
// connect to the hosts ([Controller.Command], [Controller.Dial]). No packet
// leaves these namespaces, as they have no route to the machine.
//
// # How it is built
//
// Only this process holds the namespaces open, as file descriptors, and they
// have no names. So any number of testbeds can run at the same time with the
// same addresses. When the process ends for any reason, the kernel removes its
// hosts, mounts, loop devices and networks. The kernel cannot remove a folder
// and a cgroup. They are listed in a record under /run, which the owner keeps
// locked. The next [New] removes what is listed in records without an owner,
// and nothing else.
//
// # Limits
//
// All hosts share the machine's kernel. There is one clock, so clock faults
// need a simulation. There is one page cache, so data that a killed host wrote
// without fsync survives. Memory and CPU are not limited.
//
// To read the code, start with
//
//	testbed.go    making and removing a testbed
//	host.go       a host's life: boot, kill, pause, run a command
//	disk.go       a host's disk: read it, erase it, clone it; saved.go all disks
//	boot.go       from a disk image to process 1
//	layer.go      what a host's disk hides and adds; system.go what is below it
//	network.go    the switch, cuts; relay.go delay and loss
//	switch.go     the network alone, for processes of this machine
//	registry.go   what is left when a process dies
//	thread.go     entering namespaces from Go
package testbed
