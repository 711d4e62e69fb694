package safety

import (
	"github.com/zkctl/zkctl/internal/humanize"
)

const rescueAdvice = "zkctl restart --rescue writes the data to disk again, and zkctl backup copies them"

// onlyInMemory reports whether a server has transactions that are lost when its process ends. Servers of earlier releases
// and those of Apache ZooKeeper go on serving without their files.
func (s Server) onlyInMemory() bool {
	const first = 1 << 32 // zxid of an ensemble without any transaction; a standalone server reports 0
	return (s.InMemory || s.votes() && s.Runs && s.Serves && s.Data == None) && s.Zxid != 0 && s.Zxid != first
}

// stop refuses to stop a server that has its data only in memory, unless a majority of the voters keeps them on disk. It also
// refuses to start such a server again with what is left of its files.
func (e ensemble) stop() Answer {
	bare := e.filter(func(s Server) bool { return e.chosen(s) && s.onlyInMemory() })
	others := e.filter(func(s Server) bool {
		return s.votes() && s.Data == Held && !s.InMemory && (s.Serves || s.Runs) && !e.chosen(s)
	})
	if e.quorum(others) {
		bare = e.filter(func(s Server) bool {
			return e.chosen(s) && s.InMemory && s.Data != None && (e.step.Kind == Restart || e.step.Kind == Move)
		})
	}
	if len(bare) == 0 {
		return Answer{}
	}
	unneeded := ""
	if e.step.Kind == Uninstall {
		unneeded = "; if nobody needs the data, add --delete-data"
	}
	if gone := e.filter(func(s Server) bool { return e.chosen(s) && s.InMemory }); len(gone) > 0 {
		return refuse(rescueAdvice+unneeded, "the files of %s are gone: the data is only in memory", names(gone))
	}
	return refuse("check first whether a file system is not mounted or a directory was renamed; if zkctl status shows files-gone, "+rescueAdvice+
		"; for other servers see docs/disasters.md, Deleted files"+unneeded,
		"%s %s clients, but %s empty: the data is only in memory", names(bare), humanize.Plural(len(bare), "serves", "serve"), humanize.Plural(len(bare), "its data directory is", "their data directories are"))
}
