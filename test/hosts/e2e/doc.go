// Package e2e tests zkctl the way users run it: the real binary runs on a
// controller and connects to real hosts over real SSH, and ZooKeeper clients
// connect to the servers that it installed. The hosts are those of
// test/testbed, with systemd as process 1 or without; the tests are
// skipped if the hosts cannot be booted.
//
//	go test -v ./test/hosts/e2e -both                            everything
//	go test -short ./test/hosts/e2e                              a smoke test without systemd
//	go test -v ./test/hosts/e2e -run TestSystemd/reboot          one scene
//
// The hosts of each flavour boot once, and the scenes run on them one after
// another. A scene first creates the state that it needs (installed, bare), so
// each scene can also run alone. When a scene fails, the output of zkctl and
// the hosts' logs are printed.
//
// To read the code, start with world_test.go (hosts and zkctl) and
// client_test.go (ZooKeeper clients that record their writes), then read the
// scenes.
package e2e
