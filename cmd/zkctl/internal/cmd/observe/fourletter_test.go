package observe

import (
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

func TestNearest(t *testing.T) {
	for in, want := range map[string]string{"srrv": "srvr", "sttas": "stat", "RUOK": "ruok", "mnt": "mntr", "xyzzy": "", "": ""} {
		if got := cmdutil.Nearest(in, sendable()); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
