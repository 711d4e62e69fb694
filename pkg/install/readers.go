package install

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// stat returns information about a file, or nil if it does not exist.
func (m *machine) stat(file string) *transport.FileInfo {
	return askFiles(m, "stat "+file, hostfile.Stat, file)
}

// anyExists reports whether one of the files exists.
func (m *machine) anyExists(files ...string) bool {
	return slices.ContainsFunc(files, func(file string) bool { return m.stat(file) != nil })
}

// read returns the content of a file, or nil if it does not exist.
func (m *machine) read(file string) []byte { return askFiles(m, "read "+file, hostfile.Read, file) }

// list returns the entries of a directory, or none if it does not exist.
func (m *machine) list(dir string) []transport.FileInfo {
	return askFiles(m, "list "+dir, hostfile.List, dir)
}

// sum returns the SHA-256 of a file, which must exist.
func (m *machine) sum(file string) string {
	return ask(m, "sum "+file, func(ctx context.Context) (string, error) { return m.host.SHA256(ctx, file) })
}

// output returns the output of a command that changes nothing, whatever its exit status.
func (m *machine) output(argv ...string) string {
	return ask(m, fmt.Sprintf("%q", argv), func(ctx context.Context) (string, error) { return m.on().Output(ctx, argv...) })
}

// script is [machine.output] for a script of the shell.
func (m *machine) script(text string, args ...string) string {
	return m.output(shell(text, args...)...)
}

// shell returns the command that runs a script.
func shell(text string, args ...string) []string {
	return append([]string{"/bin/sh", "-c", text, "sh"}, args...)
}

// resultAs returns the result of a command that changes nothing, and runs as the account of a server.
func (m *machine) resultAs(v inventory.Server, input []byte, argv ...string) transport.Result {
	argv = m.as(v, argv)
	return ask(m, fmt.Sprintf("%q %q", argv, input), func(ctx context.Context) (transport.Result, error) {
		res, err := m.host.Run(ctx, transport.Command{Argv: argv, Dir: "/", Stdin: bytes.NewReader(input), Reads: true})
		if _, exited := errors.AsType[*transport.ExitError](err); exited {
			err = nil
		}
		return res, err
	})
}

// verify makes the pass fail if a check fails that only reads. key is as for [ask].
func (m *machine) verify(key string, check func(context.Context) error) {
	ask(m, key, func(ctx context.Context) (bool, error) { return true, check(ctx) })
}

// process finds the process of a server with the paths that it currently uses.
func (m *machine) process(v inventory.Server) driver.Process {
	was, systemd := m.installed(v), m.systemd(v)
	return ask(m, fmt.Sprint("process ", was.Name, was.IsApache(), was.Paths, was.Service.Name, systemd), m.driver(was, systemd).Process)
}

// dataFiles lists the snapshots and logs in data directories.
func (m *machine) dataFiles(dirs []string) datadir.Files {
	return askFiles(m, fmt.Sprintf("data %q", dirs), datadir.List, dirs)
}

// origin returns the result of [datadir.Origin].
func (m *machine) origin(dir string) (history uint64, alone bool) {
	h := askFiles(m, "origin "+dir, func(ctx context.Context, conn transport.Host, dir string) (h hostState, err error) {
		h.history, h.standaloneData, err = datadir.Origin(ctx, conn, dir)
		return h, err
	}, dir)
	return h.history, h.standaloneData
}

// trusted returns the authorities that zkctl has installed for a server.
func (m *machine) trusted(v inventory.Server, h hostState) []*x509.Certificate {
	if h.usesManaged() {
		v = h.current
	}
	return authority.ParseCerts(m.read(path.Join(v.ManagedTLSDir(), authority.CertFile)))
}

// record reads the record of a server. It is the zero value if the file is missing or invalid: the next start writes it again.
func (m *machine) record(v inventory.Server) (r record) {
	if json.Unmarshal(m.read(recordFile(v)), &r) != nil {
		return record{}
	}
	return r
}

