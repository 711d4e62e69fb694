package preflight

import (
	"errors"
	"slices"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// The keys of the directories in the output of [hostfact.StorageScript].
const dataKey, logKey, backupKey = "dataDir", "dataLogDir", "backup.dir"

const chooseDisk = "choose directories on a disk under paths in the inventory; if the data may be lost, set paths.allowVolatile: true"

// storage refuses to put data where they do not last. Directories that a server has there already only get a warning, so that it can
// be moved away.
func (i *inspector) storage(v inventory.Server) {
	before, arriving := len(i.out), mustLast(i.Inputs, v)
	for _, l := range volatileOf(i.m, v, arriving) {
		i.find(v.Name, Fail, chooseDisk, "%s", l.What)
	}
	others := lists.Filter([]string{dataKey, logKey, backupKey}, func(key string) bool { return !slices.Contains(arriving, key) })
	for _, l := range volatileOf(i.m, v, others) {
		if v.Paths.AllowVolatile {
			i.pass(v.Name, "%s", l.What)
		} else {
			i.find(v.Name, Warn, l.Remedy, "%s", l.What)
		}
	}
	if len(i.out) == before {
		i.pass(v.Name, "the data are neither in memory nor in a temporary directory")
	}
}

// Lasting returns the refusals of the check of the storage, for a plan that gives the chosen servers the directories of the inventory.
func Lasting(in plan.Inputs) error {
	var errs []error
	for _, m := range in.Hosts.Machines {
		for _, v := range m.Servers {
			for _, l := range volatileOf(m, v, mustLast(in, v)) {
				errs = append(errs, &problem.Problem{Op: "store the data of", On: v.Name, Err: errors.New(l.What), Do: chooseDisk})
			}
		}
	}
	return errors.Join(errs...)
}

// mustLast returns the keys of the directories to which an installation would bring the data of a server, unless they may be lost.
func mustLast(in plan.Inputs, v inventory.Server) (keys []string) {
	if v.Paths.AllowVolatile || v.Connection == inventory.ConnectLocal || v.IsApache() || !in.Hosts.Chosen(v) {
		return nil
	}
	h := in.State.Found[v.Name]
	isNew := h.Apache || h.Conf.File == "" && h.Data == safety.None
	if isNew || h.Current.Paths.DataDir != v.Paths.DataDir {
		keys = append(keys, dataKey)
	}
	if isNew || h.Current.Paths.DataLogDir != v.Paths.DataLogDir {
		keys = append(keys, logKey)
	}
	return keys
}

// volatileOf returns which of a server's directories with these keys lose their files.
func volatileOf(m *gather.Machine, v inventory.Server, keys []string) []hostfact.Loss {
	if len(keys) == 0 {
		return nil
	}
	paths, backups := v.Paths, ""
	if v.IsApache() {
		paths = driver.AsApache(v).Paths
	}
	if v.Backup.IsEnabled() {
		backups = v.Backup.Dir
	}
	script := transport.Script("find the file systems of the data", hostfact.StorageScript, paths.DataDir, paths.DataLogDir, backups)
	return hostfact.Volatile(m.Output(script...), v.IsApache(), keys...)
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
