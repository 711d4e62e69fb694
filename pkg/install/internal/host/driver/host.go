package driver

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Host is the machine of a server.
type Host struct {
	Conn  transport.Host // As root if the inventory says so
	Facts transport.Facts
}

// Run runs a command on the machine as the login user, or as root if the inventory says so. It must leave no process behind.
func (h Host) Run(ctx context.Context, argv ...string) error {
	_, err := h.Conn.Run(ctx, transport.Command{Argv: argv, Brief: true})
	return err
}

// Output runs a command that changes nothing, and returns its output. The exit status is ignored.
func (h Host) Output(ctx context.Context, argv ...string) (string, error) {
	res, err := h.Conn.Run(ctx, transport.Command{Argv: argv, Reads: true})
	var exit *transport.ExitError
	if errors.As(err, &exit) {
		err = nil
	}
	return string(res.Stdout), err
}

// complaint runs a script that prints a line of a log. It gives up soon and silently, because the line only adds to another error.
func (h Host) complaint(ctx context.Context, script string, args ...string) string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	line, _ := h.Output(ctx, transport.Script("read the log", script, args...)...)
	return strings.TrimSpace(line)
}

// Owner returns the account that owns a server's files. It is empty if that is the login user.
func (h Host) Owner(v inventory.Server) (user, group string) {
	if v.Service.User == "" || v.Service.User == h.Facts.User {
		return "", ""
	}
	return v.Service.User, v.Service.Group
}

// As returns a command that runs argv as the server's account, with the server's limit of open files if the host
// permits it.
func (h Host) As(v inventory.Server, argv []string) []string {
	step := transport.Step(argv)
	if user, _ := h.Owner(v); user != "" {
		switch {
		case h.Facts.Tools["runuser"] != "":
			argv = append([]string{"runuser", "-u", user, "--"}, argv...)
		case h.Facts.Tools["setpriv"] != "" && h.Facts.Tools["runuser"] == "" && h.Facts.Tools["su"] == "":
			argv = append([]string{"setpriv", "--reuid", user, "--regid", v.Service.Group, "--init-groups", "--"}, argv...)
		default:
			argv = []string{"su", "-s", "/bin/sh", user, "-c", transport.QuoteAll(argv...)}
		}
	}
	return append(transport.Script(step, LimitScript, strconv.Itoa(v.Service.MaxOpenFiles)), argv...)
}

// LimitScript runs a command with $1 as the limit of open files, or with the highest limit that the host permits.
const LimitScript = `ulimit -n "$1" 2>/dev/null || ulimit -n "$(ulimit -H -n)" 2>/dev/null; shift; exec "$@"`

// Systemd reports whether systemd manages the server.
func (h Host) Systemd(v inventory.Server) bool {
	return v.Service.Manager == inventory.ManagerSystemd || v.Service.Manager == inventory.ManagerAuto && h.Facts.Systemd
}

// LastWords returns the error output of a command in the place of its error.
func LastWords(err error) error {
	if exit, ok := errors.AsType[*transport.ExitError](err); ok && len(exit.Stderr) > 0 {
		return errors.New(strings.ReplaceAll(strings.TrimSpace(string(exit.Stderr)), "\n", "; "))
	}
	return err
}
