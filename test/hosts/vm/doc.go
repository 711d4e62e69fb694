// Package vm tests what hosts in namespaces cannot show, because they share the machine's kernel: SELinux, firewalld and
// fapolicyd, the loss of data that were not synced, and a clock that is stepped. It boots Debian's kernel under qemu.
//
// It runs only in the tier all and with the flag -vm, as in make vm. A guest's only network is the switch of a testbed.
//
//	image_test.go     builds the guest with testdata/image.sh; guest_test.go boots it
//	hardened_test.go  installs and migrates with SELinux, firewalld and fapolicyd
//	power_test.go     cuts the power; disk_test.go is a disk with a volatile cache
//	clock_test.go     steps the clock
//	writer_test.go    the values that both write and read back
package vm
