package install

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
)

// programType is the SELinux type of programs that systemd may start. Files below /data, /srv or /home have other
// types, and a unit with such a program fails with status 203/EXEC.
const programType = "bin_t"

// typeScript prints the SELinux type of $1. If $1 does not exist, it prints that of the nearest directory above, which
// a new file inherits.
const typeScript = `p=$1; while [ ! -e "$p" ]; do p=$(dirname "$p"); done; stat -L -c %C "$p" | cut -d: -f3`

// labelScript gives file $1 the type $3. It adds a permanent rule for the pattern $2. If the host has no semanage, the
// type lasts only until the files are relabelled.
const labelScript = `if command -v semanage >/dev/null && command -v restorecon >/dev/null; then
  { semanage fcontext -a -t "$3" "$2" || semanage fcontext -m -t "$3" "$2"; } >/dev/null 2>&1 && restorecon -F "$1"
fi
[ "$(stat -L -c %C "$1" | cut -d: -f3)" = "$3" ] || chcon -t "$3" "$1"`

// unlabelScript removes the rule for the pattern $1, if there is one.
const unlabelScript = `command -v selinuxenabled >/dev/null && selinuxenabled && command -v semanage >/dev/null && semanage fcontext -d "$1" >/dev/null 2>&1; :`

// label gives the program an SELinux type that systemd may start, if SELinux is enabled.
func (p *planner) label() {
	for _, dst := range p.m.programPaths() {
		looked := dst
		if slices.Contains(p.out.files, dst) { // the program is going to be replaced
			looked = path.Dir(dst)
		}
		if p.m.needsLabel(dst) && !p.m.labelled(looked) {
			p.add("", "give "+dst+" the SELinux type "+programType+", so that systemd can start it", doLabel(dst))
		}
	}
}

// needsLabel reports whether SELinux is enabled, and systemd starts the program.
func (m *machine) needsLabel(binary string) bool {
	return m.traits != nil && m.traits.selinux && slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return v.Paths.Binary == binary && m.systemd(v) })
}

// labelled reports whether systemd may start programs with the SELinux type of a file or directory.
func (m *machine) labelled(path string) bool {
	out := m.script(typeScript, path)
	has := strings.TrimSpace(out)
	return has == programType || strings.HasSuffix(has, "_exec_t")
}

// relabel gives a program that was just replaced its SELinux type, if it needs one.
func (m *machine) relabel(ctx context.Context, binary string) error {
	ok := false
	if err := m.look(ctx, func(m *machine) { ok = !m.needsLabel(binary) || m.labelled(binary) }); ok || err != nil {
		return err
	}
	return doLabel(binary)(ctx, m)
}
