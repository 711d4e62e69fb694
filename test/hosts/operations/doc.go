// Package operations checks that every operation on an ensemble survives an
// interruption. Servers run on the hosts of test/testbed, and the operator's
// machine is one of these hosts, so it can lose power as well.
//
// A client writes all the time. An operation is started, and a fault hits it
// after a change that the seed chooses. Then the fault is repaired and the same
// command is run again, which must succeed. The fixture checks the promises of
// each run. Afterwards:
//
//   - zkctl status says that the ensemble is healthy;
//   - every server has every acknowledged write;
//   - there were no more elections than the operation and the fault need.
//
// The migrations begin with the servers of test/apachebed. They have two more
// faults, and each host must run one server in the end.
//
// TestLateChange holds a change back in the network until its run has ended.
//
// Each case has its own hosts. One of them always runs. To run all operations
// with all faults, or some of them:
//
//	make operations
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/operations -run 'TestOperations/remove_the_leader'
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/operations -run 'TestOperations/upgrade/a_host_dies' -operations.seed 7
//
// With -operations.init systemd, systemd runs the servers.
//
// To read the code, start with table_test.go, then operations_test.go,
// faults_test.go and migrate_test.go.
package operations
