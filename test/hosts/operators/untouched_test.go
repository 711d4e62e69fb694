package operators

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/test/apachebed"
)

// read returns a file of a host, or "" if the host is off or lacks the file.
func (h *host) read(path string) string {
	root, err := h.Root()
	if err != nil {
		return ""
	}
	text, _ := os.ReadFile(root + path)
	return string(text)
}

// server returns the process id of an ensemble's server on a host, or "".
func (h *host) server(c *cluster) string {
	pids := h.servers(c)
	return cmp.Or(pids[own], pids[apache])
}

// servers returns the process ids of an ensemble's servers on a host, by their engines.
func (h *host) servers(c *cluster) map[string]string {
	pids := make(map[string]string)
	for _, p := range apachebed.Running(h.Host) {
		if p.Engine == own && strings.Contains(strings.Join(p.Args, " "), " --config "+c.confDir()+"/") || p.Engine == apache && c.apache != "" {
			pids[p.Engine] = cmp.Or(pids[p.Engine], p.PID)
		}
	}
	return pids
}

func glob(pattern string) []string {
	paths, _ := filepath.Glob(pattern) // the patterns are well-formed
	return paths
}

// belongings are the processes and files of an ensemble, each with a description of its state.
type belongings map[string]string

// belongingsOf returns everything of an ensemble that a command for the other one must leave alone. It omits what running
// servers change by themselves; checkWrites covers their data.
func (w *world) belongingsOf(c *cluster) belongings {
	all := make(belongings)
	for _, b := range c.backups {
		all.add("", w.dir, "/"+b.file)
	}
	for _, h := range w.hosts {
		root, err := h.Root()
		if err != nil || !w.isFor(c, h) {
			continue
		}
		on := h.Name + ":"
		if pid := h.server(c); pid != "" {
			all[on+"server"] = "process " + pid
		}
		paths := []string{c.confDir(), c.dataDir() + "/myid", c.dataDir() + "/.zkctl", c.txnDir() + "/.zkctl", c.logDir() + "/changes.log"}
		if w.twins {
			paths = append(paths, "/var/lib/zkctl-host")
		}
		for _, path := range paths {
			all.add(on, root, path)
		}
		for _, dir := range []string{c.dataDir(), c.txnDir()} {
			if _, err := os.Stat(root + dir + "/version-2"); err == nil {
				all[on+dir+"/version-2"] = "there"
			}
			if all[on+"server"] == "" {
				all.add(on+"(stopped) ", root, dir)
			}
		}
		for _, unit := range slices.Concat(glob(root+"/etc/init.d/zkctl*"), glob(root+"/etc/cron.d/zkctl*")) {
			if text, _ := os.ReadFile(unit); strings.Contains(string(text), c.confDir()+"/") {
				all.add(on, root, strings.TrimPrefix(unit, root))
				for _, link := range glob(root + "/etc/rc2.d/S??" + filepath.Base(unit)) {
					all[on+strings.TrimPrefix(link, root)] = "there"
				}
			}
		}
		if all[on+c.confDir()+"/zoo.cfg"] != "" {
			all.addShared(on, root, c, w.twins || c.binary != w.other(c).binary)
		}
	}
	return all
}

// addShared adds the files that two ensembles on a host may share. These may change, but must stay.
func (all belongings) addShared(on, root string, c *cluster, ownBinary bool) {
	if info, err := os.Stat(root + c.binary); err == nil {
		if all[on+c.binary] = "there"; ownBinary {
			all[on+c.binary] = fmt.Sprint(info.Size(), " bytes")
		}
	}
	if len(glob(root+"/etc/profile.d/zkctl*")) > 0 {
		all[on+"/etc/profile.d/zkctl*"] = "there"
	}
}

// add adds a file, or the files below a directory.
func (all belongings) add(on, root, path string) {
	_ = filepath.WalkDir(root+path, func(file string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		if text, err := os.ReadFile(file); err == nil {
			all[on+strings.TrimPrefix(file, root)] = fmt.Sprintf("%d bytes with CRC %08x", len(text), crc32.ChecksumIEEE(text))
		}
		return nil
	})
}

// checkUntouched compares the belongings of an ensemble with those before a command for the other one. The hosts in serving
// served at that time.
func (w *world) checkUntouched(c *cluster, before belongings, serving []*host) {
	after := w.belongingsOf(c)
	// A server that did not serve may end by itself, for example because it is kept out.
	for _, h := range w.hosts {
		if on := h.Name + ":"; before[on+"server"] != "" && after[on+"server"] == "" {
			maps.DeleteFunc(after, func(what, _ string) bool { return strings.HasPrefix(what, on+"(stopped)") })
			if !slices.Contains(serving, h) {
				delete(before, on+"server")
			}
		}
	}
	if changes := before.changes(after); len(changes) > 0 {
		w.fail("touched the other ensemble: a command for %s has changed %s:\n      %s", w.other(c).label, c.label, strings.Join(changes[:min(len(changes), 8)], "\n      "))
	}
	w.reach.checked("files and processes of the other ensemble that were untouched", len(after))
}

// changes describes what differs in a later state.
func (all belongings) changes(later belongings) (changes []string) {
	for what, was := range all {
		if is, ok := later[what]; !ok {
			changes = append(changes, what+" is gone")
		} else if is != was {
			changes = append(changes, fmt.Sprintf("%s was %s and is %s", what, was, is))
		}
	}
	for what := range later {
		if _, ok := all[what]; !ok {
			changes = append(changes, what+" is new")
		}
	}
	slices.Sort(changes)
	return changes
}
