// Package record is what a host stores about the ensembles on it: their ids, the resources of their servers, and the
// revisions of their inventories.
//
//	record.go    the format, and the directory on a host
//	revision.go  an inventory without its secrets, and an outdated one with the current members
//	compare.go   which changes an inventory would undo
//
// Each ensemble has a file of its own, so that runs for different ensembles never write the same file. The directory is
// outside of all paths that an inventory sets. It survives a disk that is not mounted, and a changed baseDir.
package record

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Format is the number of the format that this package writes. New fields do not change it.
const Format = 1

// SystemDir has the records of installations by root.
const SystemDir = "/var/lib/zkctl-host"

// UserDir returns the directory for the records of installations without root.
func UserDir(home string) string { return path.Join(home, ".zkctl", "host") }

// Ensemble is the record of one ensemble on one host.
type Ensemble struct {
	Note      string     `json:"note"`
	Format    int        `json:"format"`
	ID        string     `json:"id"`
	Name      string     `json:"name"`
	Servers   []Server   `json:"servers"`   // those on this host
	Revisions []Revision `json:"revisions"` // the oldest first

	// RetiredPasswords has the [Hash] of each password that another one has replaced, sorted.
	RetiredPasswords []string `json:"retiredPasswords,omitempty"`
}

// Server lists what a server uses on its host.
type Server struct {
	Name      string `json:"name"`
	ID        int    `json:"id"`
	Installed bool   `json:"installed"` // false if an uninstall left only the data
	Started   bool   `json:"started"`   // it has run since it was installed

	Address  string `json:"address"`
	Ports    []int  `json:"ports"`
	ConfDir  string `json:"confDir"`
	DataDirs []Dir  `json:"dataDirs"`
	Binary   string `json:"binary"`
	LogDir   string `json:"logDir,omitempty"` // empty if unknown
	Profile  bool   `json:"profile"`
	// Service names its units, boot script and cron files. It is empty if the server has none of them.
	Service string `json:"service"`
	// Qualified means that Service includes the name of the ensemble, because another ensemble had the default name.
	Qualified bool `json:"qualified,omitempty"`
}

// Dir is a data directory.
type Dir struct {
	Path  string `json:"path"`
	Mount string `json:"mount"` // of its file system; empty if unknown
}

var validID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// IsID reports whether text has the form of an ensemble's id.
func IsID(text string) bool { return validID.MatchString(text) }

// File returns the path of an ensemble's record.
func File(dir, id string) string { return path.Join(dir, id+".json") }

// Read returns the records in a directory of a host, and the paths of those that are damaged.
func Read(ctx context.Context, h transport.Host, dir string) (found []Ensemble, damaged []string, err error) {
	entries, err := hostfile.List(ctx, h, dir)
	if err != nil {
		return nil, nil, err
	}
	for _, entry := range entries {
		id, ok := strings.CutSuffix(entry.Name, ".json")
		if !ok || !IsID(id) {
			continue
		}
		file := File(dir, id)
		text, err := h.ReadFile(ctx, file)
		if errors.Is(err, fs.ErrNotExist) { // that ensemble was just uninstalled
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		var e Ensemble
		switch err := json.Unmarshal(text, &e); {
		case e.Format > Format:
			return nil, nil, &problem.Problem{Op: "read " + file + " on", On: h.Name(),
				Err: fmt.Errorf("it has format %d, and this zkctl reads up to format %d", e.Format, Format), Do: "use a newer zkctl"}
		case err != nil || e.ID != id:
			damaged = append(damaged, file)
		default:
			e.Revisions = lists.Map(e.Revisions, Revision.loaded)
			found = append(found, e)
		}
	}
	return found, damaged, nil
}

// Write writes a record to a directory of a host. Only its owner can read it. A record without servers is removed.
func Write(ctx context.Context, h transport.Host, dir string, e Ensemble) error {
	if len(e.Servers) == 0 {
		if err := hostfile.Remove(ctx, h, File(dir, e.ID)); err != nil {
			return err
		}
		_ = h.Remove(ctx, dir) // it stays if it has other records
		return nil
	}
	e.Note, e.Format = "Written by zkctl: an ensemble on this host. zkctl inventory pull prints its inventory.", Format
	e.Revisions = lists.Map(e.Revisions, Revision.stored)
	text, err := json.MarshalIndent(e, "", "  ")
	if err != nil {
		return err
	}
	write := func() error {
		return h.WriteFile(ctx, File(dir, e.ID), append(text, '\n'), transport.FileMeta{Mode: 0o600})
	}
	if err := write(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := h.MkdirAll(ctx, dir, transport.FileMeta{Mode: 0o700}); err != nil {
		return err
	}
	return write()
}
