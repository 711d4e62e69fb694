// Package e2e tests zkctl the way users run it: the real binary runs on a
// controller and connects to real hosts over real SSH, and ZooKeeper clients
// connect to the servers that it installed. The hosts are those of
// test/testbed, with systemd as process 1 or without. test/internal/fixture
// checks the promises after each operation on them.
//
//	make e2e                                                                                   everything
//	ZKCTL_TEST_TIER=all ZKCTL_TEST_FULL=1 go test -v ./test/hosts/e2e -run TestSystemd/reboot  one scene
//
// Each case has hosts of its own: bare ones, or a copy of an installed
// ensemble. So it need not put anything back. When it fails, the output of
// zkctl and the hosts' logs are printed. Without ZKCTL_TEST_FULL, the seed
// chooses the init system of a scene that runs with both, and one case of each
// group of expensive ones.
//
// To read the code, start with e2e_test.go (the scenes) and world_test.go.
// sample_test.go lists those groups, and the cases that run for every commit.
package e2e
