// Package shell compares zkctl shell with Apache's zkCli.sh, and tries it in a terminal.
package shell
