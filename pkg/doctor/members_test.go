package doctor

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

func TestTrees(t *testing.T) {
	leader := fourletter.HashAnswer{Digests: []fourletter.ZxidDigest{{Zxid: 0x80, Digest: 1}, {Zxid: 0x100, Digest: 2}}}
	for name, c := range map[string]struct {
		hash, mismatches string
		verdict          fourletter.Verdict
		notes            int
	}{
		"behind":                 {"80: 1\n", "0", fourletter.Healthy, 0},
		"asked later":            {"100: 2\n180: 3\n", "0", fourletter.Healthy, 0},
		"a false alarm":          {"80: 9\n100: 2\n", "1", fourletter.Healthy, 0},
		"another tree":           {"80: 1\n100: 9\n180: 3\n", "0", fourletter.Degraded, 0},
		"no digests":             {"", "0", fourletter.Healthy, 0},
		"no digests, but alarms": {"", "7", fourletter.Healthy, 1},
	} {
		hash, err := fourletter.ParseHash([]byte(c.hash))
		testutil.Must(t, err)
		f := healthy()
		for i := range f.Servers {
			f.Servers[i].Status.Version, f.Servers[i].Host.Apache = "3.8.0-5a02a05, built on x", true
		}
		f.Servers[0].Digests, f.Servers[1].Digests = hash, leader
		f.Servers[0].Status.Mntr.Pairs = []fourletter.Pair{{Key: "digest_mismatches_count", Value: c.mismatches}}
		if a := Assess(f); a.Verdict != c.verdict || len(f.Notes()) != c.notes {
			t.Errorf("%s: %s, reasons %q, notes %q", name, a.Verdict, a.Reasons, f.Notes())
		}
	}
}

// After a full disk, Apache ZooKeeper 3.8.0 joins again and serves. Only this counter shows that it could not write its log.
func TestApacheServerAfterAnUnrecoverableError(t *testing.T) {
	for name, c := range map[string]struct {
		version, failures string
		noted             bool
	}{
		"no error": {"3.8.0-5a02a05, built on x", "0", false},
		"an error": {"3.8.0-5a02a05, built on x", "1", true},
		"zkctl":    {"3.9.3-zkctl-v1", "1", false},
	} {
		f := healthy()
		s := &f.Servers[1]
		s.Status.Version, s.Status.Mntr.Pairs = c.version, []fourletter.Pair{{Key: "unrecoverable_error_count", Value: c.failures}}
		notes := f.Notes()
		if noted := strings.HasPrefix(strings.Join(notes, "\n"), s.Name+" may lack writes on its disk"); noted != c.noted {
			t.Errorf("%s: the notes are %q", name, notes)
		}
	}
}

func TestSilentApacheServerMayBeFull(t *testing.T) {
	for _, isApache := range []bool{false, true} {
		f := healthy()
		s := stopped(&f)
		s.Host.PID, s.Host.Ports, s.Host.Apache = 100, []Port{{Number: 2181, What: ClientPort, Own: true}}, isApache
		found, _ := notAnswering(f, *s)
		if strings.Contains(found.Advice, "maxCnxns") != isApache || !strings.Contains(found.Advice, "firewall") {
			t.Errorf("Apache: %v; the advice is %q", isApache, found.Advice)
		}
	}
}

func TestServerWithoutInodes(t *testing.T) {
	for inodes, want := range map[string]fourletter.Verdict{"0": fourletter.Degraded, "-1": fourletter.Healthy, "900000": fourletter.Healthy} {
		f := healthy()
		s := &f.Servers[0]
		s.Host, s.Status.DataDir = nil, &fourletter.Space{Free: 60 << 30, Total: 100 << 30}
		s.Status.Mntr.Pairs = []fourletter.Pair{{Key: "data_dir_free_inodes", Value: inodes}}
		if a := Assess(f); a.Verdict != want {
			t.Errorf("%s inodes: %s, %q", inodes, a.Verdict, a.Reasons)
		}
	}
}
