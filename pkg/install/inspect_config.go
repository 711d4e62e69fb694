package install

import (
	"bytes"
	"errors"

	"github.com/zkctl/zkctl/pkg/server/config"
)

// configuration checks each server's zoo.cfg with the server's own parser.
func (i *inspector) configuration() {
	for _, v := range i.m.servers {
		_, warnings, err := config.Parse(v.ConfigFile(), bytes.NewReader(i.zooCfg(v, 0)))
		var faults config.Faults
		if !errors.As(err, &faults) {
			i.fail(err)
		}
		for _, f := range faults {
			i.find(v.Name, Fail, "under config of the inventory: "+f.Do, "%s: %s", f.Key, f.Problem)
		}
		warned := false
		for _, w := range warnings {
			if w.Key == "server" { // the inventory's warnings cover the number of servers
				continue
			}
			warned = true
			i.find(v.Name, Warn, w.Do, "%s: %s", w.Key, w.Problem)
		}
		if len(faults) == 0 && !warned {
			i.pass(v.Name, "the server accepts its zoo.cfg")
		}
	}
}
