// Package bench puts a load on an ensemble and measures what its clients see: requests per second, latencies, errors
// and pauses, and the processor time and memory of the servers if they run on this machine.
// It serves only zkctl's commands.
//
// [Open] connects, and creates the znodes of the run below a fresh one. [Bench.Run] runs one load, and [Alternate] runs it
// on several ensembles in turn. [Bench.Close] deletes the znodes of the run.
//
// The generator often shares the machine with the servers, so it is cheap: one goroutine for each connection reads all
// answers that have arrived with one call, and writes all requests that may follow with another. It allocates nothing for
// a request.
package bench
