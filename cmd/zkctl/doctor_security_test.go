package main

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/observe"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

// open runs doctor --security, and returns the codes of its findings and its lines for the inventory.
func (r noTerminal) open(flags ...string) (codes []string, lines string) {
	r.t.Helper()
	out, _ := r.zkctl(cmdutil.ExitDegraded, append([]string{"doctor", "--security", "-o", "json"}, flags...)...)
	var report observe.DoctorReport
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Notes) > 0 {
		r.t.Fatal(err, out)
	}
	for _, f := range report.Findings {
		codes = append(codes, f.Code)
	}
	return codes, report.Inventory
}

// The lines that doctor --security prints close what it has found.
func TestDoctorSecurityClosesAnEnsemble(t *testing.T) {
	need.Integration(t)
	testutil.Long(t, "a long test")
	t.Parallel()
	r := noTerminal{t, t.TempDir()}
	exe, inv := realZkctl(t), writeLocal(t, r.home, "hosts.yaml", "  tickTime: 500\n  fastFailover: false\n  admin.enableServer: false\n")
	t.Cleanup(func() { r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "--yes", "--delete-data", "--revert") })
	r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe, "--yes")
	r.zkctl(cmdutil.ExitOK, "znode", "create", "-i", inv, "-p", "/app/config")
	r.zkctl(cmdutil.ExitOK, "znode", "create", "-i", inv, "/public", "x", "world:anyone:r")

	out, _ := r.zkctl(cmdutil.ExitDegraded, "doctor", "--security", "-i", inv)
	match(t, "doctor --security", out, `^  everybody may change /, /app and /zookeeper$`, `^  everybody may read /public$`, `^ensemble shop: 4 findings$`, `^  managed: true$`)
	codes, lines := r.open("-i", inv)
	want := []string{"login-not-required", "znodes-writable", "znodes-readable", "clients-without-tls"}
	if !slices.Equal(codes, want) {
		t.Errorf("%s, want %s", codes, want)
	}

	// Without the hosts, it finds what a client can see.
	port := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	out, _ = r.zkctl(cmdutil.ExitOK, "status", "-i", inv, "-o", "json")
	server := port.FindString(out)
	out, _ = r.zkctl(cmdutil.ExitDegraded, "doctor", "--security", "--servers", server)
	match(t, "with --servers", out, `login-not-required`, `znodes-writable`, `plain-client-port`, `note: the settings and files of`)

	more, secrets := filepath.Join(r.home, "more.yaml"), filepath.Join(r.home, "hosts-secrets")
	err := errors.Join(os.WriteFile(more, []byte(lines), 0o600), os.Mkdir(secrets, 0o700), os.WriteFile(secrets+"/admin", []byte("Dummy-1\n"), 0o600))
	testutil.Must(t, err)
	r.zkctl(cmdutil.ExitOK, "inventory", "check", inv, more)
	r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "-i", more, "--binary", exe, "--yes")
	// The plain port can be closed only now, when there is another one.
	if codes, lines = r.open("-i", inv, "-i", more); !slices.Equal(codes, []string{"plain-client-port"}) {
		t.Errorf("still open: %s\n%s", codes, lines)
	}
	out, _ = r.zkctl(cmdutil.ExitDegraded, "doctor", "--security", "--servers", server)
	if strings.Contains(out, "login-not-required") || strings.Contains(out, "made-up-login") || !strings.Contains(out, "the ACLs were not examined") {
		t.Errorf("with --servers:\n%s", out)
	}
}

// Nothing of an ensemble from init --secure is open, and the user app can change only /app.
func TestDoctorSecurityAfterInitSecure(t *testing.T) {
	need.Integration(t)
	testutil.Long(t, "a long test")
	t.Parallel()
	r := noTerminal{t, t.TempDir()}
	inv, here, ports := filepath.Join(r.home, "hosts.yaml"), filepath.Join(r.home, "here.yaml"), freeport.Many(t, 3)
	r.zkctl(cmdutil.ExitOK, "init", "--secure", "--file", inv, "127.0.0.1")
	text := fmt.Sprintf("name: secure%d\nconnection: local\npaths: {baseDir: ~/zk}\nports: {secureClient: %[1]d, quorum: %d, election: %d}\n"+
		"config: {secureClientPortAddress: 127.0.0.1, preAllocSize: 64, admin.enableServer: false}\n", ports[0], ports[1], ports[2])
	testutil.Must(t, os.WriteFile(here, []byte(text), 0o600))
	t.Cleanup(func() { r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "-i", here, "--yes", "--delete-data") })
	r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "-i", here, "--binary", realZkctl(t), "--yes")
	run := func(want int, line string) string {
		t.Helper()
		out, errOut := r.zkctl(want, append(strings.Fields(line), "-i", inv, "-i", here)...)
		return out + errOut
	}
	app := " -i " + filepath.Join(r.home, "app.yaml")
	writeFiles(t, r.home, map[string]string{"app.yaml": "auth: {login: {user: app}}\n"})
	run(cmdutil.ExitOK, "znode setquota -n 5 /app")
	match(t, "doctor --security", run(cmdutil.ExitOK, "doctor --security"), `: no findings`)
	run(cmdutil.ExitOK, "znode listquota /app"+app)
	for _, line := range []string{
		"create /zookeeper/x", "set /zookeeper x", "setAcl /zookeeper/quota sasl:app:cdrwa", "create /zookeeper/quota/b", "set /zookeeper/quota/app/zookeeper_limits count=9",
	} {
		match(t, line, run(6, "znode "+line+app), `try: the ACL does not allow this for sasl:app; `)
	}
	run(cmdutil.ExitOK, "znode setAcl /zookeeper/quota world:anyone:cdrwa")
	match(t, "doctor --security", run(cmdutil.ExitDegraded, "doctor --security"), `may change /zookeeper/quota$`, `: 1 finding$`)

	writeFiles(t, r.home, map[string]string{"hosts-secrets/admin": "wrong"})
	match(t, "a wrong password", run(cmdutil.ExitDegraded, "doctor --security"), `to examine the ACLs, check the password`, `: not everything could be examined; see the notes$`)

	// The authority is replaced, but this machine has the former one.
	ca := filepath.Join(r.home, "hosts-tls/ca.pem")
	own := testutil.ReadFile(t, ca)
	defer writeFiles(t, r.home, map[string]string{"hosts-tls/ca.pem": string(own)})
	other := httptest.NewTLSServer(nil)
	other.Close()
	writeFiles(t, r.home, map[string]string{"hosts-tls/ca.pem": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate().Raw}))})
	match(t, "another authority", run(7, "znode ls / --timeout 2s"), `try: `+regexp.QuoteMeta(ca)+` may be outdated`)
}
