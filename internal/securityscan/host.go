package securityscan

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/daemon"
)

// readableScript prints those of its arguments that every account can read: the file, and all directories above it, let
// others in. Relative paths start at the directory $1.
const readableScript = `cd "$1" 2>/dev/null; shift
for f; do
  p=$(readlink -f -- "$f") && [ -n "$(find "$p" -prune -type f -perm -004)" ] || continue
  while p=${p%/*}; [ -n "$p" ]; do [ -n "$(find "$p" -prune -perm -001)" ] || continue 2; done
  printf '%s\n' "$f"
done 2>/dev/null; :`

// ReadHost reads what a server runs with. found is what doctor has read of the host.
func ReadHost(ctx context.Context, h transport.Host, found *doctor.Host) Host {
	file, proc := found.Config.File, fmt.Sprintf("/proc/%d", found.PID)
	text, err := h.ReadFile(ctx, file)
	if err != nil {
		return Host{Err: err}
	}
	// A server that does not run has no options, and neither has one on a system without /proc.
	cmdline, _ := h.ReadFile(ctx, proc+"/cmdline")
	environ, _ := h.ReadFile(ctx, proc+"/environ")
	cfg := parseConfig(file, text, found, propertySources(string(cmdline), string(environ), found.Apache))
	if cfg == nil {
		return Host{Err: errors.New(file + " is not valid")}
	}
	out := Host{Config: cfg}
	written, err1 := h.Stat(ctx, file)
	ofStart := path.Join(cfg.DataDir, daemon.PIDFileName) // a restart in place keeps the process, and writes this file again
	if pid, _ := h.ReadFile(ctx, ofStart); strings.TrimSpace(string(pid)) != strconv.Itoa(found.PID) {
		ofStart = proc
	}
	started, err2 := h.Stat(ctx, ofStart)
	out.Changed = err1 == nil && err2 == nil && !cfg.ReconfigEnabled && written.ModTime.After(started.ModTime)

	files := secretFiles(cfg)
	if login := strings.TrimPrefix(strings.TrimPrefix(cfg.SASL.JAASFile, "="), "file:"); login != "" {
		text, _ := h.ReadFile(ctx, login) // a server that runs could read it
		var keytabs []string
		out.Previous, keytabs = readJAAS(text, cfg)
		out.Digests = digestsOf(text, cfg)
		files = append(append(files, login), keytabs...)
	}
	files = slices.Compact(slices.Sorted(slices.Values(files)))
	res, err := h.Run(ctx, transport.Command{Argv: append(transport.Script("look for readable secrets", readableScript, proc+"/cwd"), files...), Reads: true})
	if err != nil {
		return Host{Err: err}
	}
	out.Readable = strings.FieldsFunc(string(res.Stdout), func(r rune) bool { return r == '\n' })
	return out
}

// parseConfig parses a zoo.cfg of another machine. Its faults are findings of plain doctor.
func parseConfig(file string, text []byte, found *doctor.Host, sources []config.Source) *config.Config {
	if bytes.Contains(text, []byte("dynamicConfigFile")) { // it must not be looked for on this machine
		text = bytes.ReplaceAll(text, []byte("dynamicConfigFile"), []byte("#"))
		text = append(text, "\n"+found.Config.Members...)
	}
	if found.Apache { // its default differs
		sources = slices.Insert(sources, 0, config.Source{Properties: []config.Property{{Key: "admin.serverAddress", Value: "0.0.0.0"}}})
	}
	cfg, _, _ := config.Parse(file, bytes.NewReader(text), sources...)
	return cfg
}

// propertySources returns the system properties of a process, from its files in /proc.
func propertySources(cmdline, environ string, java bool) []config.Source {
	var out []config.Source
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "SERVER_JVMFLAGS", "JVMFLAGS"} {
		// zkctl reads the last two itself. Apache's script puts them on the command line.
		if _, rest, set := strings.Cut("\x00"+environ, "\x00"+name+"="); set && java == (name == "JAVA_TOOL_OPTIONS") {
			value, _, _ := strings.Cut(rest, "\x00")
			props, _ := config.ParseJVMFlags(value) // the server has accepted them
			out = append(out, config.Source{Name: name, Java: true, Properties: props})
		}
	}
	line := config.Source{Name: "-D", Java: java}
	for word := range strings.SplitSeq(strings.ReplaceAll(cmdline, "\x00-D\x00", "\x00-D"), "\x00") {
		if text, ok := strings.CutPrefix(word, "-D"); ok {
			if p, err := config.ParseDefinition(strings.TrimPrefix(text, "=")); err == nil {
				line.Properties = append(line.Properties, p)
			}
		}
	}
	return append(out, line)
}

// secretFiles returns the files with keys and passwords that a configuration names, and itself if it has a secret.
func secretFiles(c *config.Config) []string {
	var files []string
	for _, t := range []config.TLS{c.TLS, c.QuorumTLS, c.MetricsTLS} {
		files = append(files, t.KeyStore.Location, t.KeyStore.PasswordPath, t.ClientKeyStore.Location, t.ClientKeyStore.PasswordPath)
	}
	for key, value := range c.Raw {
		if value != "" && secret.In(key, value) {
			files = append(files, c.File)
		}
	}
	return slices.DeleteFunc(files, func(f string) bool { return f == "" })
}

// readJAAS returns the users with a previous password in the server's sections of a JAAS file, and its keytabs.
func readJAAS(text []byte, c *config.Config) (previous, keytabs []string) {
	file, err := jaas.Parse("", text)
	if err != nil {
		return nil, nil
	}
	for _, name := range []string{c.SASL.ServerContext, c.QuorumAuth.ServerContext, c.QuorumAuth.LearnerContext} {
		section, _ := file.Section(name)
		users, _ := section.Previous()
		previous = append(previous, slices.Sorted(maps.Keys(users))...)
		for _, m := range section.Modules {
			for _, o := range m.Options {
				if o.Key == "keyTab" {
					keytabs = append(keytabs, strings.TrimPrefix(o.Value, "file:"))
				}
			}
		}
	}
	return previous, keytabs
}

// digestsOf returns [Host].Digests for a JAAS file.
func digestsOf(text []byte, c *config.Config) map[string][]string {
	file, err := jaas.Parse("", text)
	if err != nil || !c.SASL.AcceptDigestLogin {
		return nil
	}
	section, _ := file.Section(c.SASL.ServerContext)
	users, _ := section.Users() // the server has accepted them
	previous, _ := section.Previous()
	out := make(map[string][]string)
	for _, passwords := range []map[string]string{users, previous} {
		for user, password := range passwords {
			out[user] = append(out[user], auth.Digest(c.DigestAlg, user+":"+password))
		}
	}
	return out
}

// ReadLocal returns the files with secrets that an inventory names on this machine, and that every account can read.
func ReadLocal(servers []inventory.Server) []string {
	var files []string
	for _, v := range servers {
		files = append(files, v.Auth.Kerberos.Keytab, v.Auth.Login.Keytab, v.TLS.Key, v.TLS.KeyPasswordFile)
		for _, s := range v.Secrets() {
			files = append(files, s.File)
		}
		if own := v.TLS.Servers; v.TLS.IsOwn() {
			files = append(files, cmp.Or(own.Key, own.Cert), own.KeyPasswordFile)
		}
		if v.TLS.IsManaged() {
			files = append(files, v.TLS.Cert, strings.TrimSuffix(v.TLS.CA, ".pem")+".key")
		}
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(files))), func(file string) bool {
		info, err := os.Stat(file)
		return err != nil || info.Mode()&0o004 == 0
	})
}
