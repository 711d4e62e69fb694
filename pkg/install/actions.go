package install

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/restore"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// An applier makes one change on a machine. It is idempotent.
type applier func(context.Context, *machine) error

// doCall calls a function that knows its host.
func doCall(do func(context.Context) error) applier {
	return func(ctx context.Context, _ *machine) error { return do(ctx) }
}

// doHere calls a function that changes this machine.
func doHere(do func() error) applier {
	return func(context.Context, *machine) error { return do() }
}

// doAll makes changes one after another, until one fails.
func doAll(all ...applier) applier {
	return func(ctx context.Context, m *machine) error {
		for _, do := range all {
			if err := do(ctx, m); err != nil {
				return err
			}
		}
		return nil
	}
}

// doAfresh chooses the change when it is made, with new facts. That is for files that the run or a server may have changed by then.
func doAfresh(choose func(*machine) applier) applier {
	return func(ctx context.Context, m *machine) error {
		var do applier
		if err := m.look(ctx, func(m *machine) { do = choose(m) }); err != nil {
			return err
		}
		return do(ctx, m)
	}
}

// doRun runs a command.
func doRun(argv ...string) applier {
	return func(ctx context.Context, m *machine) error { return m.run(ctx, argv...) }
}

// doWrite writes a file.
func doWrite(file string, data []byte, meta transport.FileMeta) applier {
	return func(ctx context.Context, m *machine) error { return m.host.WriteFile(ctx, file, data, meta) }
}

// doRecord writes the record of a server.
func doRecord(v inventory.Server, rec record) applier {
	return doWrite(recordFile(v), rec.text(), transport.FileMeta{Mode: 0o644})
}

// doSetMeta sets the mode and the owner of a file.
func doSetMeta(file string, meta transport.FileMeta) applier {
	return func(ctx context.Context, m *machine) error { return m.host.SetMeta(ctx, file, meta) }
}

// doMakeDir creates a directory, or takes it over from a lock that has created it.
func doMakeDir(dir string, meta transport.FileMeta) applier {
	return func(ctx context.Context, m *machine) error {
		if err := m.host.MkdirAll(ctx, dir, meta); err != nil {
			return err
		}
		delete(m.lockDirs, dir)
		return m.host.SetMeta(ctx, dir, meta)
	}
}

// doRemove removes a file, if it exists.
func doRemove(file string) applier {
	return func(ctx context.Context, m *machine) error { return hostfile.Remove(ctx, m.host, file) }
}

// doRemoveAll removes a directory with its content.
func doRemoveAll(dir string) applier {
	return func(ctx context.Context, m *machine) error { return m.host.RemoveAll(ctx, dir) }
}

// doRemoveEmpty is [machine.removeEmpty].
func doRemoveEmpty(dir string) applier {
	return func(ctx context.Context, m *machine) error { return m.removeEmpty(ctx, dir) }
}

// doClear is [machine.clear].
func doClear(v inventory.Server, dir string, ours func(name string) bool) applier {
	return func(ctx context.Context, m *machine) error { return m.clear(ctx, v, dir, ours) }
}

// doLeaveConfDir lets the directory of a server's zoo.cfg go with the lock in it, if it is empty by then.
func doLeaveConfDir(v inventory.Server) applier {
	return func(_ context.Context, m *machine) error {
		m.lockDirs.Add(v, "")
		return nil
	}
}

// doCrontab edits the login user's crontab as it is then: see [driver.WithLine].
func doCrontab(words []string, line string) applier {
	return func(ctx context.Context, m *machine) error {
		now, err := m.on().Output(ctx, "crontab", "-l")
		if err == nil {
			_, err = m.host.Run(ctx, transport.Command{Argv: []string{"crontab", "-"}, Stdin: strings.NewReader(driver.WithLine(now, words, line))})
		}
		return err
	}
}

// doLabel gives a program the SELinux type that systemd may start.
func doLabel(binary string) applier {
	return doRun(shell(labelScript, binary, regexp.QuoteMeta(binary), programType)...)
}

// doUnlabel removes the rule that [doLabel] has added.
func doUnlabel(m *machine, binary string) applier {
	if !m.facts.Systemd || m.facts.Tools["restorecon"] == "" {
		return doAll()
	}
	return doRun(shell(unlabelScript, regexp.QuoteMeta(binary))...)
}

