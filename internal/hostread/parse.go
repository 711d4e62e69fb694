package hostread

import (
	"cmp"
	"crypto/x509"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// terminated is the exit status of Java after SIGTERM. For systemd it is a failure, unless the unit has SuccessExitStatus.
const terminated = "143"

func (f *Facts) readUnit(o output) {
	status := ""
	for line := range strings.Lines(o.Body) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "Name":
			f.Unit.Name = value
		case "ActiveState":
			f.Unit.State = value
		case "Result":
			f.Unit.Result = value
		case "DropInPaths":
			f.Unit.DropIns = strings.Join(slices.DeleteFunc(strings.Fields(value), func(file string) bool { return strings.HasSuffix(file, "/"+backupjob.DropInName) }), " ")
		case "ExecMainPID":
			f.lastPID = value
		case "ExecMainStatus":
			status = value
		case "NRestarts":
			f.again = value != "0" && value != ""
		case "ActiveExitTimestamp":
			f.Unit.Since, _ = time.Parse("Mon 2006-01-02 15:04:05 MST", value) // empty if it was never active
		}
	}
	if f.Unit.State == "failed" && f.Unit.Result == "exit-code" && status == terminated {
		f.Unit.State, f.Unit.Result = "inactive", "success" // it was stopped
	}
	if f.Unit.State == "activating" && f.Unit.Result != "success" {
		f.PID = 0 // it is about to fail again
	}
}

func (f *Facts) readZone(o output) {
	if at, err := time.Parse("-0700", o.Body); err == nil {
		f.zone = at.Location()
	}
}

func (f *Facts) readLog(o output) {
	at, rest, _ := strings.Cut(o.Body, "\n")
	if seconds, err := strconv.ParseInt(at, 10, 64); err == nil {
		f.Log.Last = time.Unix(seconds, 0)
		f.Log.File, rest, _ = strings.Cut(rest, "\n")
	}
	end := endOf(rest, f.zone)
	f.Log.SlowSyncs, f.Log.LongestSync = slowSyncs(rest, f.zone, f.now.Add(-time.Hour))
	f.Log.Failure, f.Log.Failed, f.Log.Seeks, f.Log.Serves = end.failure, end.at, end.seeks, end.serves
}

// readJournal finds a failure that the log lacks.
func (f *Facts) readJournal(o output) {
	f.Log.Failure = cmp.Or(f.Log.Failure, endOf(o.Body, f.zone).failure)
	f.Log.Cause = causeOf(f.Log.Failure)
}

// refusal is what Apache's server logs about a zoo.cfg that it refuses.
var refusal = regexp.MustCompile(`ConfigException|NumberFormatException|IllegalArgumentException|Invalid config`)

// readLoop finds out whether the server keeps failing. systemd then starts it again and again, and a server may take seconds until
// it fails, so most of the time there is a process. It does not listen yet.
func (f *Facts) readLoop() {
	// Apache's server opens its client port before it reads its data, and its election port afterwards.
	reads := f.Apache && f.Log.Cause == doctor.DataCorrupt && len(f.MyID.Listed) > 1
	listens := slices.ContainsFunc(f.Ports, func(p doctor.Port) bool { return p.Own && (!reads || p.What == "election") })
	if f.again && !listens && f.PID != 0 && (f.Unit.State == "active" || f.Unit.State == "activating") && f.Log.Failure != "" {
		f.PID, f.Unit.State, f.Unit.Result = 0, "activating", "it is started again and again"
	}
}

// readRefusal adds why Apache's server refused its zoo.cfg. It accepts files that zkctl refuses, so its log decides.
func (f *Facts) readRefusal() {
	if f.Apache && f.PID == 0 && refusal.MatchString(f.Log.Failure) {
		f.Config.Faults = f.faults
	}
}

// file is a line of the section "data files".
type file struct {
	path string
	size int64 // on the disk
	at   time.Time
}

