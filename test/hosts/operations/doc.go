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
// The migrations begin with the servers of test/apachebed. They have three more
// faults, and each host must run one server in the end.
//
// Each case boots its own copy of installed hosts. With the tier all, each
// operation meets one of the five common faults, and each of these hits at least
// six operations. Five seeds in a row have all pairs. The seed also chooses the
// init system, unless -operations.init does. To run all pairs, or one:
//
//	export ZKCTL_TEST_TIER=all ZKCTL_TEST_FULL=1
//	go test -timeout 0 ./test/hosts/operations
//	ZKCTL_TEST_SEED=7 go test -v ./test/hosts/operations -run 'TestOperations/upgrade/a_host_dies'
//
// To read the code, start with table_test.go, then operations_test.go,
// faults_test.go and migrate_test.go.
package operations
