// Package ballast makes the garbage collector of a test run less often. Import it for that effect.
//
// A test that tries thousands of cases on a small heap spends half of its time in collections. GOGC would also reach
// the servers that tests start, and multiply large heaps.
package ballast

// Weight counts as live heap. Nothing touches it, so it takes no memory.
var Weight = make([]byte, 24<<20)
