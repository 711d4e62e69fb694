package backupjob

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // a machine may lack the zones

	"github.com/zkctl/zkctl/internal/testutil"
)

func sample(cron string) Job {
	return Job{Ensemble: "shop", EnsembleID: "0123456789abcdef", Server: "zk1", ID: 1, Config: "/etc/zkctl/zoo.cfg", Record: "/var/log/a&b/backup.json", Cron: cron, Dir: "/backup", Keep: 7}
}

func TestNext(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	testutil.Must(t, err)
	for _, c := range [][3]string{
		{"30 2 * * *", "2026-01-31 02:29:59", "2026-01-31 02:30:00"},
		{"30 2 * * *", "2026-01-31 02:30:00", "2026-02-01 02:30:00"},
		{"30 2 * * *", "2026-03-28 02:30:00", "2026-03-30 02:30:00"}, // summer time skips it
		{"0 */6 * * *", "2026-12-31 18:00:01", "2027-01-01 00:00:00"},
		{"7 * * * *", "2026-01-31 10:08:00", "2026-01-31 11:07:00"},
		{"0 3 * * 1,2,3,4,5", "2026-01-30 03:00:01", "2026-02-02 03:00:00"},
		{"0 4 31 * *", "2026-01-31 05:00:00", "2026-03-31 04:00:00"},
	} {
		s, err1 := parseCron(c[0])
		after, err2 := time.ParseInLocation(time.DateTime, c[1], zone)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		if got := s.next(after).Format(time.DateTime); got != c[2] {
			t.Errorf("%q after %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestDeadline(t *testing.T) {
	const daily = "30 2 * * *"
	at := func(day, hour, minute int) time.Time { return time.Date(2026, 1, day, hour, minute, 0, 0, time.UTC) }
	turn := Duration(4 * time.Minute)
	for name, c := range map[string]struct {
		written time.Time
		record  Record
		want    time.Time
	}{
		"never started":           {at(1, 12, 0), Record{}, at(2, 3, 30)},
		"good":                    {at(1, 12, 0), Record{Cron: daily, Delay: turn, Good: at(5, 2, 34)}, at(6, 3, 34)},
		"never succeeded":         {at(1, 12, 0), Record{Cron: daily, Delay: turn, First: at(2, 2, 34), Tried: at(9, 2, 34)}, at(2, 3, 34)},
		"another key has changed": {at(9, 12, 0), Record{Cron: daily, Good: at(5, 2, 30)}, at(6, 3, 30)},
		"it was weekly":           {at(9, 12, 0), Record{Cron: "0 0 * * 1", Good: at(5, 0, 0)}, at(10, 3, 30)},
	} {
		if got := sample(daily).State("job", c.written, c.record).Deadline; !got.Equal(c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestReadState(t *testing.T) {
	dir := t.TempDir()
	file, j := filepath.Join(dir, FileName), sample("0 * * * *")
	j.Record = filepath.Join(dir, RecordName(j.EnsembleID))
	if b := ReadState(file); b != nil {
		t.Errorf("without a job: %+v", b)
	}
	good := time.Now().UTC().Truncate(time.Second)
	testutil.Must(t, j.WriteRecord(Record{Good: good, File: "/backup/x"}))
	for text, fault := range map[string]string{
		string(j.Text()): "", "\ufeff" + strings.ReplaceAll(string(j.Text()), "\n", "\r\n"): "", "{": "cannot be read", "{}": "cannot be read",
	} {
		testutil.Must(t, os.WriteFile(file, []byte(text), 0o600))
		if b := ReadState(file); b == nil || !strings.Contains(b.Error, fault) || b.Good.Equal(good) != (fault == "") {
			t.Errorf("%q: %+v", text, b)
		}
	}
}

// FuzzParse checks that every job that is accepted has a deadline.
func FuzzParse(f *testing.F) {
	for _, cron := range []string{"30 2 * * *", "0 */6 * * 0,6", "0 4 31 * *", "0 4 31 2 *", "0 */0 * * *", "60 1 * * *"} {
		f.Add(sample(cron).Text(), []byte(`{"good":"2026-01-31T02:30:00Z","delay":"2m0s"}`))
	}
	f.Fuzz(func(t *testing.T, job, record []byte) {
		if j, err := Parse(job); err == nil && j.State("job", time.Now(), ParseRecord(record)) == nil {
			t.Errorf("%q has no state", job)
		}
	})
}
