// Package simulation runs whole ensembles in one process: the real code of
// packages zab, storage, tree, session and pipeline, on a simulated clock,
// network and disks, which fail at times. One number, the seed, determines the
// whole run. This command repeats the run of a seed that failed:
//
//	go test ./test/server/simulation -run TestSimulation -v -simulation.seed N
//
// A small driver in world_test.go and server_test.go replaces package quorum:
// it delivers packets and executes zab's requests, one at a time. The
// goroutines of the pipelines run in a bubble of testing/synctest, and the
// driver waits until all of them are idle before its next step.
package simulation
