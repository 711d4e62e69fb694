package past

import (
	"fmt"
	"time"
)

// A TooEarlyError means that the files do not reach back to a point, or have a gap after it.
type TooEarlyError struct {
	Asked        Point     `json:"asked"`
	Earliest     time.Time `json:"earliest"` // the first point after it that can be read
	EarliestZxid Zxid      `json:"earliest_zxid"`
	Backup       string    `json:"backup,omitempty"` // the backup with that point; "" for the files of the hosts
}

func (e *TooEarlyError) Error() string {
	t := e.Earliest.Local() //nolint:gosmopolitan // for a person
	if e.Asked.isTime() {
		t = t.In(e.Asked.Time.Location())
	}
	earliest := t.Add(time.Second - 1).Truncate(time.Second).Format(time.RFC3339) // rounded up, so that it can be used
	if e.Backup != "" {
		return fmt.Sprintf("the backup %s does not reach back to %v: the earliest possible time is %s (zxid %v); use an older backup",
			e.Backup, e.Asked, earliest, e.EarliestZxid)
	}
	return fmt.Sprintf("the snapshots and logs on the hosts do not reach back to %v: the earliest possible time is %s (zxid %v); "+
		"for an earlier state use --backup, and to keep more history set purge.keepFor", e.Asked, earliest, e.EarliestZxid)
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
		return "no server serves, so it is unknown which transactions in the logs were committed; start the servers, or use --backup"
	}
	return fmt.Sprintf("no server serves, so it is unknown which transactions after %v were committed; start the servers, name that zxid or an earlier point, or use --backup",
		e.LatestZxid)
}
