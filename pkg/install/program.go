package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/program"
)

// versionPatience limits how long a program may take to print its version.
const versionPatience = 30 * time.Second

// versionScript prints the version of the program $1. $2 is the header of the host's programs, see headers: a shell
// would run an ELF file for another machine as a script. The first releases do not have the flag -o.
const versionScript = `head=$(od -An -tx1 -N20 "$1" | tr -d ' \n')
case $head in 7f454c46*) [ -z "$2" ] || [ "$(echo "$head" | cut -c9-12,37-40)" = "$2" ] || { echo "it is built for another machine" >&2; exit 126; } ;; esac
"$1" version -o json 2>/dev/null || "$1" version`

// version runs a zkctl program on the machine and returns its version.
func (m *machine) version(ctx context.Context, file string) (program.Info, error) {
	ctx, cancel := context.WithTimeout(ctx, versionPatience)
	defer cancel()
	res, err := m.host.Run(ctx, transport.Command{Argv: []string{"/bin/sh", "-c", versionScript, "sh", file, headers[m.facts.Arch]}, Reads: true})
	var exit *transport.ExitError
	if errors.As(err, &exit) { // the command in its message is the script
		lines := strings.Split(strings.TrimSpace(string(exit.Stderr)), "\n")
		return program.Info{}, errors.New(cmp.Or(lines[len(lines)-1], fmt.Sprintf("it ends with status %d", exit.Code)))
	}
	if err != nil {
		return program.Info{}, err
	}
	return program.Parse(res.Stdout)
}

// A replacement puts a new program in the place of the one on a machine.
type replacement struct {
	m      *machine
	dst    string // path of the program
	source string // path of the new one, beside dst
	upload *Binary
	sum    string // SHA-256 of the new one, in hex

	mayDowngrade bool         // see Options.AllowDowngrade
	installed    bool         // there is a program at dst
	has, next    program.Info // zero if the version is unknown
	format       int          // of the data of the machine's servers
	what         string       // the text in the plan
	placed       bool
	late         bool // it is placed in the turn of the first server that uses it
	users        int  // number of servers whose turn has begun since it was placed
}

// staged returns the path to which a new program is uploaded before it replaces the one at dst.
func staged(dst string) string {
	return path.Join(path.Dir(dst), "."+path.Base(dst)+transport.TemporaryTag+"new")
}

// uploaded returns the replacement of a program with the session's Binary.
func (p *planner) uploaded(dst string, installed bool) *replacement {
	b := p.m.executable(p.opts)
	r := &replacement{mayDowngrade: p.opts.AllowDowngrade, m: p.m, dst: dst, source: staged(dst), upload: b, sum: b.SHA256, installed: installed, next: b.Program}
	r.has = p.m.versionOf(dst) // a program that does not run can be replaced
	r.what = r.describe()
	p.checkVersions(r)
	return r
}

// checkVersions reads the format of the machine's data, and fails if the new program must not replace the installed one.
func (p *planner) checkVersions(r *replacement) {
	for _, v := range p.m.servers {
		r.format = max(r.format, askFiles(p.m, "format "+v.Name, datadir.Format, p.m.installed(v)))
	}
	p.fail(r.check())
}

// risk returns the risk of the replacement. A rollback is what the user has asked for.
func (r *replacement) risk() Risk {
	if r.upload != nil && r.next.Older(r.has) {
		return RiskLoss
	}
	return ""
}

// addProgram plans the change that puts a program in its place.
func (p *planner) addProgram(r *replacement, do applier) {
	p.out.files = append(p.out.files, r.dst, staged(r.dst))
	p.add("", r.what, do).is(map[bool]changeKind{false: installsProgram, true: replacesProgram}[r.installed], r.dst).Risk = r.risk()
}

// check returns an error if the new program is older than the installed one, or cannot read the data. It accepts
// programs of an unknown version.
func (r *replacement) check() error {
	if r.next.Version == "" {
		return nil
	}
	if r.format > max(r.next.DataFormat, 1) {
		return &problem.Problem{Op: "install zkctl on", On: r.m.name,
			Err: fmt.Errorf("%s cannot read the data, which a newer zkctl wrote (format %d)", r.next, r.format),
			Do:  "use the newer version; to go back to the older one, restore a backup with it, because every version reads snapshots (docs/backup.md, Restore an ensemble)"}
	}
	if r.upload != nil && r.next.Older(r.has) && !r.mayDowngrade {
		return &problem.Problem{Op: "replace zkctl on", On: r.m.name, Err: &DowngradeError{Installed: r.has, New: r.next},
			Do: fmt.Sprintf("use zkctl %s here, or name its file with --binary; to go back on purpose: zkctl rollback, or --allow-downgrade to install %s", r.has.Version, r.next.Version)}
	}
	return nil
}

