package compare

import (
	"cmp"
	"net/netip"
	"path"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/pkg/server/config"
)

// configs returns the zoo.cfg of the old server. It returns several if it is not clear which one was in use.
func (c comparison) configs() []Config {
	all := c.filter(c.sharesDirs)
	if len(all) == 0 {
		all = c.filter(c.sharesPorts)
	}
	if len(all) == 0 {
		return nil
	}
	best := slices.MaxFunc(all, func(a, b Config) int { return cmp.Compare(a.Use, b.Use) }).Use
	return slices.DeleteFunc(all, func(old Config) bool { return old.Use != best })
}

func (c comparison) filter(related func(Config) bool) []Config {
	return slices.DeleteFunc(slices.Clone(c.Configs), func(old Config) bool {
		return old.Get("dataDir") == "" || !related(old) || c.outdated(old)
	})
}

// sharesDirs reports whether the new server would use a directory of the old one, or replace its zoo.cfg and move its
// data.
func (c comparison) sharesDirs(old Config) bool {
	data, logs := old.Dirs()
	return slices.ContainsFunc([]Dir{c.dir(data), c.dir(logs)}, func(was Dir) bool {
		return was.is(c.dir(c.Server.Paths.DataDir)) || was.is(c.dir(c.Server.Paths.DataLogDir)) || old.Use == InPlace && was.hasFiles()
	})
}

// sharesPorts reports whether the new server would take the place of one that has its data somewhere else.
func (c comparison) sharesPorts(old Config) bool {
	data, logs := old.Dirs()
	was := c.dir(data)
	if !was.hasFiles() && !c.dir(logs).hasFiles() || was.Taken || slices.ContainsFunc(c.Ignored, func(p string) bool { return c.dir(path.Clean(p)).is(was) }) {
		return false
	}
	if self, ok := ownLine(old.Members(), was); ok {
		return c.sameHost(self, c.Server, true) && self.Addresses[0].QuorumPort == c.Server.Ports.Quorum
	}
	return old.Get("clientPort") == strconv.Itoa(c.Server.Ports.Client) && !c.listensElsewhere(old)
}

// listensElsewhere reports whether a server's client port is on another IP address of the host. The usual loopback
// address does not count: a server that only local clients use has it.
func (c comparison) listensElsewhere(old Config) bool {
	host := old.Get("clientPortAddress")
	if _, err := netip.ParseAddr(host); err != nil || host == "127.0.0.1" || host == "::1" {
		return false
	}
	return !c.sameHost(config.Server{Addresses: []config.Address{{Host: host}}}, c.Server, true)
}

// outdated reports whether the data contradicts a zoo.cfg. The unused file of a package often names the usual data
// directory.
func (c comparison) outdated(old Config) bool {
	if old.Use == Running {
		return false
	}
	data, logs := old.Dirs()
	was, wantedLogs := c.dir(data), c.dir(c.Server.Paths.DataLogDir)
	joinedSince := len(old.Members()) == 0 && old.Get("dynamicConfigFile") == "" && was.Elected.After(old.Modified)
	logsElsewhere := data == logs && was.is(c.dir(c.Server.Paths.DataDir)) && !was.Logs && wantedLogs.Logs
	return joinedSince || logsElsewhere
}
