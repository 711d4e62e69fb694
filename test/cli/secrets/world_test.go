// Package secrets plants dummy secrets in every input of zkctl, and searches every output for them.
package secrets

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/targz"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// A world is a home directory with inputs. It collects outputs, and searches them when the test ends.
type world struct {
	t       *testing.T
	home    string
	env     []string
	secrets map[string]string // by name
	inputs  []string          // the files that the test has written

	mu      sync.Mutex
	outputs map[string][]string // by where they come from
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, home: t.TempDir(), secrets: map[string]string{}, outputs: map[string][]string{}}
	w.env = []string{"HOME=" + w.home, "PATH=" + os.Getenv("PATH"), "EDITOR=true"}
	ensemble.Binary(t)
	var wg sync.WaitGroup
	wg.Go(func() { w.watchProcesses(t.Context()) })
	t.Cleanup(func() {
		wg.Wait()
		w.search()
	})
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	testutil.Must(w.t, err)
}

var placeholder = regexp.MustCompile(`<<[\w-]+>>`)

// plant replaces each <<name>> in a text by the secret with that name. No secret has a word that gives it away.
func (w *world) plant(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		if name = strings.Trim(name, "<>"); w.secrets[name] == "" {
			w.secrets[name] = "x7" + rand.Text()[:14]
		}
		return w.secrets[name]
	})
}

// write plants secrets in a text, writes it below the home directory, and returns the path.
func (w *world) write(name, text string) string {
	w.t.Helper()
	file := filepath.Join(w.home, name)
	w.must(errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(w.plant(text)), 0o600)))
	w.inputs = append(w.inputs, file)
	return file
}

func (w *world) collect(where, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outputs[where] = append(w.outputs[where], text)
}

// run runs zkctl in the home directory, and returns its output and exit status. It interrupts it when it prints until.
func (w *world) run(args []string, until string) (string, int) {
	w.t.Helper()
	r := cli.Zkctl{Dir: w.home, Env: w.env, Until: until, Timeout: 2 * time.Minute, Grace: 20 * time.Second}.Run(w.t, args...)
	w.collect(strings.Join(args, " "), r.Out)
	return r.Out, r.Status
}

// zkctl runs a command line that must succeed.
func (w *world) zkctl(line string) string {
	w.t.Helper()
	out, status := w.run(strings.Fields(line), "")
	if status != 0 {
		w.t.Fatalf("zkctl %s: exit status %d\n%s", line, status, out)
	}
	return out
}

// watchProcesses collects command lines, as ps shows them to every user. It can miss a process that ends at once.
func (w *world) watchProcesses(ctx context.Context) {
	looks := make(map[string]int) // by process; a new one may not have its own command line yet
	for tick := time.Tick(50 * time.Millisecond); ; {
		processes, _ := os.ReadDir("/proc") // macOS has none
		for _, p := range processes {
			if looks[p.Name()]++; looks[p.Name()] > 3 {
				continue
			}
			dir, _ := os.Readlink(filepath.Join("/proc", p.Name(), "cwd"))
			line, _ := os.ReadFile(filepath.Join("/proc", p.Name(), "cmdline"))
			if strings.HasPrefix(dir, w.home) || bytes.Contains(line, []byte(w.home)) {
				w.collect("the list of processes", string(line))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// holders matches the files that exist to hold secrets.
var holders = regexp.MustCompile(`/zoo\.cfg(\.\w+)?$|jaas[^/]*$|keytab$|/managed-tls/|/hosts-tls/|/keys/`)

// collectFiles collects all files but the inputs: logs, records, data, backups and the contents of archives. Files that
// exist to hold secrets must not be readable by others, and their private keys become secrets.
func (w *world) collectFiles() {
	w.t.Helper()
	w.must(filepath.WalkDir(w.home, func(file string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && (!d.Type().IsRegular() || strings.HasPrefix(d.Name(), "zkctl") && strings.Contains(file, "/bin/")) {
			return nil
		}
		if err != nil {
			return err
		}
		text, _ := os.ReadFile(file) // a server may have removed it
		switch {
		case holders.MatchString(file), slices.Contains(w.inputs, file):
			w.learnKeys(file, text)
			if info, err := d.Info(); err == nil && info.Mode()&0o004 != 0 && len(w.found(string(text))) > 0 {
				w.t.Errorf("everybody can read %s, which has a secret", file)
			}
		case strings.HasSuffix(file, ".tar.gz"):
			for _, f := range targz.Files(w.t, file) {
				w.collect(filepath.Base(file)+": "+f.Name, f.Text)
			}
		default:
			w.collect(file, string(text))
		}
		return nil
	}))
}

// learnKeys adds the private keys in a file to the secrets.
func (w *world) learnKeys(file string, text []byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") && len(block.Bytes) >= 66 {
			key := block.Bytes[48:66] // within the private part of a P-256 key, and within one line
			w.secrets["the key "+hex.EncodeToString(key[:2])+" in "+file] = string(key)
		}
	}
}

// spellings returns a secret as it is, in hexadecimal, and in base64 at each offset.
func spellings(secret string) []string {
	digits := hex.EncodeToString([]byte(secret))
	all := []string{secret, digits, strings.ToUpper(digits)}
	for skip := range 3 {
		part := secret[skip:]
		all = append(all, base64.StdEncoding.EncodeToString([]byte(part[:len(part)/3*3])))
	}
	return all
}

// found returns the secrets in a text by name, each with the text around it.
func (w *world) found(text string) map[string]string {
	out := make(map[string]string)
	for name, secret := range w.secrets {
		for _, s := range spellings(secret) {
			if i := strings.Index(text, s); i >= 0 {
				out[name] = text[max(0, i-100):min(len(text), i+50)]
			}
		}
	}
	return out
}

func (w *world) search() {
	for where, texts := range w.outputs {
		for name, around := range w.found(strings.Join(texts, "\n")) {
			// Whoever runs server config can read zoo.cfg, and needs to see what a misspelled key is set to.
			if name != "unknown-key" || !strings.HasPrefix(where, "server config") {
				w.t.Errorf("%s has the secret %s: %q", where, name, around)
			}
		}
	}
}

// The search finds a secret in each spelling, wherever it begins.
func TestSearch(t *testing.T) {
	w := &world{secrets: map[string]string{}}
	for _, text := range []string{"<<a>>", "x<<a>>y", "xy<<a>>"} {
		raw := []byte(w.plant(text))
		for _, spelled := range []string{string(raw), hex.EncodeToString(raw), base64.StdEncoding.EncodeToString(raw)} {
			if len(w.found(spelled)) != 1 {
				t.Errorf("%s is not found in %s", raw, spelled)
			}
		}
	}
}