// myID reads a server's id from its myid file. It returns 0 if there is none.
func (m *machine) myID(v inventory.Server) int {
	file := path.Join(v.Paths.DataDir, "myid")
	text := m.read(file)
	id, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if m.anyExists(file) && (err != nil || id < 1 || id > 255) {
		m.fail(&problem.Problem{Op: "read " + file + " on", On: v.Name, Err: fmt.Errorf("it contains %.20q, which is not an id from 1 to 255", text),
			Do: "write the server's id into it, or remove it with the data directory if the data are not needed"})
		return 0
	}
	return id
}

// ensembles returns the records of the machine. A damaged one counts as missing, so that the next run writes it again.
func (m *machine) ensembles() []hostrecord.Ensemble {
	if m.recordDir() == "" {
		return nil
	}
	return askFiles(m, "ensembles", func(ctx context.Context, h transport.Host, dir string) ([]hostrecord.Ensemble, error) {
		found, damaged, err := hostrecord.Read(ctx, h, dir)
		if errors.Is(err, fs.ErrPermission) && m.facts.UID != 0 { // the home directory is not the user's own
			return nil, nil
		}
		for _, file := range damaged {
			if !slices.Contains(m.damaged, file) {
				m.damaged = append(m.damaged, file)
				m.events.note(PhaseConnect, m.name, "warning: "+file+" is damaged and is ignored")
			}
		}
		return found, err
	}, m.recordDir())
}

// A place describes where a path is, or would be created. It is the zero value if that is unknown.
type place struct {
	nearest      string // the existing directory at or above the path
	readOnly     bool   // for this user
	mount        string
	free, inodes int64 // bytes and inodes that are left; negative if df has no number
}

// placeOf finds the file system of a path.
func (m *machine) placeOf(dir string) place {
	f := strings.Split(strings.TrimSuffix(m.script(folders, dir), "\n"), "\t")
	if len(f) != 5 {
		return place{}
	}
	left := func(line string) int64 { // device, total, used, free, percent, mount point
		if words := strings.Fields(line); len(words) > 5 && words[1] != "0" {
			if n, err := strconv.ParseInt(words[3], 10, 64); err == nil {
				return max(n, 0)
			}
		}
		return -1
	}
	_, mount, _ := strings.Cut(f[3], "% ") // it may contain spaces
	return place{f[1], f[2] != "yes", strings.TrimSpace(mount), left(f[3]) << 10, left(f[4])}
}

// hasAccount reports whether the user and the group of a server exist.
func (m *machine) hasAccount(v inventory.Server) (user, group bool) {
	have := strings.Fields(m.script(accountScript, v.Service.User, v.Service.Group))
	return slices.Contains(have, "user"), slices.Contains(have, "group")
}

// knock connects from the machine to pairs of a host and a port, and returns the results by "host port": see [probe.Script].
// It returns nil if the machine lacks the programs for that.
func (m *machine) knock(pairs ...string) map[string]string {
	results := make(map[string]string)
	for line := range strings.Lines(m.script(probe.Script, pairs...)) {
		if f := strings.SplitN(strings.TrimSpace(line), " ", 3); len(f) == 3 {
			results[f[0]+" "+f[1]] = f[2]
		} else if f[0] == "unable" {
			return nil
		}
	}
	return results
}

// dataMove returns the move that the data of a server need, or nil.
func (m *machine) dataMove(v inventory.Server, h hostState) *datamove.Move {
	return askFiles(m, "move "+v.Name, func(ctx context.Context, _ transport.Host, v inventory.Server) (*datamove.Move, error) {
		return datamove.Find(ctx, m.on(), v, h.current, h.conf.file)
	}, v)
}

// metaFor returns the mode and owner of a file that belongs to the account of a server.
func (m *machine) metaFor(v inventory.Server, mode fs.FileMode) transport.FileMeta {
	user, group := m.owner(v)
	return transport.FileMeta{Mode: mode, Owner: user, Group: group}
}
