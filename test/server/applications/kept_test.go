package applications

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// steadySources has programs with one session on each server. In each round, a session sets a watch, writes with the version that
// it has read, and waits for the event. It repeats no request. For each line of its input, a program prints the tally of each session.
const steadySources = "../interop/testdata/"

// optionalLogins edits a secure inventory, so that it has users, but neither TLS nor ACLs.
const optionalLogins = `/^ports:/,/^  managed:/d; /^  required:/d; /^  acls:/,/sasl:app:cdrwa/d`

// longHold edits an inventory, so that servers keep their clients through an election on a busy machine.
const longHold = `s/^config:/&\n  clientHoldTime: 15000/`

// A tally is what has happened to one session.
type tally struct {
	done, failed int  // rounds
	changes      int  // events with a state other than connected, and losses of the LeaderLatch
	leads        bool // it holds the LeaderLatch
}

// A crowd is the programs from steadySources.
type crowd []*process

// startCrowd starts all programs, and waits until their sessions work and one of them holds the LeaderLatch.
func startCrowd(t *testing.T, w *world) crowd {
	t.Helper()
	jars := ensemble.ClassPath(t)
	for _, name := range []string{"curator-client", "curator-framework", "curator-recipes", "guava"} {
		jars += ":" + need.File(t, "/usr/share/java/"+name+".jar", "libcurator-recipes-java")
	}
	j := w.compile(t, steadySources+"SteadyClient.java", jars)

	const cPackages = "gcc libzookeeper-mt-dev"
	need.File(t, "/usr/include/zookeeper/zookeeper.h", cPackages)
	steadyC := filepath.Join(w.dir, "steady")
	testutil.Run(t, exec.Command(need.Program(t, "gcc", cPackages), "-DTHREADED", "-o", steadyC, steadySources+"steady.c", "-lzookeeper_mt", "-lpthread"))

	script, err := filepath.Abs(steadySources + "kazoo_steady.py")
	must(t, err)

	admin := w.session(t)
	const home = "/login"
	_, err = admin.Create(t.Context(), home, nil)
	must(t, err)
	w.secure(t, "app", harness.Exec(t, w.Operator, "cat /root/hosts-secrets/app"))
	withLogin := *j
	withLogin.flags = slices.Concat(j.flags, []string{"-Djava.security.auth.login.config=jaas.conf"})

	servers := strings.Join(w.servers, ",")
	c := crowd{
		w.launchWith(t, "java", "", j.argv("java", "SteadyClient", "java", servers)),
		w.launchWith(t, "java-sasl", "", withLogin.argv("java-sasl", "SteadyClient", "java", strings.Join(w.servers, home+",")+home)),
		w.launchWith(t, "curator", "", j.argv("curator", "SteadyClient", "curator", servers)),
		w.launchWith(t, "kazoo", "", []string{need.Python(t, "kazoo", "python3-kazoo"), script, servers}),
		w.launchWith(t, "c", "", []string{steadyC, servers}),
	}
	c.work(t)

	// From here on, a session that loses its login cannot write.
	must(t, admin.Sync(t.Context(), home))
	names, _, err := admin.Children(t.Context(), home)
	must(t, err)
	if len(names) != len(w.servers) {
		t.Fatalf("%s has %q, want a znode for each server", home, names)
	}
	for _, name := range names {
		_, err := admin.SetACL(t.Context(), home+"/"+name, []client.ACL{{Perms: client.PermAll, ID: client.ID{Scheme: "sasl", ID: "app"}}}, -1)
		must(t, err)
	}
	must(t, admin.Close())

	eventually(t, "a holder of the LeaderLatch", func() error {
		all := c.tallies(t)
		for _, n := range all {
			if n.leads {
				return nil
			}
		}
		return fmt.Errorf("the sessions have %+v", all)
	})
	return c
}

// tallies returns the tally of each session, by its program and its server.
func (c crowd) tallies(t *testing.T) map[string]tally {
	t.Helper()
	all := map[string]tally{}
	for _, p := range c {
		fmt.Fprintln(p.in)
		for _, server := range p.site.servers {
			line, _ := p.next(t, "its tally")
			var n tally
			if _, err := fmt.Sscan(line, &n.done, &n.failed, &n.changes, &n.leads); err != nil {
				t.Fatalf("%s reports %q: %v; see its log below", p.name, line, err)
			}
			all[p.name+" on "+server] = n
		}
	}
	return all
}

// work waits until each session has begun and finished a round.
func (c crowd) work(t *testing.T) (now map[string]tally) {
	t.Helper()
	before := c.tallies(t)
	eventually(t, "a round of each session", func() error {
		now = c.tallies(t)
		for session, n := range now {
			if was := before[session]; n.done < was.done+2 {
				return fmt.Errorf("%s had %+v, and has %+v", session, was, n)
			}
		}
		return nil
	})
	return now
}

// No client notices an upgrade or a rollback. Each one notices a restart that closes its connection.
func TestClientsStayConnected(t *testing.T) {
	sample.Omit(t)
	w := installed(t, "--secure", optionalLogins+"; "+noStalls+"; "+longHold)
	c := startCrowd(t, w)
	before := c.work(t)
	for _, step := range []struct{ command, build string }{{w.nextBuild(t), "next"}, {"rollback", "/usr/local/bin/zkctl"}} {
		out := w.zkctl(t, step.command+" --yes")
		w.requireBuild(t, step.build)
		for session, n := range c.work(t) {
			// The baseline is not zero, because Java reports a login as a state.
			if was := before[session]; n.failed > 0 || n.changes != was.changes || n.leads != was.leads {
				t.Errorf("%s: %s had %+v, and has %+v", step.command, session, was, n)
			}
		}
		if t.Failed() {
			t.Fatal(out, w.zkctl(t, "events"))
		}
	}
	events := w.zkctl(t, "events --kind clients-kept --last 1000")
	if got, want := strings.Count(events, "connected through the restart"), 2*len(w.Servers); got != want {
		t.Errorf("%d events tell of a restart that kept clients, want %d:\n%s", got, want, events)
	}

	w.zkctl(t, closingRestart+" --yes")
	for session, n := range c.work(t) {
		if n.changes == before[session].changes {
			t.Errorf("%s: %s has reported no change", closingRestart, session)
		}
	}
}
