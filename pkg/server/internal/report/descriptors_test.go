package report

import (
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestAllDescriptorsAreUsed(t *testing.T) {
	var was syscall.Rlimit
	testutil.Must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was))
	testutil.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: was.Max}))
	open, limit, ok := fileDescriptors()
	testutil.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was))
	if !ok || open != 3 || limit != 3 {
		t.Errorf("got %d of %d, known: %v; want 3 of 3", open, limit, ok)
	}
}
