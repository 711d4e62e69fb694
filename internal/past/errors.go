package past

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
)

// A TooEarlyError means that the files do not reach back to a point, or have a gap after it.
type TooEarlyError struct {
	Asked        Point     `json:"asked"`
	Earliest     time.Time `json:"earliest"` // the first point after it that can be read
	EarliestZxid Zxid      `json:"earliest_zxid"`
	Backup       string    `json:"backup,omitempty"` // the backup with that point; "" for the files of the hosts
	// Replaced are the times at which all data of the host were replaced, oldest first.
	Replaced []Replacement `json:"replaced,omitempty"`

	host    string
	joins   []join   // that other hosts must confirm for the earliest point
	damage  []string // of the files of the host
	gaps    [][]gap  // of each host that was asked for changes
	skipped []string // the notes about hosts that failed otherwise
}

// orBackup is the remedy if the hosts cannot answer. It is worded for znode log too, which reads no backup.
const orBackup = "commands with --at can read a backup with --backup"

// EarliestTime returns Earliest as a person can type it.
func (e *TooEarlyError) EarliestTime() string {
	t := e.Earliest.Local() //nolint:gosmopolitan // for a person
	if e.Asked.isTime() {
		t = t.In(e.Asked.Time.Location())
	}
	return t.Add(time.Second - 1).Truncate(time.Second).Format(time.RFC3339) // rounded up, so that it can be used
}

// Advice says where the missing history went, or how to keep more of it.
func (e *TooEarlyError) Advice() string {
	for _, r := range e.Replaced {
		if !e.Asked.IsZero() && (e.Asked.isTime() && e.Asked.Time.Before(r.When) || !e.Asked.isTime() && e.Asked.Zxid <= r.Last) {
			when := r.When.Local().Format(time.RFC3339) //nolint:gosmopolitan // for a person
			return fmt.Sprintf("the data were replaced at %s (%s), and the former files are in %s on %s", when, r.Why, r.Dir, e.host)
		}
	}
	if last := e.beforeGap(); last != 0 {
		return fmt.Sprintf("the hosts that were read have a gap there, which another host may fill; znode log --until %v shows the changes before it", last)
	}
	return "to keep more history set purge.keepFor"
}

// beforeGap returns the last transaction that a host has before the earliest point, or 0 if the files begin there.
func (e *TooEarlyError) beforeGap() (last Zxid) {
	for _, g := range slices.Concat(e.gaps...) {
		if Zxid(g.Last) < e.EarliestZxid {
			last = max(last, Zxid(g.Last))
		}
	}
	return last
}

func (e *TooEarlyError) Error() string {
	earliest := e.EarliestTime()
	if e.Backup != "" {
		return fmt.Sprintf("the backup %s does not reach back to %v: the earliest possible time is %s (zxid %v); use an older backup",
			e.Backup, e.Asked, earliest, e.EarliestZxid)
	}
	return fmt.Sprintf("the snapshots and logs on the hosts do not reach back to %v: the earliest possible time is %s (zxid %v); %s; %s",
		e.Asked, earliest, e.EarliestZxid, e.Advice(), orBackup)
}

// A TooLateError means that a point is after the last transaction that is known to be committed.
type TooLateError struct {
	Asked      Point `json:"asked"`
	LatestZxid Zxid  `json:"latest_zxid"`
	Serving    bool  `json:"serving"` // the server of the host serves
}

func (e *TooLateError) Error() string {
	switch {
	case e.Serving:
		return fmt.Sprintf("%v is not committed: the last transaction is %v", e.Asked, e.LatestZxid)
	case e.LatestZxid == 0:
		return "no server serves, so it is unknown which transactions in the logs were committed; start the servers; " + orBackup
	}
	return fmt.Sprintf("no server serves, so it is unknown which transactions after %v were committed; start the servers, or name that zxid or an earlier point; %s",
		e.LatestZxid, orBackup)
}

// failures collect why hosts cannot answer a question.
type failures struct {
	early  *TooEarlyError // the earliest
	late   *TooLateError  // the latest
	others []hostError
	gaps   [][]gap
}

// A hostError is the same error of one or more hosts.
type hostError struct {
	hosts string
	err   error
}

func (e hostError) Error() string { return e.hosts + ": " + e.err.Error() }
func (e hostError) Unwrap() error { return e.err }

func (f *failures) add(host string, err error) {
	var early *TooEarlyError
	var late *TooLateError
	same := slices.IndexFunc(f.others, func(o hostError) bool { return o.err.Error() == err.Error() })
	switch {
	case errors.As(err, &early):
		if f.early == nil || early.EarliestZxid < f.early.EarliestZxid {
			f.early, early.host = early, host
		}
		f.gaps = append(f.gaps, early.gaps...)
		f.early.gaps = f.gaps
		for _, damage := range early.damage {
			f.add(host, errors.New(damage))
		}
	case errors.As(err, &late):
		if f.late == nil || late.LatestZxid > f.late.LatestZxid {
			f.late = late
		}
	case same >= 0:
		f.others[same].hosts += ", " + host
	default:
		f.others = append(f.others, hostError{host, err})
	}
}

// notes describes the failures for the case that another host has answered.
func (f *failures) notes() (notes []string) {
	return lists.Map(f.others, func(o hostError) string { return "skipped " + o.Error() })
}

// err returns the error if no host has answered. serving is true if any server serves.
func (f *failures) err(serving bool) error {
	var all []error
	switch {
	case f.late != nil && (f.late.Serving || !serving || f.early == nil && len(f.others) == 0):
		all = append(all, f.late)
	case f.early != nil:
		f.early.skipped = f.notes()
		all = append(all, f.early)
	}
	for _, o := range f.others {
		all = append(all, o)
	}
	return errors.Join(all...)
}
