package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// progressDir has a folder for each suite of a qualification that has not passed yet.
const progressDir = reports + "/progress"

// A progress notes what a task has finished. Each note is written at once, so it survives kill -9. The folder is also
// the ${WORK} of the table. Without a file, nothing is noted.
type progress struct {
	dir     string
	file    *os.File
	commit  string
	earlier []note

	mu    sync.Mutex
	began time.Time
}

// A note tells the end of a test, or else that of a job.
type note struct {
	Job, Test           string        `json:",omitempty"`
	Action, Kind, Flaky string        `json:",omitempty"`
	Output, Error       string        `json:",omitempty"`
	Took                time.Duration `json:",omitempty"` // of a job
	Spent               time.Duration // by the task so far
	Commit              string
}

// openProgress returns the progress of a suite in the qualification of a commit, or without a commit an empty one.
func openProgress(suite, commit string) (p *progress, err error) {
	p = &progress{commit: commit}
	if commit == "" {
		p.dir, err = os.MkdirTemp("", "zkctl-runner-")
		return p, errors.Join(err, os.Chmod(p.dir, 0o755))
	}
	if p.dir, err = filepath.Abs(filepath.Join(progressDir, suite)); err != nil {
		return nil, err
	}
	file := filepath.Join(p.dir, "notes.json")
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(p.dir, 0o755)
	}
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		if n := (note{}); json.Unmarshal(line, &n) == nil { // the last line may be torn
			p.earlier = append(p.earlier, n)
		}
	}
	p.file, err = os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	return p, err
}

// recall fills a result with what its job did before the interruption, and reports whether the job had ended.
func (p *progress) recall(r *result) (ended bool) {
	for _, n := range p.earlier {
		switch {
		case n.Job != r.name:
		case n.Commit != p.commit && n.Action == "fail": // it runs again after the fix
		case n.Test == "":
			ended, r.took = true, n.Took
			r.output.WriteString(n.Output)
			if n.Error != "" {
				r.err = errors.New(n.Error)
			}
		default:
			o := &outcome{name: n.Test, action: n.Action, kind: n.Kind, flaky: n.Flaky}
			o.output.WriteString(n.Output)
			if r.tests = append(r.tests, o); o.separate() {
				r.omit = append(r.omit, o.name)
			}
		}
	}
	return ended
}

// separate reports whether the other tests can run without this one.
func (o *outcome) separate() bool { return o.topLevel() || o.kind != "" }

func (p *progress) noteTest(r *result, o *outcome) error {
	if !o.separate() && o.action != "fail" && o.flaky == "" {
		return nil
	}
	return p.write(note{Job: r.name, Test: o.name, Action: o.action, Kind: o.kind, Flaky: o.flaky, Output: o.output.String()})
}

func (p *progress) noteEnd(r *result) error {
	n := note{Job: r.name, Took: r.took}
	if r.failed() {
		n.Action = "fail"
	}
	if r.err != nil {
		n.Error, n.Output = r.err.Error(), r.output.String()
		for _, o := range r.tests {
			if o.action == "" || r.fuzz { // a panic, a timeout, or a target that has no note
				n.Output += o.output.String()
			}
		}
	}
	return p.write(n)
}

func (p *progress) write(n note) error {
	if p.file == nil {
		return nil
	}
	n.Spent, n.Commit = p.spent(), p.commit
	line, err := json.Marshal(n)
	if err == nil {
		_, err = p.file.Write(append([]byte("\n"), line...)) // the line break also ends a torn line
	}
	return err
}

// start starts the clock of the task, unless another job has.
func (p *progress) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		p.began = time.Now()
	}
}

// spent returns the time since the first job of the task started, without the interruptions.
func (p *progress) spent() (d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.earlier) > 0 {
		d = p.earlier[len(p.earlier)-1].Spent
	}
	if !p.began.IsZero() {
		d += time.Since(p.began)
	}
	return d
}

// commits returns those on which the task has run.
func (p *progress) commits() (list []string) {
	for _, n := range p.earlier {
		list = append(list, n.Commit)
	}
	return slices.Compact(append(list, p.commit))
}

// close keeps the folder only if it has notes.
func (p *progress) close() error {
	if p.file != nil {
		return p.file.Close()
	}
	return os.RemoveAll(p.dir)
}
