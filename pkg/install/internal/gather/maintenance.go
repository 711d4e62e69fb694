package gather

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// MaintenanceOf returns a machine as package maintain sees it. Adopted servers have no id of an ensemble, so a port tells
// ensembles with one name apart.
func (fl *Fleet) MaintenanceOf(m *Machine) maintain.Host {
	v := fl.ServersOn(m)[0]
	return maintain.Host{Host: m.On(), Dir: path.Join(m.RecordDir(), fmt.Sprintf("roll-%s-%d", v.Ensemble, v.Ports.Election))}
}

// Maintenance returns how far a roll with an operator's command or with reboots has come on a machine.
func (fl *Fleet) Maintenance(m *Machine) maintain.State {
	return maintain.Parse(m.Output(maintain.StateCommand(fl.MaintenanceOf(m).Dir)...))
}

// Unfinished returns the state of a machine on which a roll has left its notes, or else the zero value. Without such a roll it costs no
// round trip, because the directory of the records is read anyway.
func (fl *Fleet) Unfinished(m *Machine) (st maintain.State) {
	_ = m.Try(func() { // a directory that cannot be read has no roll of this user
		name := path.Base(fl.MaintenanceOf(m).Dir)
		if m.RecordDir() != "" && slices.ContainsFunc(m.List(m.RecordDir()), func(f transport.FileInfo) bool { return f.Name == name }) {
			st = fl.Maintenance(m)
		}
	})
	return st
}

// ownBoot returns the boot id of this machine, or "" on other systems than Linux.
var ownBoot = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})

// RunsHere reports whether this zkctl runs on a machine, also if it is reached over SSH.
func (fl *Fleet) RunsHere(m *Machine) bool {
	return m.Local || ownBoot() != "" && fl.Maintenance(m).Boot == ownBoot()
}
