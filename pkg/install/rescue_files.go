package install

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file is for servers that have lost more than their data, as when baseDir is deleted. The data directories are
// left to the rescue itself, which checks their file systems first.

// eachInMemory is eachServer for the servers whose files are gone.
func eachInMemory(do serverStep) func(*planner) {
	return eachServer(func(p *planner, v inventory.Server) {
		if p.prober.inMemory(v) != nil {
			do(p, v)
		}
	})
}

// runningProgram returns a path of the program that a server runs. It is valid even if the file was deleted.
func (m *machine) runningProgram(v inventory.Server) string {
	pid := m.process(v).PID
	if pid == 0 {
		m.fail(&problem.Problem{Op: "find the program of", On: v.Name, Err: fmt.Errorf("%s does not exist, and no process runs with %s", v.Paths.Binary, v.ConfigFile()),
			Do: "copy zkctl there, or use the inventory that the server was installed with"})
	}
	return fmt.Sprintf("/proc/%d/exe", pid)
}

// commandFor returns a zkctl command for a running server, with its zoo.cfg as the last argument. The command needs
// neither that file nor the program on the disk.
func (pr *prober) commandFor(ctx context.Context, m *machine, v inventory.Server, args ...string) (cmd transport.Command, err error) {
	err = m.look(ctx, func(m *machine) {
		cmd = transport.Command{Argv: slices.Concat([]string{v.Paths.Binary}, args, []string{v.ConfigFile()}), Dir: "/"}
		if !m.anyExists(v.Paths.Binary) {
			cmd.Argv[0] = m.runningProgram(v)
		}
		if !m.anyExists(v.ConfigFile()) {
			text, err := pr.state.zooCfgAt(v, 0)
			m.fail(err)
			cmd.Argv[len(cmd.Argv)-1], cmd.Stdin = "/dev/stdin", bytes.NewReader(text)
		}
	})
	return cmd, err
}

// copyProgramScript copies the program $1 of a process to $3 by way of $2. The other arguments are a command that prints it
// as the server's account, because root may not look into the processes of others in a container.
const copyProgramScript = `exe=$1 tmp=$2 to=$3; shift 3
{ cat "$exe" >"$tmp" 2>/dev/null || "$@" >"$tmp"; } && chmod 755 "$tmp" && sync && mv -f "$tmp" "$to"`

// lostProgram plans to bring back a deleted program. The server then starts with the version that it ran.
func (p *planner) lostProgram(v inventory.Server) {
	if dst := v.Paths.Binary; !p.m.anyExists(dst) && p.find(installsProgram, dst) == nil {
		p.out.files = append(p.out.files, dst)
		p.add("", "write "+dst+" again, from a server that runs it", doCopyProgram(v, p.m.runningProgram(v))).is(installsProgram, dst)
	}
}

// lostDirectories plans the directories for zoo.cfg and the log, if they are missing.
func (p *planner) lostDirectories(v inventory.Server) {
	if p.state.found[v.Name].conf.file == "" {
		p.directory(v, v.Paths.ConfDir, p.confMeta(v))
	}
	if dir := v.Paths.LogDir; !p.m.anyExists(dir) && !slices.Contains(datadir.Of(v), dir) {
		p.directory(v, dir, p.m.metaFor(v, 0o750))
	}
}

// lostConfig reports whether a chosen server with managed TLS or logins has no zoo.cfg, beside which their files were.
func (fl *fleet) lostConfig() (lost bool) {
	if fl.managedTLS() || fl.servers[0].Auth.IsSet() {
		fl.eachReached(func(m *machine, v inventory.Server) { lost = lost || fl.chosen(v) && !m.anyExists(v.ConfigFile()) })
	}
	return lost
}

func (p *planner) lostCertificate(v inventory.Server) {
	if p.state.found[v.Name].conf.file != "" {
		return
	}
	p.certificate(v)
}

// configForRescue returns the zoo.cfg of a server, and plans to write it if the host has none.
func (p *planner) configForRescue(v inventory.Server) []byte {
	do := "run the command with the inventory that zkctl inventory pull " + p.gate.identity.Source() + " prints"
	switch file := p.state.found[v.Name].conf.file; {
	case file == v.ConfigFile():
		return p.m.read(file)
	case file != "":
		p.refuse("rescue", v, "its zoo.cfg is "+file+", and not "+v.ConfigFile(), do)
	case !p.gate.isApplied(): // other members or directories need the checks of an installation
		p.refuse("rescue", v, v.ConfigFile()+" must be written again, but the inventory has changes that were not applied", do)
	}
	p.file(v.Name, v.ConfigFile(), p.zooCfg(v, 0), p.configMeta(v))
	return p.zooCfg(v, 0)
}

// isApplied reports whether the inventory is that of the last complete revision, or of a later one. It is if the hosts have none.
func (ad *admission) isApplied() bool {
	for _, r := range slices.Backward(ad.identity.Revisions) {
		if same := ad.isInventory(r); same || r.Done {
			return same
		}
	}
	return true
}

// rescueJob returns the operation that rescues servers whose files are gone. lost is the result of [fleet.lostConfig].
func rescueJob(fl *fleet, lost, newDisk bool) job {
	steps := []step{{"binary", eachInMemory((*planner).lostProgram)}, {"directories", eachInMemory((*planner).lostDirectories)}}
	if lost && fl.managedTLS() { // no other rescue may depend on the authority
		steps = append(steps, step{certificateStep, eachInMemory((*planner).lostCertificate)})
	}
	if lost && fl.servers[0].Auth.IsSet() { // nor on the secrets
		steps = append(steps, step{authStep, eachInMemory((*planner).lostLogins)})
	}
	return job{steps: append(steps, step{"rescue", eachServer(func(p *planner, v inventory.Server) { p.rescue(v, newDisk) })})}
}
