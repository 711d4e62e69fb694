package transport

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
)

// usersMaster returns the user's master for a call, or nil.
//
// A master does not tell how it has connected, and ssh finds it by the name of its socket alone. That name lacks the bastions and
// the known hosts, so private addresses of two sites get the same one. The master is therefore taken to be what the ssh config
// describes, and serves only a call that adds nothing else to that config.
func (ms *masters) usersMaster(ctx context.Context, call sshCall) *master {
	socket := call.settings.Get("controlpath")
	if _, err := os.Stat(socket); err != nil {
		return nil
	}
	typed := Target{Address: call.Address, User: call.User, Port: call.Port}
	if call.fromConfig {
		typed = call.Target
	}
	usual, err := ms.configured(ctx, typed)
	if err != nil || !call.fromConfig && !ms.ownsSocket(ctx, usual) || !ms.agrees(ctx, call, usual) {
		ms.opts.Logger.DebugContext(ctx, "the user's control master is not used, because its ssh config has other settings", "host", call.Name, "socket", socket)
		return nil
	}
	return call.master(socket)
}

// ownsSocket reports whether the port and the user of a call are those of the ssh config, or else part of the name of its socket.
func (ms *masters) ownsSocket(ctx context.Context, call sshCall) bool {
	without := map[string]Target{"port": {Address: call.Address, User: call.User}, "user": {Address: call.Address, Port: call.Port}}
	for key, t := range without {
		other, err := ms.configured(ctx, t)
		if err != nil || !call.same(other, key) && call.same(other, "controlpath") {
			return false
		}
	}
	return true
}

// agrees reports whether the login of usual is also one for call: to the same account, with the same keys, through the same bastions.
func (ms *masters) agrees(ctx context.Context, call, usual sshCall) bool {
	if !call.same(usual, "hostname", "port", "user", "hostkeyalias", "stricthostkeychecking") ||
		!slices.Equal(ms.knownHosts(call), ms.knownHosts(usual)) {
		return false
	}
	offered := ms.expand(usual.settings["identityfile"])
	if slices.ContainsFunc(ms.expand(call.IdentityFiles), func(file string) bool { return !slices.Contains(offered, file) }) {
		return false
	}
	if call.Bastions == nil && usual.Bastions == nil {
		return call.same(usual, "proxyjump", "proxycommand")
	}
	last, jumps := call.lastJump()
	usualLast, usualJumps := usual.lastJump()
	if !jumps || !usualJumps {
		return call.isDirect() && usual.isDirect()
	}
	jump, err := ms.resolve(ctx, last)
	usualJump, usualErr := ms.configured(ctx, usualLast)
	return err == nil && usualErr == nil && ms.agrees(ctx, jump, usualJump)
}

// knownHosts returns the files with the host keys that a call trusts. It leaves out the defaults of ssh that do not exist.
func (ms *masters) knownHosts(call sshCall) []string {
	paths := ms.expand(strings.Fields(call.settings.Get("userknownhostsfile") + " " + call.settings.Get("globalknownhostsfile")))
	return slices.DeleteFunc(paths, func(path string) bool {
		_, err := os.Stat(path)
		isDefault := slices.Contains([]string{"known_hosts2", "ssh_known_hosts", "ssh_known_hosts2"}, filepath.Base(path))
		return path == os.DevNull || isDefault && errors.Is(err, fs.ErrNotExist)
	})
}

func (ms *masters) expand(paths []string) []string {
	return lists.Map(paths, func(path string) string { return expandHome(path, ms.opts.Home) })
}

// same reports whether two calls have the same values for some settings.
func (c sshCall) same(other sshCall, keys ...string) bool {
	return !slices.ContainsFunc(keys, func(key string) bool { return c.settings.Get(key) != other.settings.Get(key) })
}

// isDirect reports whether ssh connects to the host itself.
func (c sshCall) isDirect() bool {
	if c.Bastions != nil {
		return len(c.Bastions) == 0
	}
	return !c.settings.Has("proxyjump") && !c.settings.Has("proxycommand")
}
