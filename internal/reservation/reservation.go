// Package reservation keeps the list of servers that somebody is about to stop. Rolls and zkctl status --may-stop share it.
package reservation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// Path is the znode with the reservations. Its version lets only one of two tools that ask at once get a yes.
const Path = zpath.Reserved

const format = 1

// ErrOvertaken means that the reservations have changed since they were read.
var ErrOvertaken = errors.New("another reservation came first")

// ErrNewer means that the znode has reservations in the format of a later release.
var ErrNewer = errors.New("this zkctl cannot read it; use a newer one")

// A Reservation says that a server may be down until some time.
type Reservation struct {
	Server string    `json:"server"`
	ID     int       `json:"id,omitempty"` // absent if it is unknown
	Until  time.Time `json:"until"`
	Roll   bool      `json:"roll,omitempty"` // a command of zkctl has made it for itself, and renews it while it runs
}

// Describe names the servers of the reservations, and their ends.
func Describe(all []Reservation) string {
	return humanize.List(lists.Map(all, func(r Reservation) string {
		text := r.Server + " until " + r.Until.UTC().Format(time.DateTime) + " UTC"
		if r.Roll {
			text += " by a roll of zkctl"
		}
		return text
	}))
}

// A Ledger has the reservations that have not expired, as they were read.
type Ledger struct {
	Format   int           `json:"format"`
	Reserved []Reservation `json:"reserved"`

	client  *client.Client
	version int32 // -1 without the znode
}

// Read returns the ledger with all reservations that were made before the call.
func Read(ctx context.Context, c *client.Client) (*Ledger, error) {
	l := &Ledger{client: c, version: -1}
	if err := c.Sync(ctx, "/"); err != nil {
		return nil, err
	}
	data, stat, err := c.Get(ctx, Path)
	if errors.Is(err, client.ErrNoNode) {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(data, l); l.Format > format {
		return nil, fmt.Errorf("%s has format %d: %w", Path, l.Format, ErrNewer)
	} else if err != nil {
		return nil, fmt.Errorf("%s has no reservations of zkctl; delete it with zkctl znode delete", Path)
	}
	l.version, l.Reserved = stat.Version, lists.Filter(l.Reserved, func(r Reservation) bool { return r.Until.After(time.Now()) })
	return l, nil
}

// Exists reports whether the znode existed.
func (l *Ledger) Exists() bool { return l.version >= 0 }

// Write replaces the reservations, unless somebody else has changed them since they were read.
func (l *Ledger) Write(ctx context.Context, reserved []Reservation) error {
	data, err := json.Marshal(Ledger{Format: format, Reserved: reserved})
	switch {
	case err != nil:
	case l.Exists():
		_, err = l.client.Set(ctx, Path, data, l.version)
	case len(reserved) > 0:
		_, err = l.client.Create(ctx, Path, data, client.Inherit(client.PermRead|client.PermWrite))
	}
	return overtaken(err)
}

// Delete removes the znode, unless somebody else has changed it since it was read.
func (l *Ledger) Delete(ctx context.Context) error {
	if !l.Exists() {
		return nil
	}
	return overtaken(l.client.Delete(ctx, Path, l.version))
}

func overtaken(err error) error {
	if errors.Is(err, client.ErrBadVersion) || errors.Is(err, client.ErrNodeExists) || errors.Is(err, client.ErrNoNode) {
		return ErrOvertaken
	}
	return err
}
