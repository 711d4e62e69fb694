package soak

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
)

var (
	duration = flag.Duration("soak.duration", 0, "how long the rounds take together; 0 runs them without a pause")
	rounds   = flag.Int("soak.rounds", 9, "number of rounds, at least 9")
	scale    = flag.Int("soak.scale", 1, "size of a round: 1 is 200 values, 1,000 short-lived znodes and 10 sessions")
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// A measure is something that a server uses.
type measure struct {
	name string
	// slack is how much it may grow, beside a tenth of its value. Memory grows with the logs that are kept for followers.
	slack int64
	read  func(t *testing.T, e *ensemble.Ensemble, sid int) int64
}

func measures() []measure {
	return []measure{
		{"resident MB", 32, resident},
		{"goroutines", 4, gauge("goroutines")},
		{"open files", 4, gauge("open_file_descriptor_count")},
		{"disk MB", 16, diskUse},
	}
}

func TestUseLevelsOff(t *testing.T) {
	if *rounds < 9 || *scale < 1 {
		t.Fatal("-soak.rounds must be at least 9, and -soak.scale at least 1")
	}
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Direct: true, Config: map[string]string{
		"snapCount": strconv.Itoa(100 * *scale), "syncLimit": "50", "maxSessionTimeout": "60000", "znode.container.checkIntervalMs": "1000",
		"fastFailover": "false",
	}})
	l := newLoad(t, e, *scale)
	most := make(map[string][3]int64) // of all servers, in each third of the rounds
	start := time.Now()
	for round := range *rounds {
		l.round(round)
		e.MoveLeader(e.WaitLeader()%3 + 1)
		l.settle()
		line := fmt.Sprintf("round %d", round)
		for sid := 1; sid <= 3; sid++ {
			cli.Must(t, "purge", config(e, sid), "--keep", "3")
		}
		for _, m := range measures() {
			line += "; " + m.name
			for sid := 1; sid <= 3; sid++ {
				n, thirds := m.read(t, e, sid), most[m.name]
				thirds[3*round / *rounds] = max(thirds[3*round / *rounds], n)
				most[m.name], line = thirds, fmt.Sprint(line, " ", n)
			}
		}
		t.Log(line)
		time.Sleep(time.Until(start.Add(*duration * time.Duration(round+1) / time.Duration(*rounds))))
	}
	for _, m := range measures() {
		thirds := most[m.name]
		t.Logf("%s, the most in each third: %v", m.name, thirds)
		if before := max(thirds[0], thirds[1]); thirds[2] > before+before/10+m.slack {
			t.Errorf("%s does not level off", m.name)
		}
	}
}

func config(e *ensemble.Ensemble, sid int) string {
	return "--config=" + filepath.Join(e.Dir(sid), "zoo.cfg")
}

func resident(t *testing.T, e *ensemble.Ensemble, sid int) int64 {
	t.Helper()
	statm := testutil.ReadFile(t, fmt.Sprintf("/proc/%d/statm", e.PID(sid)))
	pages, err := strconv.ParseInt(string(bytes.Fields(statm)[1]), 10, 64)
	must(t, err)
	return pages * int64(os.Getpagesize()) >> 20
}

func gauge(key string) func(*testing.T, *ensemble.Ensemble, int) int64 {
	return func(t *testing.T, e *ensemble.Ensemble, sid int) int64 {
		t.Helper()
		answer, err := fourletter.Ask(t.Context(), e.Addr(sid), "mntr")
		must(t, err)
		mntr, err := fourletter.ParseMntr(answer)
		must(t, err)
		n, ok := mntr.Int(key)
		if !ok {
			t.Fatalf("mntr of server %d has no %s", sid, key)
		}
		return n
	}
}

func diskUse(t *testing.T, e *ensemble.Ensemble, sid int) (n int64) {
	t.Helper()
	must(t, filepath.WalkDir(e.Dir(sid), func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := d.Info(); err == nil { // a snapshot may get its name meanwhile
			n += info.Size()
		}
		return nil
	}))
	return n >> 20
}

var must = testutil.Must
