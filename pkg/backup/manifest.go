package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Format is the number of the format that this package writes.
const Format = 1

const (
	manifestName  = "manifest.json"
	manifestLimit = 1 << 20 // in bytes
	nameTime      = "20060102T150405Z"
)

// ErrDamaged is wrapped if a file is not a complete backup.
var ErrDamaged = errors.New("it is not a complete backup")

// A Manifest describes a backup.
type Manifest struct {
	Format   int    `json:"format"`
	Ensemble string `json:"ensemble"`
	// EnsembleID tells ensembles with the same name apart. It is empty in backups of earlier releases.
	EnsembleID string       `json:"ensembleId,omitempty"`
	Time       time.Time    `json:"time"` // all writes acknowledged before it are in the backup; UTC
	Zxid       inspect.Zxid `json:"zxid"` // of the last transaction
	Epoch      int64        `json:"epoch"`
	Server     string       `json:"server"` // from which the data was read
	Version    string       `json:"zkctl"`
	Znodes     int          `json:"znodes"`
	Files      []File       `json:"files"`
	// ScheduledOn is the id of the server whose schedule made the backup, or 0 if somebody ran zkctl backup.
	ScheduledOn int `json:"scheduledOn,omitempty"`
}

// A File is a member of a backup.
type File struct {
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"` // hex, lower case
}

// FileName returns the name of the backup.
func (m Manifest) FileName() string {
	return fmt.Sprintf("%s-%s-%x.tar.gz", m.Ensemble, m.Time.UTC().Format(nameTime), uint64(m.Zxid))
}

// Bytes returns the size of the data without compression.
func (m Manifest) Bytes() (n int64) {
	for _, f := range m.Files {
		n += f.Bytes
	}
	return n
}

// backupName matches the names that FileName returns.
var backupName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*-\d{8}T\d{6}Z-[0-9a-f]+\.tar\.gz$`)

func parseManifest(text []byte) (m Manifest, err error) {
	if err := json.Unmarshal(text, &m); err != nil {
		return Manifest{}, fmt.Errorf("%w: %s: %w", ErrDamaged, manifestName, err)
	}
	if m.Format > Format {
		return Manifest{}, fmt.Errorf("it has format %d, and this zkctl reads up to format %d: use a newer zkctl", m.Format, Format)
	}
	if m.Format < 1 || len(m.Files) != 1 || m.Files[0].Bytes < 0 {
		return Manifest{}, fmt.Errorf("%w: %s does not describe one snapshot", ErrDamaged, manifestName)
	}
	if kind, zxid := storage.ParseName(m.Files[0].Name); kind != storage.KindSnapshot || zxid != int64(m.Zxid) {
		return Manifest{}, fmt.Errorf("%w: %s names %q instead of the snapshot of %v", ErrDamaged, manifestName, m.Files[0].Name, m.Zxid)
	}
	return m, nil
}
