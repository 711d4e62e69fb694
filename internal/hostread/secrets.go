package hostread

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Security is what the security check needs of a host.
type Security struct {
	Err      error          // why the other fields are unknown
	Config   *config.Config // with the options of the process
	Changed  bool           // zoo.cfg was written after the server had started
	Logins   []jaas.Section // of its JAAS file: for clients, for servers, and its own; nil without a valid file
	Readable []string       // files with secrets that every account can read
}

func (f *Facts) readChanged(o output) { f.Security.Changed = o.Body != "" && f.PID != 0 }

// readOptions parses zoo.cfg with the options of the process. Its faults are those of the section zoo.cfg.
func (f *Facts) readOptions(o output) {
	args, environ := f.args, strings.Split(o.Body, "\n")
	if f.PID == 0 {
		args, environ = nil, nil
	}
	f.Security.Config, _ = ParseConfig(f.Config.File, f.zooCfg.Body, f.dynamic.Body, Options(args, environ, f.Apache)...)
}

// Options returns the settings that a server has beside zoo.cfg, from the arguments and the environment of its process.
func Options(args, environ []string, java bool) (out []config.Source) {
	if java { // its default differs
		out = append(out, config.Source{Properties: []config.Property{{Key: "admin.serverAddress", Value: "0.0.0.0"}}})
	}
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "SERVER_JVMFLAGS", "JVMFLAGS"} {
		// zkctl reads the last two itself. Apache's script puts them on the command line.
		if at := slices.IndexFunc(environ, func(v string) bool { return strings.HasPrefix(v, name+"=") }); at >= 0 && java == (name == "JAVA_TOOL_OPTIONS") {
			props, _ := config.ParseJVMFlags(environ[at][len(name)+1:]) // the server has accepted them
			out = append(out, config.Source{Name: name, Java: true, Properties: props})
		}
	}
	line := config.Source{Name: "-D", Java: java}
	for i, word := range args {
		if text, ok := strings.CutPrefix(word, "-D"); ok || i > 0 && args[i-1] == "-D" {
			if p, err := config.ParseDefinition(strings.TrimPrefix(text, "=")); err == nil && text != "" {
				line.Properties = append(line.Properties, p)
			}
		}
	}
	return append(out, line)
}

// readableScript prints those of its arguments that every account can read: the file, and all directories above it, let
// others in. Relative paths start at the directory $1.
const readableScript = `cd "$1" 2>/dev/null; shift
for f; do
  p=$(readlink -f -- "$f") && [ -n "$(find "$p" -prune -type f -perm -004)" ] || continue
  while p=${p%/*}; [ -n "$p" ]; do [ -n "$(find "$p" -prune -perm -001)" ] || continue 2; done
  printf '%s\n' "$f"
done 2>/dev/null; :`

// readSecrets reads the JAAS file that the configuration names, and who can read the files that both name.
func (f *Facts) readSecrets(ctx context.Context, h transport.Host) error {
	s := &f.Security
	switch {
	case f.zooCfg.denied(), f.zooCfg.Heading == "" && f.Denied != "":
		return &problem.Problem{Op: "read " + f.Config.File + " on", On: h.Name(), Err: syscall.EACCES}
	case f.zooCfg.Heading == "":
		return &problem.Problem{Op: "read " + f.Config.File + " on", On: h.Name(), Err: syscall.ENOENT}
	case s.Config == nil:
		return errors.New(f.Config.File + " is not valid")
	}
	s.Changed = s.Changed && !s.Config.ReconfigEnabled
	files := secretFiles(s.Config)
	if login := strings.TrimPrefix(strings.TrimPrefix(s.Config.SASL.JAASFile, "="), "file:"); login != "" {
		text, _ := h.ReadFile(ctx, login) // a server that runs could read it
		files = append(append(files, login), s.readJAAS(text)...)
	}
	if login := s.Config.QuorumAuth.JAASFile; login != "" {
		files = append(files, login)
	}
	argv := transport.Script("look for readable secrets", readableScript, fmt.Sprintf("/proc/%d/cwd", f.PID))
	res, err := h.Run(ctx, transport.Command{Argv: append(argv, slices.Compact(slices.Sorted(slices.Values(files)))...), Reads: true})
	s.Readable = strings.FieldsFunc(string(res.Stdout), func(r rune) bool { return r == '\n' })
	return err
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

// readJAAS sets Logins, and returns their keytabs.
func (s *Security) readJAAS(text []byte) (keytabs []string) {
	file, err := jaas.Parse("", text)
	if err != nil {
		return nil
	}
	for _, name := range []string{s.Config.SASL.ServerContext, s.Config.QuorumAuth.ServerContext, s.Config.QuorumAuth.LearnerContext} {
		section, _ := file.Section(name)
		s.Logins = append(s.Logins, section)
		for _, m := range section.Modules {
			for _, o := range m.Options {
				if o.Key == "keyTab" {
					keytabs = append(keytabs, strings.TrimPrefix(o.Value, "file:"))
				}
			}
		}
	}
	return keytabs
}
