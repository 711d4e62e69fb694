package notice

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// OutagesName is the file in version-2 that keeps the [Outages]. Its modification time says when the server last served.
const OutagesName = givenup.ServedName

const (
	// LookEvery is how often a server that serves must call [Outages.Serves].
	LookEvery = time.Second

	shortest   = 3 * LookEvery // a shorter pause within one process is no outage
	touchEvery = 5 * time.Second
	mostKept   = 32 // the longest ones
	mostHeard  = 256
	clockError = time.Second // of the time of a recovery
)

// Outages are the times in which a member did not serve. They are safe for concurrent use.
type Outages struct {
	path string

	saving  sync.Mutex // held while the file is written
	touched time.Time  // guarded by it

	mu      sync.Mutex
	state   outagesFile
	last    time.Time // when it last served; zero if unknown
	earlier bool      // that was in an earlier process
	changed bool      // the file lacks a part of state
}

// outagesFile is the content of the file.
type outagesFile struct {
	Epoch   int64    `json:"epoch"` // in which it last served
	Outages []outage `json:"outages"`
	givenup.State

	// Joins is the last epoch that this release has accepted. It may have become the current one before the server served in it.
	Joins   int64             `json:"joins,omitzero"`
	Heard   map[int]time.Time `json:"heard,omitempty"`  // when each member last voted with the history of this one
	Revoked time.Time         `json:"revoked,omitzero"` // an operator has revoked the recoveries before then
}

type outage struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// LoadOutages reads a file. If it cannot be read, no outage is known. If the server has an epoch that the file does not know, an earlier
// release has served in between, and it is unknown for how long.
func LoadOutages(path string, epoch int64) *Outages {
	o := &Outages{path: path, earlier: true}
	text, errRead := os.ReadFile(path)
	info, errStat := os.Stat(path)
	if cmp.Or(errRead, errStat) != nil || json.Unmarshal(text, &o.state) != nil {
		o.state = outagesFile{}
	} else if o.state.Epoch <= epoch && epoch <= max(o.state.Epoch, o.state.Joins) {
		o.last = info.ModTime()
	}
	return o
}

// Serves notes that the server serves now.
func (o *Outages) Serves(now time.Time, epoch int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lasts(now) {
		all := append(slices.Clone(o.state.Outages), outage{o.last, now})
		slices.SortStableFunc(all, func(a, b outage) int { return cmp.Compare(b.To.Sub(b.From), a.To.Sub(a.From)) })
		o.state.Outages, o.changed = all[:min(len(all), mostKept)], true
	}
	o.changed = o.changed || o.earlier || epoch != o.state.Epoch
	o.state.Epoch, o.last, o.earlier = epoch, now, false
}

// Joins notes that the server has accepted an epoch. Save it before that becomes the current one.
func (o *Outages) Joins(epoch int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.changed = o.changed || epoch != o.state.Joins
	o.state.Joins = epoch
}

// Heard notes that a member has voted with the history of this one. The file needs that only if it can matter for an outage.
func (o *Outages) Heard(id int, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, known := o.state.Heard[id]; !known && len(o.state.Heard) >= mostHeard {
		return
	}
	o.changed = o.changed || o.lasts(now) || slices.ContainsFunc(o.state.Outages, func(x outage) bool { return x.To.Add(clockError).After(o.state.Heard[id]) })
	heard := map[int]time.Time{} // Save may be reading the former one
	maps.Copy(heard, o.state.Heard)
	heard[id], o.state.Heard = now, heard
}

// HeardAfter reports whether a member has voted with the history of this one after a time.
func (o *Outages) HeardAfter(id int, at time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.Heard[id].After(at.Add(clockError))
}

// lasts reports whether an outage is going on. The caller holds mu.
func (o *Outages) lasts(now time.Time) bool {
	return !o.last.IsZero() && (o.earlier || now.Sub(o.last) > shortest)
}

// Cover reports whether the server is known not to have served at a time before now.
func (o *Outages) Cover(at, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lasts(now) && o.last.Before(at) || slices.ContainsFunc(o.state.Outages, func(x outage) bool { return x.From.Before(at) && at.Before(x.To) })
}

// ServedAfter reports whether the server is known to have served after a time.
func (o *Outages) ServedAfter(at time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last.After(at)
}

// GiveUp notes that a history was given up. The note means nothing for another history, so a rejoin or a restore ends it.
func (o *Outages) GiveUp(history uint64, stop givenup.Stop) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.State, o.changed = givenup.State{GivenUp: history, Stop: stop}, true
}

// TakeRevocation obeys and removes the file [givenup.RevokeName], if there is one.
func (o *Outages) TakeRevocation() error {
	file := filepath.Join(filepath.Dir(o.path), givenup.RevokeName)
	info, err := os.Stat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	o.mu.Lock()
	o.state.State, o.state.Revoked, o.changed = givenup.State{}, info.ModTime(), true
	o.mu.Unlock()
	if err := o.Save(false); err != nil {
		return err
	}
	return os.Remove(file)
}

// Revoked reports whether an operator has revoked a recovery that was made at a time.
func (o *Outages) Revoked(recovered time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return recovered.Before(o.state.Revoked)
}

// GivenUp reports whether a history was given up.
func (o *Outages) GivenUp(history uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return history != 0 && o.state.GivenUp == history
}

// Save brings the file up to date. Unless it is the last call, the time may lag by some seconds.
func (o *Outages) Save(final bool) error {
	o.saving.Lock()
	defer o.saving.Unlock()
	o.mu.Lock()
	state, last, changed := o.state, o.last, o.changed
	o.changed = false
	o.mu.Unlock()
	if changed {
		text, _ := json.Marshal(state) // its types always have a JSON form
		if err := disk.WriteAtomic(disk.OS{}, o.path, append(text, '\n'), 0o644); err != nil {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.changed = true
			return err
		}
	}
	if last.IsZero() || !changed && (last.Equal(o.touched) || !final && last.Sub(o.touched) < touchEvery) {
		return nil
	}
	o.touched = last
	return os.Chtimes(o.path, last, last)
}
