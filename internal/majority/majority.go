// Package majority has the size of a quorum without weights, for the servers and for all tools that judge them.
package majority

// Of returns how many of n are more than half.
func Of[N int | int64](n N) N { return n/2 + 1 }
