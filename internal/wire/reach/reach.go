// Package reach says how far back the files of a server let zkctl znode restore go.
package reach

import (
	"os"
	"time"
)

// Key is the key in the answer to envi. Its value is a result of [Since] in RFC 3339.
const Key = "zkctl.undo.since"

// Since returns the first whole second after the oldest snapshot was complete, or zero if that file is gone.
func Since(oldestSnapshot string) time.Time {
	info, err := os.Stat(oldestSnapshot)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime().Add(time.Second).Truncate(time.Second).UTC()
}