// A DowngradeError means that a program was not installed because it is older than the one on the host.
type DowngradeError struct{ Installed, New program.Info }

// Error returns both versions.
func (e *DowngradeError) Error() string {
	return fmt.Sprintf("%s is older than the installed %s", e.New, e.Installed)
}

// describe returns the replacement with both versions, for the plan.
func (r *replacement) describe() string {
	has, next := r.has.String(), r.next.String()
	if r.next.Version == "" {
		next = r.upload.Path
	}
	keeps := ", keeping the old one as " + path.Base(previous(r.dst))
	switch {
	case !r.installed:
		return fmt.Sprintf("install %s %s", r.dst, next)
	case has == next:
		return fmt.Sprintf("replace %s %s with another build of it%s", r.dst, has, keeps)
	case r.next.Older(r.has):
		return fmt.Sprintf("downgrade %s %s to %s%s", r.dst, has, next, keeps)
	}
	return fmt.Sprintf("replace %s %s with %s%s", r.dst, has, next, keeps)
}

// bring uploads the new program and checks that it runs on the machine. It changes nothing else.
func (r *replacement) bring(ctx context.Context) error {
	if r.upload.Arch != r.m.facts.Arch { // a shell would run the program as a script
		return &problem.Problem{Op: "install zkctl on", On: r.m.name, Err: fmt.Errorf("%s is for %s, but the host is %s", r.upload.Path, r.upload.Arch, r.m.facts.Arch),
			Do: otherArch}
	}
	if err := r.m.host.MkdirAll(ctx, path.Dir(r.dst), transport.FileMeta{Mode: 0o755}); err != nil {
		return err
	}
	err := r.m.host.Upload(ctx, r.source, r.upload.source(), transport.FileMeta{Mode: 0o755}, func(sent int64) {
		r.m.events.report(Event{Phase: PhaseApply, Host: r.m.name, Kind: Progress, What: "upload zkctl", Sent: sent, Size: r.upload.Size})
	})
	if err != nil {
		return err
	}
	next, err := r.m.version(ctx, r.source)
	if err != nil {
		err = &problem.Problem{Op: "run the new zkctl on", On: r.m.name, Err: err,
			Do: "name a zkctl that runs on this host with --binary; the installed one was not replaced"}
	} else if r.next.Version == "" {
		r.next = next
		err = r.check()
	}
	if err != nil {
		return errors.Join(err, r.discard(ctx))
	}
	return nil
}

// place puts the new program in its place. Running servers continue with the old one.
func (r *replacement) place(ctx context.Context) error {
	if r.installed && r.upload != nil {
		if err := r.m.run(ctx, shell(keepScript, r.dst, previous(r.dst))...); err != nil {
			return err
		}
	}
	if r.upload == nil { // a rollback keeps the program that it replaces until the end of the run
		if err := r.m.run(ctx, "/bin/sh", "-c", keepScript, "sh", r.dst, staged(r.dst)); err != nil {
			return err
		}
	}
	if err := r.m.host.Rename(ctx, r.source, r.dst); err != nil {
		return err
	}
	r.placed = true
	return r.m.relabel(ctx, r.dst)
}

// newest returns the path of the new program while it waits for its turn, and dst otherwise. r may be nil.
func (r *replacement) newest(dst string) string {
	if r == nil || !r.late || r.placed {
		return dst
	}
	return r.source
}

// putBack undoes place. After an upgrade, the previous program is then the same as the installed one, which tells a
// rollback that it must not go back any further.
func (r *replacement) putBack(ctx context.Context) error {
	kept := previous(r.dst)
	if r.upload == nil {
		kept = staged(r.dst)
	}
	for _, files := range [][2]string{{r.dst, r.source}, {kept, r.dst}} {
		if err := r.m.run(ctx, "/bin/sh", "-c", keepScript, "sh", files[0], files[1]); err != nil {
			return err
		}
	}
	r.placed = false
	return r.m.relabel(ctx, r.dst)
}

// discard removes the copy of a program that is no longer needed, even if the run was cancelled.
func (r *replacement) discard(ctx context.Context) error {
	if r.source == "" || r.upload != nil && r.placed {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
	defer cancel()
	return hostfile.Remove(ctx, r.m.host, staged(r.dst))
}
