package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var undoZnodes = flag.Int("undo.znodes", 1000, "the size of the tree that the scene undo deletes; from 100000 on, the time is checked")

// undoDelete deletes a tree while another client writes elsewhere, finds the delete, and undoes it.
func undoDelete(t *testing.T, w *world) {
	inv := w.inv
	var file strings.Builder
	file.WriteString(`{"zkctlExport": 1, "znodes": [{"path":"/queue","counter":17}`)
	for i := range *undoZnodes {
		fmt.Fprintf(&file, ",\n"+`{"path":"/d%d/z%d","data":"%0100d","acl":["world:anyone:%s"]}`, i/1000, i, i, []string{"r", "cdrwa"}[i%2])
	}
	input, before := filepath.Join(w.Dir, "input.json"), filepath.Join(w.Dir, "before.json")
	must(t, os.WriteFile(input, []byte(file.String()+"]}"), 0o600))
	w.OK(t, "znode", "import", "-i", inv, input, "/undo")
	w.OK(t, "znode", "export", "-i", inv, "/undo", before)
	pids, wr := w.pids(t), w.StartWriter(t)

	start := time.Now()
	w.OK(t, "znode", "deleteall", "-i", inv, "/undo")
	deleted := time.Since(start)
	log := w.OK(t, "znode", "log", "-i", inv, "-R", "/undo").All()
	found := time.Since(start)
	advice := regexp.MustCompile(`znode restore /undo --undo (\S+)`).FindStringSubmatch(log)
	if advice == nil {
		t.Fatalf("the log does not say how to undo the delete:\n%.2000s", log)
	}
	w.OK(t, "znode", "restore", "-i", inv, "/undo", "--undo", advice[1], "--yes")
	all := time.Since(start)
	t.Logf("%d znodes: deleteall %v, log %v, restore %v, in all %v", *undoZnodes, deleted, found-deleted, all-found, all)
	if *undoZnodes >= 100_000 && all > time.Duration(*undoZnodes)*time.Minute/100_000 {
		t.Errorf("%v is more than a minute for 100,000 znodes", all)
	}

	wr.Progress(t)
	w.verify(t, wr, inv)
	w.OK(t, "znode", "diff", "-i", inv, "/"+before, "/undo")
	says(t, w.OK(t, "znode", "create", "-i", inv, "-s", "/undo/queue/n-").All(), "n-0000000017")
	w.wantPIDs(t, pids)
}
