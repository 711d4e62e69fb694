package preflight

import (
	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// storage warns of directories whose files do not last.
func (i *inspector) storage(v inventory.Server) {
	paths, backups := v.Paths, ""
	if v.IsApache() {
		paths = driver.AsApache(v).Paths
	}
	if v.Backup.IsEnabled() {
		backups = v.Backup.Dir
	}
	script := transport.Script("find the file systems of the data", hostfact.StorageScript, paths.DataDir, paths.DataLogDir, backups)
	losses := hostfact.Volatile(i.m.Output(script...), v.IsApache())
	for _, l := range losses {
		i.find(v.Name, Warn, l.Remedy, "%s", l.What)
	}
	if len(losses) == 0 {
		i.pass(v.Name, "the data are neither in memory nor in a temporary directory")
	}
}

// logout checks that a server without a unit outlasts the login that starts it. For one that runs, it only warns: the rules
// refuse a plan that restarts it.
func (i *inspector) logout(v inventory.Server) {
	if i.m.Systemd(v) {
		return
	}
	why, remedy := i.m.Logout().Fault()
	switch {
	case why == "":
	case i.State.Found[v.Name].Runs:
		i.find(v.Name, Warn, remedy, "zkctl cannot restart the server: %s", why)
	default:
		i.find(v.Name, Fail, remedy, "%s", why)
	}
}
