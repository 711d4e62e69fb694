package install_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
)

// This plans an installation on this machine. Session.Apply would carry it out.
func Example() {
	dir, err := os.MkdirTemp("", "zookeeper-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml", Dir: dir, Text: fmt.Appendf(nil, `
name: example
connection: local
paths: {baseDir: %[1]s/zk, binary: %[1]s/zkctl}
hosts:
  - {name: zk1, address: 127.0.0.1, ports: {client: 14181, quorum: 14182, election: 14183}}
`, dir)})
	if err != nil {
		log.Fatal(err)
	}
	binary, err := install.OpenBinary(os.Args[0]) // in a real program, the path of zkctl
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = binary.Close() }()

	ctx := context.Background()
	s, err := install.Open(ctx, install.Options{Inventory: inv, Binary: binary})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	plan, err := s.Plan(ctx)
	fmt.Println(len(plan.Hosts), "host; up to date:", plan.Empty(), err)
	// Output: 1 host; up to date: false <nil>
}
