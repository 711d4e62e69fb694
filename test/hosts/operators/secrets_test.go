package operators

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/client"
)

// firstSecured is the first seed in which prod has TLS and logins. Like those from firstAdopted, these seeds have their own
// layouts and more kinds of steps.
const firstSecured = 500_001

func (w *world) secured() bool { return w.seed >= firstSecured && !w.adopted() }

func securedLayouts() []*layout {
	prod := usual("prod", "zk", false)
	prod.secured = true
	return []*layout{{prod: prod, staging: usual("staging", "zk", false), offset: 3}}
}

// security is the part of an inventory for TLS and logins. The writers need neither.
const security = `tls: {managed: true}
auth:
  superUser: admin
  users:
    - {name: admin, password: {file: hosts-secrets/admin}}
    - {name: app, password: {file: hosts-secrets/app}}
  servers: {password: {file: hosts-secrets/servers}}
`

const firstPassword = "password-0"

// secrets is what the test knows about the passwords of the user app of prod.
type secrets struct {
	current string
	retired []string // all members were seen to refuse them
	missing bool     // the present operator has only the inventory
}

func (w *world) writePassword(user, password string) { w.write("prod/hosts-secrets/"+user, password) }

func (w *world) createSecrets() {
	if w.secured() {
		w.writePassword("app", firstPassword)
		w.writePassword("admin", "of-admin")
		w.writePassword("servers", "of-the-servers")
	}
}

// copySecrets copies the passwords and the authority, with their modes, between working directories.
func (w *world) copySecrets(from, to string) {
	if w.secured() {
		must(w.t, exec.Command("cp", "-a", filepath.Join(from, "prod"), to).Run())
	}
}

func secretKinds() []kind {
	return []kind{
		{"install with another password", func(w *world, c *cluster) int {
			return weigh(c.view.whole && c.unfinished == nil, weigh(len(w.secrets.retired) == 0, 60, 5), 0)
		}, (*world).changePassword},
		{"a command with old secrets", func(w *world, c *cluster) int {
			return weigh(len(w.secrets.retired) > 0 && !c.removed, 60, 0)
		}, (*world).useOldSecrets},
		{"a command without secrets", func(_ *world, c *cluster) int { return weigh(c.removed, 0, 25) }, (*world).useNoSecrets},
	}
}

func (w *world) changePassword(c *cluster) {
	old := w.secrets.current
	w.secrets.current = fmt.Sprint("password-", w.step)
	w.tell("the user app gets %s", w.secrets.current)
	w.writePassword("app", w.secrets.current)
	if r := w.operate(c, c.current(), "install"); r.outcome != done || !c.view.whole {
		return
	}
	if len(w.accepting(c, w.secrets.current)) == 0 {
		w.fail("no server accepts the new password")
	}
	w.secrets.retired = append(w.secrets.retired, old)
	w.checkPasswords(c)
}

func (w *world) useOldSecrets(c *cluster) {
	old := pick(w, w.secrets.retired)
	w.tell("a colleague still has %s", old)
	w.writePassword("app", old)
	w.standIn(c)
	w.writePassword("app", w.secrets.current)
}

func (w *world) useNoSecrets(c *cluster) {
	w.tell("a colleague has neither the passwords nor the authority")
	dir := filepath.Join(w.dir, c.label)
	must(w.t, os.Rename(dir, dir+".away"))
	w.secrets.missing = true
	w.standIn(c)
	w.secrets.missing = false
	must(w.t, os.RemoveAll(dir))
	must(w.t, os.Rename(dir+".away", dir))
}

// standIn types what a colleague on call might.
func (w *world) standIn(c *cluster) {
	switch {
	case len(c.view.serving) == 0:
		w.operate(c, c.current(), pick(w, []string{"recover", "recover", "start"}))
	case w.chance(weigh(c.view.whole, 30, 80)):
		w.replace(c)
	default:
		w.operate(c, c.current(), pick(w, []string{"install", "install", "restart"}))
	}
}

var namesSecrets = regexp.MustCompile(`hosts-(secrets|tls)`)

// addsAuthority matches the advice for a repair without the key of the authority.
var addsAuthority = regexp.MustCompile(`zkctl tls rotate -i \S+ --authority --only \S+`)

// checkSecrets checks that a repair has not failed for lack of secrets, and that no command has brought a password back.
func (w *world) checkSecrets(cmd command, r result) {
	if !cmd.c.secured {
		return
	}
	if cmd.c.removed { // the next installation may be a new ensemble
		w.secrets.retired = nil
	}
	if step := addsAuthority.FindString(r.text); w.secrets.missing && r.outcome == refused && step != "" {
		// A new host needs a certificate. The step is only planned, because the other operator would need its result.
		if planned := w.run("zkctl tls rotate " + step[strings.Index(step, "--authority"):] + " --dry-run -i " + w.save(cmd.c, cmd.c.current())); planned.Code != 0 {
			w.complain("zkctl refuses the way to a certificate that it has advised")
		}
	} else if w.secrets.missing && verb(cmd.line) != "install" && r.outcome != done && namesSecrets.MatchString(r.text) {
		w.complain("a repair needs secrets that only another operator has")
	}
	w.checkPasswords(cmd.c)
}

func (w *world) checkPasswords(c *cluster) {
	for _, password := range w.secrets.retired {
		if hosts := w.accepting(c, password); len(hosts) > 0 && c.unfinished == nil {
			w.fail("retired password: %s works again on %s", password, names(hosts))
		}
		w.reach.checked("looks for a retired password", 1)
	}
}

// accepting returns the members on which app can log in with a password.
func (w *world) accepting(c *cluster, password string) []*host {
	return where(w.members(c), func(h *host) bool {
		if !slices.Contains(c.view.serving, h) {
			return false
		}
		ctx, cancel := context.WithTimeout(w.t.Context(), answerLimit)
		defer cancel()
		session, err := client.Open(ctx, client.Config{
			Servers: []string{c.writers[h.index].address()}, Dial: w.fixture.Controller().Dial, SASL: &client.SASL{User: "app", Password: password},
		})
		if err == nil {
			session.Leave()
		}
		return err == nil
	})
}
