package install

import (
	"context"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// keepFiles reads all that a turn may change of a server, under its present and its new name.
func (m *machine) keepFiles(ctx context.Context, v inventory.Server) (*driver.Kept, error) {
	names := []inventory.Server{v}
	if was, ok := m.renamed[v.Name]; ok {
		was.Paths = m.installed(v).Paths
		names = append(names, was)
	}
	var paths []string
	for _, o := range names {
		paths = slices.Concat(paths, m.driver(o, m.systemd(o)).Files(), purgeFiles(o), backupFiles(o), []string{recordFile(o)})
		for _, dir := range datadir.Of(o) {
			paths = append(paths, datadir.MarkFile(dir))
		}
	}
	for _, was := range m.inFormerConfDirs(v) {
		paths = append(paths, was.ConfigFile(), recordFile(was), backupJobFile(was), backupCopyFile(was))
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)
	m.host.Refresh(ctx, append(slices.Clone(paths), authDir(v))...)
	defer m.host.Forget()
	metas := append(datadir.Of(v), v.Paths.ConfDir, v.Paths.LogDir, path.Join(v.Paths.DataDir, "myid"), v.ManagedTLSDir(), storeOf(v))
	var logins []string
	if err := m.look(ctx, func(m *machine) { logins = m.authFiles(v) }); err != nil {
		return nil, err
	}
	if len(logins) > 0 { // their content never changes
		metas = append(append(metas, authDir(v)), logins...)
	}
	var jobs [][]string
	for _, o := range append(names, m.installed(v)) {
		jobs = append(jobs, driver.BootWords(o), purgeWords(o), backupWords(o))
	}
	return m.on().Keep(ctx, paths, metas, jobs)
}

// purgeFiles returns the files that may start the purge of a server.
func purgeFiles(v inventory.Server) []string { return scheduleFiles(purgeName(v)) }

// scheduleFiles returns the files that may start a scheduled job.
func scheduleFiles(name string) []string {
	return []string{driver.UnitFile(name + ".service"), driver.UnitFile(name + ".timer"), driver.CronFile(name)}
}

// keepMemberFile calls write, which may write a zoo.cfg that was planned or kept a while ago. A server with reconfigEnabled
// may have got a newer member list since, so zoo.cfg must still name the file of that list afterwards.
func (m *machine) keepMemberFile(ctx context.Context, v inventory.Server, write func() error) error {
	if !reconfigures(v) {
		return write()
	}
	var newest dynamicFile
	_ = m.look(ctx, func(m *machine) { newest, _ = m.membership(v) }) // a list that cannot be read is not kept
	if err := write(); err != nil || newest.path == "" {
		return err
	}
	return m.on().Rewrite(ctx, v.ConfigFile(), func(text []byte) []byte {
		if name, _ := config.DynamicFile(text); name == "" || name == newest.path {
			return nil
		}
		return config.NameDynamicFile(text, newest.path, newest.clients)
	})
}
