// Package majority says which servers are a quorum, for all tools that judge the servers.
package majority

// Of returns how many of n are more than half.
func Of(n int) int { return n/2 + 1 }
