package doctor

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/condition"
)

// filesGone reports whether a server has its data only in memory.
func filesGone(s Server) bool { return s.reports(condition.FilesGone) }

// unmounted reports whether the files of a server are gone because another file system is at their place.
func unmounted(s Server) bool {
	return slices.ContainsFunc(s.Status.Conditions, func(c condition.Condition) bool { return c.Cause == condition.OtherDisk })
}

// rescue returns the commands for a server whose files are gone. Only the operator knows whether an unmounted disk is lost,
// so they write nothing then.
func (f Facts) rescue(s Server) []string {
	switch {
	case !unmounted(s) && f.managed(s):
		only := ""
		if slices.ContainsFunc(f.Servers, unmounted) {
			only = " --only " + s.Name
		}
		return []string{"zkctl restart " + f.Inventory + " --rescue" + only}
	case s.Host == nil || s.Host.Err != nil:
		return commands(f.doctor(s))
	case unmounted(s):
		return []string{s.on("df -h"), s.on("cat /etc/fstab")}
	}
	return []string{s.on("%s server stop --rescue --config %s", s.zkctl(), s.Host.Config.File), f.start(s)}
}

// adviseRescue replaces the advice for an ensemble without a quorum, if servers have their data only in memory.
func (f Facts) adviseRescue(found *Finding) {
	gone := f.names(filesGone)
	if len(gone) == 0 {
		return
	}
	found.Advice = "the files of " + strings.Join(gone, ", ") + " are gone, and the data are only in memory. Do not stop or reboot these servers"
	found.Commands = f.rescue(f.Servers[slices.IndexFunc(f.Servers, filesGone)])
}
