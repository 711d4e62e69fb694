package install

import (
	"bytes"
	"context"
	"errors"

	"github.com/zkctl/zkctl/pkg/server/config"
)

// configuration checks each server's zoo.cfg with the server's own parser.
func (i *inspector) configuration(context.Context) error {
	for _, v := range i.m.servers {
		text, err := i.state.zooCfg(v)
		if err != nil {
			return err
		}
		_, warnings, err := config.Parse(v.ConfigFile(), bytes.NewReader(text))
		var faults config.Faults
		if err != nil && !errors.As(err, &faults) {
			return err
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
	return nil
}