func parseFiles(text string) []file {
	var out []file
	for line := range strings.Lines(text) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4)
		if len(f) < 4 {
			continue
		}
		at, err1 := strconv.ParseInt(f[0], 10, 64)
		blocks, err2 := strconv.ParseInt(f[1], 10, 64)
		block, err3 := strconv.ParseInt(f[2], 10, 64)
		if err1 == nil && err2 == nil && err3 == nil {
			out = append(out, file{f[3], blocks * block, time.Unix(at, 0)})
		}
	}
	slices.SortFunc(out, func(a, b file) int { return a.at.Compare(b.at) })
	return out
}

func (f file) is(kind string) bool { return strings.HasPrefix(path.Base(f.path), kind+".") }

func (f *Facts) readDataFiles(o output) {
	f.dataFiles = parseFiles(o.Body)
	for _, e := range f.dataFiles {
		if e.is("snapshot") {
			if f.Purge.Snapshots == 0 {
				f.Purge.Oldest = e.at.Add(time.Since(f.now)) // by the clock of this machine
			}
			f.Purge.Snapshots++
		}
		f.Purge.Bytes += e.size
	}
}

// readDisks also counts what the server wrote during the last day, for the disk with its files. The
// newest log does not count, because its space is allocated in advance.
func (f *Facts) readDisks(o output) {
	for line := range strings.Lines(o.Body) {
		w := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 5)
		if rest, ok := strings.CutPrefix(line, "disk "); ok {
			at := hostfact.ParsePlace(rest)
			f.Disks = append(f.Disks, doctor.Disk{Mount: at.Mount, Size: at.Size, Free: at.Free, Inodes: at.Inodes})
		}
		if w[0] == "large" && len(w) >= 4 && len(f.Disks) > 0 {
			blocks, _ := strconv.ParseInt(w[1], 10, 64)
			block, _ := strconv.ParseInt(w[2], 10, 64)
			d := &f.Disks[len(f.Disks)-1]
			if size := blocks * block; size >= largeFile { // a log of Apache's is long, but mostly a hole
				d.Largest = append(d.Largest, doctor.File{Path: strings.Join(w[3:], " "), Size: size})
			}
		}
	}
	newest := ""
	for _, e := range f.dataFiles {
		if e.is("log") {
			newest = e.path
		}
	}
	for _, e := range f.dataFiles {
		if d := f.diskOf(e.path); d != nil && e.path != newest && f.now.Sub(e.at) < 24*time.Hour {
			d.PerDay += e.size
		}
	}
}

// largeFile is the size of a file whose removal is worth a thought when the disk is full.
const largeFile = 1 << 20

// diskOf returns the disk with the longest mount point above the file.
func (f *Facts) diskOf(file string) *doctor.Disk {
	var best *doctor.Disk
	for i, d := range f.Disks {
		inside := d.Mount == "/" || strings.HasPrefix(file, d.Mount+"/")
		if inside && (best == nil || len(d.Mount) > len(best.Mount)) {
			best = &f.Disks[i]
		}
	}
	return best
}

func (f *Facts) readStorage(o output) {
	for _, loss := range hostfact.Volatile(o.Body, f.Apache) {
		f.Volatile = append(f.Volatile, doctor.Volatile(loss))
	}
}

var killedLine = regexp.MustCompile(`(?i)(killed process (\d+)\b.*)`)

// readKilled finds the line of the kernel about a process that was the server.
func (f *Facts) readKilled(o output) {
	for line := range strings.Lines(o.Body) {
		m := killedLine.FindStringSubmatch(line)
		if m == nil || m[2] != f.lastPID && m[2] != f.pidFile {
			continue
		}
		f.Killed.Text = strings.TrimSpace(m[1])
		if seconds, err := strconv.ParseFloat(strings.Fields(line)[0], 64); err == nil {
			f.Killed.At = time.Unix(int64(seconds), 0)
		}
	}
}

