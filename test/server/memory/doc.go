// Package memory fills servers that run in cgroups with a memory limit, and checks that the kernel kills none.
package memory