// doStop stops a server.
func doStop(v inventory.Server, systemd bool) applier {
	return func(ctx context.Context, m *machine) error { return m.driver(m.installed(v), systemd).Stop(ctx) }
}

// doServerCommand runs a command of `zkctl server`. op is for the error.
func doServerCommand(v inventory.Server, op, verb string, args ...string) applier {
	return func(ctx context.Context, m *machine) error {
		return m.zkctl(v).Failed(op, m.zkctl(v).Command(ctx, verb, args...))
	}
}

// doSetACLs applies one of the rules.
func doSetACLs(pr *prober, rule acltree.Rule, all []acltree.Rule) applier {
	return func(ctx context.Context, _ *machine) error { return pr.setACLs(ctx, rule, all) }
}

// doFinishMove renames the directories of the former data of a server.
func doFinishMove(server string, move *datamove.Move) applier {
	return func(ctx context.Context, m *machine) error {
		notes, err := move.Finish(ctx)
		for _, n := range notes {
			m.events.note(PhaseVerify, server, n)
		}
		return err
	}
}

// doRescue lets a server write its data from its memory and stop. It completes started if that lacks the program.
func doRescue(v inventory.Server, argv []string, started map[string]string) applier {
	return func(ctx context.Context, m *machine) error {
		// It runs as root if it can, because the server's account may not create the directories.
		_, err := m.host.Run(ctx, transport.Command{Argv: argv, Dir: "/", Env: map[string]string{driver.PartOfRun: "1"}})
		if err == nil && m.systemd(v) {
			err = doStop(v, true)(ctx, m) // systemd may not have noticed the end yet
		}
		if err == nil && started["zkctl"] == "" {
			started["zkctl"], err = m.host.SHA256(ctx, v.Paths.Binary)
		}
		return m.zkctl(v).Failed("rescue", err)
	}
}

// doCopyProgram writes the program of a server again, from the file exe of its process.
func doCopyProgram(v inventory.Server, exe string) applier {
	return func(ctx context.Context, m *machine) error {
		dst := v.Paths.Binary
		if err := m.host.MkdirAll(ctx, path.Dir(dst), transport.FileMeta{Mode: 0o755}); err != nil {
			return err
		}
		if err := m.run(ctx, append(shell(copyProgramScript, exe, staged(dst), dst), m.as(v, []string{"cat", exe})...)...); err != nil {
			return &problem.Problem{Op: "write " + dst + " on", On: v.Name, Err: err, Do: "copy zkctl there, and run the command again"}
		}
		return m.relabel(ctx, dst)
	}
}

// doWriteMigration writes the record of a migration.
func doWriteMigration(v inventory.Server, r migration.Record) applier {
	return func(ctx context.Context, m *machine) error { return r.Write(ctx, m.host, v) }
}

// restoreTarget returns a server whose data a restore or a recovery replaces with the program b. v has the paths that it uses.
func restoreTarget(m *machine, b *Binary, v inventory.Server) restore.Target {
	return restore.Target{Zkctl: m.zkctl(v), Bring: func(ctx context.Context, dir string) (string, error) {
		program := path.Join(dir, "zkctl")
		if sum, err := m.host.SHA256(ctx, program); err == nil && sum == b.SHA256 {
			return program, nil
		}
		return m.bringProgram(ctx, b, v, dir)
	}}
}

// doBringProgram makes sure that the host of a target has the program.
func doBringProgram(t restore.Target) applier {
	return func(ctx context.Context, _ *machine) error {
		_, err := t.Program(ctx)
		return err
	}
}

// doNewHistory gives the data of the source of a recovery a new number and epoch.
func doNewHistory(t restore.Target, e *sharedEpoch) applier {
	return func(ctx context.Context, m *machine) error {
		next, err := e.get(ctx)
		if err != nil {
			return err
		}
		z := t.Zkctl
		if z.Server.Paths.Binary, err = t.Program(ctx); err != nil {
			return err
		}
		if err := cmp.Or(unmarkSource(ctx, e.hosts), m.host.WriteFile(ctx, recovery.SourceMark(t.Server), nil, transport.FileMeta{Mode: 0o644})); err != nil {
			return err
		}
		if err := z.Command(ctx, "force-new-ensemble", "--expire-sessions", "--epoch", strconv.FormatInt(next, 10), "--yes"); err != nil {
			return &problem.Problem{Err: z.Failed("start a new history on", err), Do: "if its data are damaged, choose another server with --from"}
		}
		return t.Clean(ctx)
	}
}
