// Command datejumps builds zkctl with a date that jumps: every seven seconds, by up to
// an hour ahead or back, in each process another way. The hosts of test/testbed share one
// kernel, and so one clock that nobody may set; this is the program itself, compiled with
// another time.Now (go build -overlay). The monotonic clock, by which a server measures
// how long something takes, is left alone, as it is where a date is set.
//
//	go run ./tools/datejumps -o bin/zkctl-jumps
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	out := flag.String("o", "zkctl-jumps", "the binary to write")
	flag.Parse()
	if err := build(*out); err != nil {
		fmt.Fprintln(os.Stderr, "datejumps:", err)
		os.Exit(1)
	}
}

// build compiles zkctl beside another version of the standard library's time.go.
func build(out string) error {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("go env GOROOT: %w", err)
	}
	original := filepath.Join(strings.TrimSpace(string(root)), "src", "time", "time.go")
	source, err := os.ReadFile(original)
	if err != nil {
		return err
	}
	jumping, err := withJumps(string(source))
	if err != nil {
		return fmt.Errorf("%s: %w", original, err)
	}
	dir, err := os.MkdirTemp("", "zkctl-datejumps-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	changed, overlay := filepath.Join(dir, "time.go"), filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	if err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(changed, []byte(jumping), 0o600), os.WriteFile(overlay, text, 0o600)); err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-overlay", overlay, "-o", out, "github.com/zkctl/zkctl/cmd/zkctl")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

// jump is what is added to time.go. The constant spreads the numbers (Fibonacci hashing);
// what is left of them are 13 bits of seconds.
const jump = `
var jumpSeed = uint64(syscall.Getpid())

func dateJump(mono int64) int64 {
	const every = 7_000_000_000
	return int64((uint64(mono/every)+jumpSeed<<32+1)*0x9E3779B97F4A7C15>>51) - 4096
}
`

// withJumps changes the source of package time; an error says that it does not look as
// it did in Go 1.27.
func withJumps(source string) (string, error) {
	for _, change := range [][2]string{
		{"func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n", "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n\tsec += dateJump(mono)\n"},
		{"\nimport (\n", "\nimport (\n\t\"syscall\"\n"},
	} {
		if strings.Count(source, change[0]) != 1 {
			return "", fmt.Errorf("%q is not there once: this Go needs another change", change[0])
		}
		source = strings.Replace(source, change[0], change[1], 1)
	}
	return source + jump, nil
}
