// Package target finds the servers that a command asks, and how to reach them and log in.
package target
