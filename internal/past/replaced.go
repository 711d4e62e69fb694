package past

import (
	"cmp"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// A Replacement ended a history on a host: a backup was restored, or a leader with another history sent a snapshot.
type Replacement struct {
	When time.Time `json:"when"`
	Why  string    `json:"why"`
	Dir  string    `json:"dir"`  // with the former files
	Last Zxid      `json:"last"` // of the former history
}

// replacements lists those whose files are still beside the data directories, oldest first.
func replacements(fsys disk.FS, dirs []string) (list []Replacement) {
	all, _ := inspect.ListReplaced(fsys, dirs...) // they only explain another error
	for _, r := range all {
		if r.After == 0 && r.Last != 0 { // not a truncation, and not the first start
			list = append(list, Replacement{r.When, cmp.Or(r.Why, "the reason is unknown"), strings.Join(r.Dirs, " and "), r.Last})
		}
	}
	return list
}
