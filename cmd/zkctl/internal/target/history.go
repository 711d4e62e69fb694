package target

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// WithHosts is [Flags.Selected] for a client command that reads files on the hosts. The selection is that of an
// inventory, or of the zoo.cfg of this host. The targets of an inventory have no addresses, so no TLS files are needed.
func (f *Flags) WithHosts(env cmdutil.Environment) (Selection, error) {
	if f.Servers.Value() != nil {
		return Selection{}, cmdutil.Usagef("the history is in files on the hosts, which addresses of servers do not lead to; " +
			"name an inventory with -i instead (zkctl adopt writes one for Apache ZooKeeper); commands with --at can read a backup with --backup")
	}
	hosts := *f
	hosts.namesOnly = true
	s, err := hosts.Selected(env)
	if len(f.Inventories.Value()) < len(hosts.Inventories.Value()) { // it has found the default
		f.Inventories, f.noCommands = hosts.Inventories, hosts.noCommands
	}
	if err == nil && s.noCommands != nil {
		err = &problem.Problem{Op: "connect to the hosts", Err: errors.New(cmdutil.DefaultInventory + " belongs to another user"), Do: "read the file, and name it with -i " + cmdutil.DefaultInventory}
	}
	return s, err
}

// Chroot returns the znode that is / for the command, or "".
func (f *ClientFlags) Chroot() (string, error) {
	if own := f.Targets.chroot(); own != "" && own != cmp.Or(f.chroot, own) {
		return "", cmdutil.Usagef("--servers ends with %s, but --chroot is %s; give only one", own, f.chroot)
	}
	if err := client.CheckPath(f.chroot); f.chroot != "" && err != nil {
		return "", cmdutil.Usagef("--chroot: %w", err)
	}
	return cmp.Or(f.chroot, f.Targets.chroot()), nil
}

// Repeat returns the flags with which another command uses the same inventory and chroot.
func (f *ClientFlags) Repeat(env cmdutil.Environment) (words []string) {
	paths := f.Targets.Inventories.Value()
	if slices.Equal(paths, []string{cmdutil.DefaultInventory}) && len(cmdutil.InventoryPaths(env, nil)) == 0 && distrust(cmdutil.DefaultInventory) == nil {
		paths = nil
	}
	for _, path := range paths {
		words = append(words, "-i", path)
	}
	if f.chroot != "" {
		words = append(words, "--chroot", f.chroot)
	}
	return words
}

// YieldMemory makes this process the first that Linux kills when the memory runs out, so that a server beside it goes on.
func YieldMemory() {
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0o644) // other systems lack it, and a container may forbid it
}
