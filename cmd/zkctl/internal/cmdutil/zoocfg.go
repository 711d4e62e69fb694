package cmdutil

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// InstalledConfig is the zoo.cfg of a server that zkctl installed with the default paths.
const InstalledConfig = "/etc/zkctl/zoo.cfg"

// Where zkServer.sh finds zoo.cfg.
const (
	cfgFileEnv = "ZOOCFG"
	cfgDirEnv  = "ZOOCFGDIR"
)

// ZooCfg returns the zoo.cfg that the environment names, and whether it names one. A name
// without a directory is in $ZOOCFGDIR, as for zkServer.sh.
func (e Environment) ZooCfg() (path string, named bool) {
	file, dir := e.Getenv(cfgFileEnv), e.Getenv(cfgDirEnv)
	if own := e.Getenv("ZKCTL_ZOOCFG"); own != "" && file == "" && dir == "" {
		return own, true
	}
	path = cmp.Or(file, "zoo.cfg")
	if dir != "" && !strings.Contains(path, "/") {
		path = filepath.Join(dir, path)
	}
	return path, file != "" || dir != ""
}

// OwnZooCfg is [Environment.ZooCfg] for commands that only read. If the environment names no file, as under sudo, and the
// current directory has none, it returns that of an installation with the default paths.
func (e Environment) OwnZooCfg() string {
	path, named := e.ZooCfg()
	if _, err := os.Stat(path); named || err == nil {
		return path
	}
	if _, err := os.Stat(InstalledConfig); err != nil {
		return path
	}
	return InstalledConfig
}

// FindClientPort sets the client port of this host's server from its line of the member list,
// if zoo.cfg does not have it.
func FindClientPort(cfg *config.Config) error {
	_, err := cfg.ReadMyID()
	if cfg.ClientPort != 0 || cfg.SecureClientPort != 0 {
		return nil // whatever else is wrong
	}
	if err == nil {
		return errors.New(cfg.File + " names no port for clients")
	}
	// Without access to myid, the port is known if all members have the same.
	for _, s := range cfg.Servers {
		if s.ClientPort == 0 || s.ClientHost != cfg.Servers[0].ClientHost || s.ClientPort != cfg.Servers[0].ClientPort {
			return err
		}
		cfg.ClientPortAddress, cfg.ClientPort = s.ClientHost, s.ClientPort
	}
	return nil
}

// Faulty converts the error of an invalid configuration into a problem. If there is only
// one fault, its remedy is that of the problem.
func Faulty(op string, err error) error {
	var faults config.Faults
	if !errors.As(err, &faults) || len(faults) != 1 {
		return &problem.Problem{Op: op, Err: err}
	}
	f := faults[0]
	do := f.Do
	f.Do = ""
	return &problem.Problem{Op: op, Err: f, Do: do}
}

// ZooCfgOf returns the zoo.cfg of the server that uses a data directory, or "" if it is neither the one that the
// environment names nor at the default place of an installation.
func (e Environment) ZooCfgOf(dataDir string) string {
	file, _ := e.serverWith(dataDir, func(cfg *config.Config) string { return cfg.DataDir })
	return file
}

// DataDirOf returns the data directory of the server that uses a log directory. It is "" as for [Environment.ZooCfgOf].
func (e Environment) DataDirOf(logDir string) string {
	if _, cfg := e.serverWith(logDir, func(cfg *config.Config) string { return cfg.DataLogDir }); cfg != nil {
		return cfg.DataDir
	}
	return ""
}

// serverWith returns the zoo.cfg in which a setting is a directory, or the parent of a version-2.
func (e Environment) serverWith(dir string, setting func(*config.Config) string) (string, *config.Config) {
	var files []string
	if named, ok := e.ZooCfg(); ok {
		files = append(files, named)
	}
	for _, pattern := range []string{"/etc/zkctl/zoo.cfg", "/etc/zkctl/*/zoo.cfg"} {
		found, _ := filepath.Glob(pattern) // the patterns are valid
		files = append(files, found...)
	}
	if filepath.Base(dir) == storage.VersionDir {
		dir = filepath.Dir(dir)
	}
	is, err := os.Stat(dir)
	if err != nil {
		return "", nil
	}
	for _, file := range files {
		cfg, _, _ := config.Load(file) // other mistakes in it do not matter
		if cfg == nil {
			continue
		}
		if has, err := os.Stat(setting(cfg)); err == nil && os.SameFile(has, is) {
			return file, cfg
		}
	}
	return "", nil
}
