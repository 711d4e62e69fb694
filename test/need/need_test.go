package need

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// recorder is a test that notes how it was ended.
type recorder struct {
	testing.TB
	ended string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.ended = "fail " + fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func (r *recorder) Skip(args ...any) {
	r.ended = "skip " + fmt.Sprint(args...)
	runtime.Goexit()
}

type lookup func(t testing.TB, name, packages string) string

func ending(t *testing.T, look lookup, name string) string {
	r := &recorder{TB: t}
	var wg sync.WaitGroup
	wg.Go(func() { look(r, name, "its-package") })
	wg.Wait()
	return r.ended
}

func TestBasicTierIgnoresWhatIsInstalled(t *testing.T) {
	t.Setenv("ZKCTL_TEST_TIER", "")
	for name, look := range map[string]lookup{"sh": Program, "need.go": File, "sys": Python, "zkctl_absent": Program} {
		if got := ending(t, look, name); got != "skip "+LeftOut {
			t.Errorf("%s: %q, want a skip", name, got)
		}
	}
}

func TestMissingFailsInOtherTiers(t *testing.T) {
	for _, env := range []string{"integration", "all"} {
		t.Setenv("ZKCTL_TEST_TIER", env)
		for _, look := range []lookup{Program, File, Python} {
			got := ending(t, look, "zkctl_absent")
			if !strings.HasPrefix(got, "fail") || !strings.Contains(got, "zkctl_absent") || !strings.Contains(got, "install its-package") {
				t.Errorf("%q: %q, want a failure that names the package", env, got)
			}
		}
		if got := ending(t, Program, "sh") + ending(t, File, "need.go"); got != "" {
			t.Errorf("%q: %q, although nothing is missing", env, got)
		}
	}
}

func TestUnknownTier(t *testing.T) {
	t.Setenv("ZKCTL_TEST_TIER", "integraton")
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "integraton is unknown") {
			t.Errorf("got %s, want a panic that names the tier", got)
		}
	}()
	Current()
}
