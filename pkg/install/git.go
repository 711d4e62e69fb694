package install

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
)

// secretsInGit warns of secret files on this machine that git tracks, or would add.
func (i *inspector) secretsInGit() {
	for _, file := range secretFiles(i.hosts.servers) {
		if i.m == i.hosts.machines[0] && i.hosts.inGit(file) { // it is the same for all machines
			i.find("this machine", Warn, "add it to .gitignore; if it was committed unencrypted, replace the secret", "git does not ignore the secret %s", file)
		}
	}
}

// inGit reports whether git tracks a file on this machine, or would add it.
func (fl *fleet) inGit(file string) bool {
	return askFleet(fl, "git "+file, func(ctx context.Context) (bool, error) {
		out, err := exec.CommandContext(ctx, "git", "--literal-pathspecs", "-c", "core.fsmonitor=", "-C", filepath.Dir(file),
			"ls-files", "--cached", "--others", "--exclude-standard", "--", filepath.Base(file)).Output()
		return err == nil && len(out) > 0, nil // it fails without git, and outside of a work tree
	})
}

// secretFiles returns the files with passwords and private keys that an inventory names on this machine.
func secretFiles(servers []inventory.Server) []string {
	var files []string
	for _, v := range servers {
		files = append(files, v.Auth.Servers.Password.File, v.Auth.Kerberos.Keytab, v.Auth.Login.Keytab, v.TLS.Key)
		for _, u := range v.Auth.Users {
			files = append(files, u.Password.File, u.PreviousPassword.File)
		}
		if v.TLS.IsManaged() {
			files = append(files, filepath.Join(v.TLS.AuthorityDir(), authority.KeyFile), filepath.Join(v.TLS.AuthorityDir(), authority.OperatorFile))
		}
	}
	slices.Sort(files)
	return slices.DeleteFunc(slices.Compact(files), func(file string) bool { return file == "" })
}
