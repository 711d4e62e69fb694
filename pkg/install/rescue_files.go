package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file is for servers that have lost more than their data, as when baseDir is deleted. The data directories are
// left to the rescue itself, which checks their file systems first.

// inMemory is [prober.inMemoryOf] with the same answer for all steps of a plan.
func (p *planner) inMemory(ctx context.Context, v inventory.Server) *inMemory {
	if p.memories == nil {
		p.memories = make(map[string]*inMemory)
	}
	if _, asked := p.memories[v.Name]; !asked {
		p.memories[v.Name] = p.prober.inMemoryOf(ctx, v, p.prober.status(ctx, v))
	}
	return p.memories[v.Name]
}

// eachInMemory is eachServer for the servers whose files are gone.
func eachInMemory(do func(*planner, context.Context, inventory.Server) error) func(*planner, context.Context) error {
	return eachServer(func(p *planner, ctx context.Context, v inventory.Server) error {
		if p.inMemory(ctx, v) == nil {
			return nil
		}
		return do(p, ctx, v)
	})
}

// runningProgram returns a path of the program that a server runs. It is valid even if the file was deleted.
func (m *machine) runningProgram(ctx context.Context, v inventory.Server) (string, error) {
	st, err := m.process(ctx, v)
	if err == nil && st.PID == 0 {
		err = &problem.Problem{Op: "find the program of", On: v.Name, Err: fmt.Errorf("%s does not exist, and no process runs with %s", v.Paths.Binary, v.ConfigFile()),
			Do: "copy zkctl there, or use the inventory that the server was installed with"}
	}
	return fmt.Sprintf("/proc/%d/exe", st.PID), err
}

// commandFor returns a zkctl command for a running server, with its zoo.cfg as the last argument. The command needs
// neither that file nor the program on the disk.
func (es *ensembleState) commandFor(ctx context.Context, m *machine, v inventory.Server, args ...string) (cmd transport.Command, err error) {
	cmd = transport.Command{Argv: slices.Concat([]string{v.Paths.Binary}, args, []string{v.ConfigFile()}), Dir: "/"}
	exists, err := m.anyExists(ctx, v.Paths.Binary)
	if err == nil && !exists {
		cmd.Argv[0], err = m.runningProgram(ctx, v)
	}
	if err != nil {
		return cmd, err
	}
	if exists, err = m.anyExists(ctx, v.ConfigFile()); err != nil || exists {
		return cmd, err
	}
	text, err := es.zooCfg(v)
	cmd.Argv[len(cmd.Argv)-1], cmd.Stdin = "/dev/stdin", bytes.NewReader(text)
	return cmd, err
}

// copyProgramScript copies the program $1 of a process to $3 by way of $2. The other arguments are a command that prints it
// as the server's account, because root may not look into the processes of others in a container.
const copyProgramScript = `exe=$1 tmp=$2 to=$3; shift 3
{ cat "$exe" >"$tmp" 2>/dev/null || "$@" >"$tmp"; } && chmod 755 "$tmp" && sync && mv -f "$tmp" "$to"`

func programBack(v inventory.Server) string {
	return "write " + v.Paths.Binary + " again, from a server that runs it"
}

// lostProgram plans to bring back a deleted program. The server then starts with the version that it ran.
func (p *planner) lostProgram(ctx context.Context, v inventory.Server) error {
	dst := v.Paths.Binary
	if exists, err := p.m.anyExists(ctx, dst); err != nil || exists || p.planned(programBack(v)) {
		return err
	}
	exe, err := p.m.runningProgram(ctx, v)
	if err != nil {
		return err
	}
	p.out.files = append(p.out.files, dst)
	p.add("", programBack(v), func(ctx context.Context) error {
		if err := p.m.host.MkdirAll(ctx, path.Dir(dst), transport.FileMeta{Mode: 0o755}); err != nil {
			return err
		}
		argv := append([]string{"/bin/sh", "-c", copyProgramScript, "sh", exe, staged(dst), dst}, p.m.as(v, []string{"cat", exe})...)
		if err := p.m.run(ctx, argv...); err != nil {
			return &problem.Problem{Op: "write " + dst + " on", On: v.Name, Err: err, Do: "copy zkctl there, and run the command again"}
		}
		return p.m.relabel(ctx, dst)
	})
	return nil
}

// lostDirectories plans the directories for zoo.cfg and the log, if they are missing.
func (p *planner) lostDirectories(ctx context.Context, v inventory.Server) error {
	if p.state.found[v.Name].conf.file == "" {
		if err := p.directory(ctx, v, v.Paths.ConfDir, p.confMeta(v)); err != nil {
			return err
		}
	}
	if exists, err := p.m.anyExists(ctx, v.Paths.LogDir); err != nil || exists || slices.Contains(datadir.Of(v), v.Paths.LogDir) {
		return err
	}
	user, group := p.m.owner(v)
	return p.directory(ctx, v, v.Paths.LogDir, transport.FileMeta{Mode: 0o750, Owner: user, Group: group})
}

// lostConfig reports whether a chosen server with managed TLS or logins has no zoo.cfg, beside which their files were.
func (fl *fleet) lostConfig(ctx context.Context) (bool, error) {
	if !fl.managedTLS() && !fl.servers[0].Auth.IsSet() {
		return false, nil
	}
	for _, m := range fl.machines {
		for _, v := range m.servers {
			if exists, err := m.anyExists(ctx, v.ConfigFile()); err != nil || !exists {
				return err == nil, err
			}
		}
	}
	return false, nil
}

func (p *planner) lostCertificate(ctx context.Context, v inventory.Server) error {
	if p.state.found[v.Name].conf.file != "" {
		return nil
	}
	return p.certificate(ctx, v)
}

// configForRescue returns the zoo.cfg of a server, and plans to write it if the host has none.
func (p *planner) configForRescue(ctx context.Context, v inventory.Server) ([]byte, error) {
	if file := p.state.found[v.Name].conf.file; file == v.ConfigFile() {
		return p.m.host.ReadFile(ctx, file)
	} else if file != "" {
		return nil, p.needsApplied(v, "its zoo.cfg is "+file+", and not "+v.ConfigFile())
	}
	if applied, err := p.inventoryIsApplied(); err != nil {
		return nil, err
	} else if !applied { // other members or directories need the checks of an installation
		return nil, p.needsApplied(v, v.ConfigFile()+" must be written again, but the inventory has changes that were not applied")
	}
	text, err := p.state.zooCfg(v)
	if err == nil {
		_, err = p.file(ctx, v.Name, v.ConfigFile(), text, p.configMeta(v))
	}
	return text, err
}

func (p *planner) needsApplied(v inventory.Server, why string) error {
	return &problem.Problem{Op: "rescue", On: v.Name, Err: errors.New(why),
		Do: "run the command with the inventory that zkctl inventory pull " + p.gate.identity.Source() + " prints"}
}

// inventoryIsApplied reports whether the inventory is that of the last complete revision, or of a later one. It is if the
// hosts have none.
func (p *planner) inventoryIsApplied() (bool, error) {
	own, err := p.gate.revisionOf(p.opts.Inventory)
	if err != nil {
		return false, err
	}
	for _, r := range slices.Backward(p.gate.identity.Revisions) {
		if same, err := hostrecord.Same(r, own); err != nil || same || r.Done {
			return same, err
		}
	}
	return true, nil
}
