package inplace

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
)

// systemd applies a unit, its credentials and the groups of its account only when it starts a process. So a server notes
// them at its start, and restarts in place only while they are the same.

// A System is where a process learns about its unit.
type System struct {
	Root        fs.FS
	Run         func(argv ...string) (string, error) // returns the output of a program
	Credentials bool                                 // systemd has given the process some
}

// ThisSystem returns the real one.
func ThisSystem() System {
	return System{Root: os.DirFS("/"), Credentials: os.Getenv("CREDENTIALS_DIRECTORY") != "", Run: func(argv ...string) (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the programs are fixed
		cmd.Env, cmd.WaitDelay = []string{"XDG_RUNTIME_DIR=" + os.Getenv("XDG_RUNTIME_DIR")}, time.Second
		out, err := cmd.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
			said, _, _ := strings.Cut(string(exit.Stderr), "\n")
			err = errors.New(said)
		}
		return string(out), err
	}}
}

// changes names the parts of a version, in their order.
func changes() []string {
	return []string{"the unit has changed", "a credential of the unit has changed", "the groups of its account have changed"}
}

// Obstacle returns why a process that was started with this version may differ from a new one, or "".
func (s System) Obstacle(started string) string {
	now, err := s.UnitVersion()
	was, is := strings.Fields(started), strings.Fields(now)
	switch {
	case err != nil:
		return err.Error()
	case len(is) == 0: // it is in no service
		return ""
	case len(was) != len(is):
		return "it is not known what systemd had loaded when it started the process"
	}
	for i := range is {
		if was[i] != is[i] {
			return changes()[i]
		}
	}
	return ""
}

// UnitVersion returns a text that changes with what systemd would give to a new process of this service, or why that is unknown.
func (s System) UnitVersion() (string, error) {
	show, found := s.showCommand()
	if !found {
		return "", nil
	}
	shown, err := s.Run(show...)
	manager, errManager := s.Run(append(show[:len(show)-2:len(show)-2], "--property=Environment")...)
	if err = errors.Join(err, errManager); err != nil {
		return "", fmt.Errorf("systemd cannot be asked what it has loaded (%s)", strings.Split(err.Error(), "\n")[0])
	}
	settings, units := []string{manager}, []string(nil)
	var files []string
	for line := range strings.Lines(shown) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); {
		case key == "NeedDaemonReload" && value == "yes" && !s.reloadIsForOthers(show):
			return "", errors.New("the unit has changed, and needs systemctl daemon-reload")
		case key == "FragmentPath", key == "DropInPaths":
			units = append(units, slices.DeleteFunc(strings.Fields(value), canWait)...)
		case key == "EnvironmentFile", key == "EnvironmentFiles":
			pattern, _, _ := strings.Cut(value, " (ignore_errors=")
			files = append(files, s.glob(pattern)...)
		case strings.HasPrefix(key, "Limit"): // the manager has defaults for them
			settings = append(settings, line)
		}
	}
	for _, file := range slices.Concat(units, files) {
		text, err := s.content(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("the server cannot see whether %s has changed", file)
		}
		settings = append(settings, file, text)
	}
	credentials, err := s.credentials(units)
	if err != nil {
		return "", err
	}
	account, _ := s.Run("id", "-un")
	groups, _ := s.Run("id", "-G", "--", strings.TrimSpace(account)) // an account without a name has none
	return strings.Join([]string{sum(settings...), sum(credentials...), sum(groups)}, " "), nil
}

// reloadIsForOthers is [hostfact.ReloadIsForOthers] for the unit and the options of [System.showCommand].
func (s System) reloadIsForOthers(show []string) bool {
	return hostfact.ReloadIsForOthers(func(argv ...string) string {
		out, _ := s.Run(argv...) // without an answer, the unit counts as changed
		return out
	}, show[len(show)-1], show[1:slices.Index(show, "show")]...)
}

// canWait reports whether a drop-in is zkctl's own for the backups, which is not worth the connections of the clients.
func canWait(file string) bool { return path.Base(file) == "zkctl-backup.conf" }

func sum(texts ...string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", texts)))
}

// showCommand returns the command that describes the innermost service among the control groups of this process.
func (s System) showCommand() (argv []string, found bool) {
	groups, _ := fs.ReadFile(s.Root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		switch dir, name := path.Split(strings.TrimSpace(line)); {
		case !strings.HasSuffix(name, ".service"):
		case strings.Contains(dir, "/user@"):
			return []string{"systemctl", "--user", "show", "--", name}, true
		default:
			return []string{"systemctl", "show", "--", name}, true
		}
	}
	return nil, false
}

// glob returns the files of a pattern, or the pattern if it has none.
func (s System) glob(pattern string) []string {
	if files, _ := fs.Glob(s.Root, strings.TrimPrefix(pattern, "/")); len(files) > 0 {
		return files
	}
	return []string{pattern}
}

// credentials describes the files from which systemd loads credentials. systemctl does not show them, so they are taken from
// the files of the unit.
func (s System) credentials(units []string) (described []string, err error) {
	unknown := errors.New("the server cannot see whether the credentials of the unit have changed")
	if !s.Credentials {
		return nil, nil
	}
	for _, unit := range units {
		text, err := fs.ReadFile(s.Root, strings.TrimPrefix(unit, "/"))
		if err != nil {
			return nil, unknown
		}
		for line := range strings.Lines(string(text)) {
			key, value, _ := strings.Cut(line, "=")
			if key, value = strings.TrimSpace(key), strings.TrimSpace(value); value == "" || key != "ImportCredential" && !strings.HasPrefix(key, "LoadCredential") {
				continue
			}
			_, file, _ := strings.Cut(value, ":")
			content, err := s.content(file)
			if err != nil || !path.IsAbs(file) {
				return nil, unknown
			}
			described = append(described, content)
		}
	}
	return described, nil
}

// content returns the content of a regular file, or what shows a change of it if only root may read it.
func (s System) content(file string) (string, error) {
	file = strings.TrimPrefix(file, "/")
	info, err := fs.Stat(s.Root, file)
	switch {
	case err != nil:
		return "", err
	case info.Mode()&fs.ModeDevice != 0: // a drop-in is masked
		return "", nil
	case !info.Mode().IsRegular():
		return "", fs.ErrInvalid
	}
	if text, err := fs.ReadFile(s.Root, file); err == nil {
		return string(text), nil
	}
	inode := uint64(0)
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		inode = st.Ino
	}
	return fmt.Sprint(inode, info.Size(), info.ModTime().UnixNano()), nil
}
