package released

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
)

// TestReleasedProgram compiles a program for package quorum of 82bbaf7, which must form an ensemble.
func TestReleasedProgram(t *testing.T) {
	program := filepath.Join(t.TempDir(), "program")
	testutil.Run(t, exec.Command("go", "build", "-o", program, "./testdata/program"))
	var addresses []string
	for range 8 {
		addresses = append(addresses, freeport.Address(t))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*ensemble.Patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, addresses...).CombinedOutput()
	want := strings.Repeat("committed hello\n", 4) + "voters [1 2 3] observers [4] version 7\nclient address true\nparsed 4 true true true\n"
	if err != nil || string(out) != want {
		t.Errorf("%v\n%s\nwant:\n%s", err, out, want)
	}
}