func (f *Facts) readPurge(o output) {
	f.Purge.Unit, f.Purge.Keep = f.Place.purge, max(f.Place.Keep, 3)
	if v := f.Place.Server; v != nil {
		f.Purge.KeepFor = time.Duration(v.Purge.KeepFor)
	}
	f.readPurgeRuns(o)
	for line := range strings.Lines(o.Body) {
		line = strings.TrimSpace(line)
		result, service := strings.CutPrefix(line, "service Result=")
		switch {
		case service:
			f.Purge.Failed = result != "success" && result != ""
		case line == "ActiveState=active", strings.HasPrefix(line, "cron "):
			f.Purge.Scheduled = true
		}
	}
	if f.cfg != nil && f.cfg.PurgeInterval > 0 {
		f.Purge.Scheduled = true
		f.Purge.Keep = max(f.Purge.Keep, f.cfg.PurgeRetainCount)
	}
}

// readPurgeRuns finds the last purge, and when the next one is overdue. The record of events is limited, so its beginning
// counts like a run, and so does a new schedule.
func (f *Facts) readPurgeRuns(o output) {
	var since time.Time
	ahead, recorded := time.Until(f.now), false // the host's clock of this machine's
	for line := range strings.Lines(o.Body) {
		line, at := strings.TrimSpace(line), time.Time{}
		if why, ok := strings.CutPrefix(line, "Error="); ok {
			f.Purge.Error = why
		} else if seconds, err := strconv.ParseInt(strings.TrimPrefix(line, "written "), 10, 64); err == nil {
			at = time.Unix(seconds, 0)
		}
		for _, e := range events.Parse([]byte(strings.TrimPrefix(line, "event "))) {
			if at, recorded = e.Time, true; e.Kind == events.Purge {
				f.Purge.Last, f.Purge.Error = e.Time.Add(-ahead), cmp.Or(f.Purge.Error, e.Cause)
			}
		}
		if at.After(since) {
			since = at
		}
	}
	if v := f.Place.Server; v != nil && recorded && !f.Apache && *v.Purge.Enabled && v.Need("purge") == nil {
		cron, _ := v.Purge.Schedule.Cron() // an invalid one has no next run
		if next, ok := backupjob.Next(cron, since.In(f.zone)); ok {
			f.Purge.Due = next.Add(time.Duration(v.Purge.RandomDelay) + backupjob.Grace - ahead)
		}
	}
}

// readCertificates reads when each certificate expires. Of a file with several, it takes the first to expire.
func (f *Facts) readCertificates(o output) {
	for _, store := range o.parts {
		if all := authority.ParseCerts([]byte(store.Body)); len(all) > 0 {
			first := slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
			f.Certs = append(f.Certs, doctor.Certificate{File: strings.TrimSpace(store.Heading), Expires: first.NotAfter})
		}
	}
	slices.SortFunc(f.Certs, func(a, b doctor.Certificate) int { return cmp.Compare(a.File, b.File) })
}

// readBackup parses the time and the text of the job, and its record.
func (f *Facts) readBackup(o output) {
	record := strings.TrimSpace(o.first().Body)
	if v := f.Place.Server; v != nil {
		f.BackupWanted, f.BackupBinary = v.WithoutDefaults().Backup.IsEnabled(), v.Paths.Binary
	}
	first, text, _ := strings.Cut(o.Body, "\n")
	seconds, err := strconv.ParseInt(first, 10, 64)
	if err != nil {
		return
	}
	written := time.Unix(seconds, 0).In(f.zone)
	switch j, err := backupjob.Parse([]byte(text)); {
	case err != nil:
		f.Backup = backupjob.Unreadable(f.Place.backupJob(), written, err)
	case record == "denied": // the server knows it
		f.BackupWanted = false
	default:
		f.Backup = j.State(f.Place.backupJob(), written, backupjob.ParseRecord([]byte(record)))
	}
}

// readBackupUnit parses the properties of the backup's unit. System is a directory of the backup among those that ProtectSystem= protects.
func (f *Facts) readBackupUnit(o output) {
	has := make(map[string]string)
	for line := range strings.Lines(o.Body) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		has[key] = value
	}
	if has["ProtectSystem"] == "yes" && has["ReadWritePaths"] == "" { // as releases up to 0.4 wrote it
		f.BackupReadOnly = has["System"]
	}
	if result := has["Result"]; result != "" && result != "success" {
		f.BackupFailedUnit, f.BackupUnitError = has["Id"], has["Error"]
	}
}
