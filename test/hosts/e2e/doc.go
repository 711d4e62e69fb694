// Package e2e tests zkctl the way users run it: the real binary runs on a
// controller and connects to real hosts over real SSH, and ZooKeeper clients
// connect to the servers that it installed. The hosts are those of
// test/testbed, with systemd as process 1 or without. test/internal/fixture
// checks the promises after each operation on them.
//
//	make e2e                                                              everything
//	ZKCTL_TEST_TIER=all go test -v ./test/hosts/e2e -run TestSystemd/reboot  one scene
//
// The hosts of a test boot once, and its scenes run on them one after
// another. A scene first creates the state that it needs (installed, bare), so
// each scene can also run alone. When a scene fails, the output of zkctl and
// the hosts' logs are printed.
//
// To read the code, start with e2e_test.go (the scenes) and world_test.go.
// sample_test.go lists the scenes that run for every commit.
package e2e
