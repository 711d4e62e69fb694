// Package datacopy is the part of a migration that works with a host's files. It copies the data of a server between
// the directories of Apache ZooKeeper and those of zkctl, and computes checksums of trees. Package migrate sends the
// requests.
//
// A copy is one snapshot and the transactions after it. Each is read and checked, so a copy has no torn end, no file of
// zkctl's own, and nothing that its reader does not understand.
//
// The server that [Request].Switch chooses can start at any time, whatever is killed. The directories of the other one have
// the file [storage.FenceName], except between Complete and Fence. All work is done inside version-2, which may be a link or a mount point:
//
//	zkctl.incoming/     the copy, until it is complete
//	zkctl.ready         the copy is in place; the file describes the source at that time
//	zkctl.aside/        the files that the server had when it was fenced
//	zkctl.aside-TIME-N/ older ones
package datacopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Command is the subcommand of zkctl server that calls [Serve].
const Command = "migrate-data"

// An Action is what a request asks for.
type Action string

// The actions. The first five change or check a copy, and package migrate describes them.
const (
	Check    Action = "check"
	Prepare  Action = "prepare"
	Complete Action = "complete"
	Fence    Action = "fence"
	Unfence  Action = "unfence"
	Newest   Action = "newest" // name the newest complete snapshot
	Sum      Action = "sum"    // compute the checksums of the tree at a zxid
)

// A Side is the place of one server's data.
type Side struct {
	DataDir string `json:"dataDir"`
	LogDir  string `json:"logDir"`
	User    string `json:"user,omitempty"` // "" keeps the owner of the process
	Group   string `json:"group,omitempty"`
	Version string `json:"version,omitempty"` // of Apache ZooKeeper; "" for zkctl
}

func (s Side) snapshots() string { return filepath.Join(s.DataDir, storage.VersionDir) }
func (s Side) logs() string      { return filepath.Join(s.LogDir, storage.VersionDir) }

// versions returns the version-2 directories, first that of the logs.
func (s Side) versions() []string { return slices.Compact([]string{s.logs(), s.snapshots()}) }

// A Request is the input of the command.
type Request struct {
	Action Action       `json:"action"`
	From   Side         `json:"from"`
	To     Side         `json:"to,omitzero"`
	ID     int          `json:"id,omitempty"` // for myid
	Tree   tree.Options `json:"tree,omitzero"`
	// Switch is zkctl's zoo.cfg. It exists if and only if zkctl's server is the one of the host.
	Switch string `json:"switch,omitempty"`

	// Sum starts with the snapshot Base and ends at Zxid. It lists the znodes in the buckets List.
	Base string `json:"base,omitempty"`
	Zxid int64  `json:"zxid,omitempty"`
	List []int  `json:"list,omitempty"`
}

// An Answer is the output of the command.
type Answer struct {
	Error   string `json:"error,omitempty"`
	Do      string `json:"do,omitempty"`
	Damaged bool   `json:"damaged,omitempty"` // the error is in the files
	Behind  bool   `json:"behind,omitempty"`  // the logs end before the zxid of Sum

	Base string `json:"base,omitempty"` // of Newest; "" if there is no snapshot
	Sums Sums   `json:"sums,omitzero"`
}

// Write sends the answer to package migrate. Both sides are the same version of zkctl, so the format may change.
func (a Answer) Write(w io.Writer) error { return json.NewEncoder(w).Encode(a) }

// Serve carries out a request.
func Serve(ctx context.Context, r Request) Answer {
	var a Answer
	var err error
	switch r.Action {
	case Newest:
		a.Base, err = newest(r.From)
	case Sum:
		a.Sums, err = sum(ctx, r)
	case Check:
		err = check(ctx, r)
	default:
		err = copier{Request: r}.run(ctx)
	}
	if err == nil {
		return a
	}
	a = Answer{Error: err.Error(), Do: problem.Remedy(err), Damaged: errors.Is(err, storage.ErrCorrupt), Behind: errors.Is(err, errBehind)}
	switch {
	case a.Do != "":
	case a.Damaged:
		a.Do = "zkctl txnlog verify " + r.From.DataDir + " " + r.From.LogDir + " on that host shows more"
	case isFull(err):
		a.Do = "free some space there, and run the command again"
	}
	return a
}

// isFull reports whether a disk or a quota is full.
func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// A refusal is an error that another attempt does not change.
type refusal struct{ what, do string }

func (r refusal) Error() string  { return r.what }
func (r refusal) Remedy() string { return r.do }

func refuse(do, what string, args ...any) error { return refusal{fmt.Sprintf(what, args...), do} }
