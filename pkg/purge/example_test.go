package purge_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"testing/fstest"

	"github.com/zkctl/zkctl/pkg/purge"
)

func Example() {
	dir, err := os.MkdirTemp("", "zookeeper-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	empty := &fstest.MapFile{Data: []byte("ZKSN\x00\x00\x00\x02\x00\x00\x00\x01/")} // looks like a snapshot
	files := fstest.MapFS{"version-2/snapshot.1": empty, "version-2/snapshot.2": empty, "version-2/snapshot.3": empty, "version-2/snapshot.4": empty}
	if err := os.CopyFS(dir, files); err != nil {
		log.Fatal(err)
	}

	_, result, err := purge.Job{DataDir: dir, Keep: 3}.Run(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range result.Removed {
		fmt.Println("removed", f.Name())
	}
	// Output: removed snapshot.1
}
