package migration

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
)

// Check refuses an old server that something else controls, or that is not the one that the inventory describes. It also returns
// what the operator should know.
func Check(v inventory.Server, old oldinstall.Installation) (notes []string, err error) {
	var errs []error
	if m := old.Manager; m.Blocks {
		errs = append(errs, refuse(v.Name, m.Advice, "%s controls the server, and would start it again", m.Name))
	} else if m.Name != "" {
		notes = append(notes, fmt.Sprintf("%s has traces of %s: %s", v.Name, m.Name, m.Advice))
	}
	id := ""
	if old.ID != 0 {
		id = strconv.Itoa(old.ID)
	}
	for _, f := range []struct{ key, wanted, found string }{
		{"apache.dataDir", v.Apache.DataDir, old.DataDir}, {"apache.dataLogDir", v.Apache.DataLogDir, old.DataLogDir},
		{"apache.user", v.Apache.User, old.User}, {"apache.version", v.Apache.Version, old.Version}, {"id", strconv.Itoa(v.ID), id},
	} {
		if f.found != "" && f.found != f.wanted {
			errs = append(errs, refuse(v.Name, "correct the inventory, or let zkctl adopt write it again", "the inventory has %s %s, but the server has %s", f.key, f.wanted, f.found))
		}
	}
	if old.ConfigChanged {
		notes = append(notes, fmt.Sprintf("%s on %s was changed after the server had started; the comparison uses the file", old.ConfigFile, v.Name))
	}
	return notes, errors.Join(errs...)
}
