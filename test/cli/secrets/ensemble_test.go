package secrets

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/internal/wire/apps"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sample"
)

// inventory has every kind of secret that an inventory can have or name.
const inventory = `name: %s # <<inventory-comment>>
connection: local
paths: {baseDir: '~/zk/{name}', binary: ~/zk/bin/zkctl}
tls: {managed: true}
auth:
  superUser: admin
  required: true
  users:
    - {name: admin, password: {file: admin}, previousPassword: {env: OLD_ADMIN}}
    - {name: app, password: '${APP}', previousPassword: {file: old-app}}
    - {name: job, password: {command: cat job}}
  servers: {password: {file: servers}}
  acls:
    - {path: /app, acl: ['sasl:app:cdrwa']}
  kerberos: {principal: zookeeper/localhost@EXAMPLE.COM, keytab: server.keytab, config: krb5.conf}
config:
  clientPortAddress: 127.0.0.1
  preAllocSize: 64
  tickTime: 500
  syncLimit: 20
  fastFailover: false
  reconfigEnabled: true
  audit.enable: true
  4lw.commands.whitelist: '*'
  admin.enableServer: true
  plugin.token: <<config-value>>${UNSET:-<<variable-default>>}
  plugin.apiKey: ${API}
  plugin.url: https://bob:<<url>>@127.0.0.1:1/
hosts:
`

// keytab returns a keytab with one key of the type aes128-cts-hmac-sha1-96.
func keytab(key string) string {
	entry := []byte{0, 2}
	for _, s := range []string{"EXAMPLE.COM", "zookeeper", "localhost"} {
		entry = append(append(entry, 0, byte(len(s))), s...)
	}
	entry = append(entry, 0, 0, 0, 1, 0, 0, 0, 1, 1, 0, 17, 0, byte(len(key))) // type of the name, time, version, type and length of the key
	entry = append(entry, key...)
	return string(binary.BigEndian.AppendUint32([]byte{5, 2}, uint32(len(entry)))) + string(entry)
}

// ensembleRows run in this order, with an ensemble that hosts.yaml has installed. changed.yaml has other secrets.
func ensembleRows() []row {
	const degraded = 3
	return slices.Concat(rows(
		"inventory check", "inventory schema", "version", "completion bash", "completion zsh", "completion fish", "man man",
		"plan --diff --verbose -i changed.yaml",
	), plans(
		"install --yes --verbose -i hosts.yaml", "upgrade --dry-run", "reconfig --dry-run",
		"remove zk3 --dry-run", "replace zk3 --dry-run", "rename zk3 zk4 --dry-run", "tls status", "tls enable --diff --dry-run",
		"tls rotate --dry-run", "uninstall --diff --dry-run", "stop --dry-run", "start --dry-run", "restart --dry-run",
	), rows(
		"status --wide", "top --batch --count 1", "leader", "leader move --dry-run", "clients --wide", "sessions --wide", "watches", "ping --count 1",
		"purge --dry-run -i hosts.yaml", "4lw conf", "4lw envi", "clients balance --dry-run",
		"znode create -s /app/n-", "znode whoami", "znode whoami --auth-file login", "znode config", "znode ls -R /", "znode ls2 /", "znode get -s /app", "znode set /app x",
		"znode getAcl /app", "znode setAcl /app sasl:app:cdrwa", "znode getAllChildrenNumber /", "znode stat /app", "znode sync", "znode tree /", "znode du /",
		"znode find /", "znode edit /app", "znode export /app export.json", "znode diff /app export.json", "znode import export.json /imported",
		"znode cp -r --force /app /copy", "znode setquota -n 100 /app", "znode listquota /app", "znode delquota /app", "znode deleteall /imported", "shell whoami",
		"lock /app/lock --acl inherit -- true", "lock ls /app/lock", "elect /app/leader -- true", "elect who /app/leader",
		"register /app/members -- true", "members /app", // true may end before /app/members exists
		"config set /app/config template", "config render template:rendered --once", "bench get --connections 1 --keys 1 --duration 1s --rate 50 --warmup 0s",
	), []row{
		{line: "init --secure --file new/hosts.yaml 127.0.0.1"},
		{line: "doctor --security", costly: true, status: []int{degraded}},
		{line: "doctor", costly: true, status: []int{degraded}}, // it warns if the directory of the test is below /tmp
		{line: "doctor -i changed.yaml", costly: true, status: []int{degraded}},
		{line: "znode mv --force /app/moving /app/moved", before: "znode create /app/moving"},
		{line: "znode delete /app/moved"},
		{line: "znode reconfig --remove 9 -v 1", status: []int{1}}, // the version is wrong
		{line: "znode watch /app/config", until: "/app/config", beside: "znode set /app/config y"},
		{line: "inventory targets", status: []int{1}}, // there is no port for metrics
		{line: "web", until: "http://"},
		{line: "rollback --dry-run", costly: true, status: []int{1}},    // there is no earlier program
		{line: "recover --dry-run", costly: true, status: []int{1}},     // the ensemble has a quorum
		{line: "tls disable --dry-run", costly: true, status: []int{1}}, // the inventory names ports for TLS
		{line: "backup -i hosts.yaml --to backups", costly: true},
		{line: "backup list backups"},
		{line: "backup verify hosts.yaml", status: []int{1}}, // it is no backup
		{line: "znode log -R --diff /app", costly: true},
		{line: "znode get --at now /app", costly: true},
		{line: "znode restore --dry-run --at now /app", costly: true},
		{line: "restore --dry-run zk/zk1/data/version-2/snapshot.0", costly: true, status: []int{1}},
		{line: "install --yes --diff --verbose -i changed.yaml", once: true},
	}, rows(
		"inventory pull localhost --revision 1", "history", "events", "logs", "support-bundle -o bundle.tar.gz",
	))
}

func TestInstalledEnsemble(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	w := newWorld(t)
	ports := freeport.Many(t, 16)
	text := fmt.Sprintf(inventory, fmt.Sprint("secrets", ports[0]))
	for i := range 3 {
		p := ports[5*i:]
		text += fmt.Sprintf("  - {name: zk%d, address: 127.0.0.1, ports: {client: %d, secureClient: %d, quorum: %d, election: %d}, config: {admin.serverPort: %d}}\n",
			i+1, p[0], p[1], p[2], p[3], p[4])
	}
	for name, content := range map[string]string{
		"hosts.yaml": text, "changed.yaml": strings.NewReplacer("config-value", "changed-value", "{file: old-app}", "{file: older-app}").Replace(text),
		"admin": "<<admin>>\n", "old-app": "<<old-app>>\r\n", "older-app": "<<older-app>>", "job": "<<job>>\n", "servers": "<<servers>>\n", "login": "digest:admin:<<admin>>\n",
		"server.keytab": keytab(w.plant("<<keytab>>")), "template": "text\n", "new/empty": "", "backups/empty": "",
		"krb5.conf": fmt.Sprintf("[libdefaults]\ndefault_realm = EXAMPLE.COM\n[realms]\nEXAMPLE.COM = {\nkdc = 127.0.0.1:%d\n}\n", ports[15]),
	} {
		w.write(name, content)
	}
	w.env = append(w.env, w.plant("OLD_ADMIN=<<old-admin>>"), w.plant("APP=<<app>>"), w.plant("API=<<variable>>"))
	t.Cleanup(func() { w.zkctl("uninstall -i changed.yaml --yes --delete-data --revert") })
	w.zkctl("install --yes --diff --verbose -i hosts.yaml")
	w.runRows(ensembleRows())
	w.fetchAll(ports[0], ports[4], "digest admin:<<admin>>", "digest admin:<<wrong-login>>")
	w.collectFiles()
}

// fetchAll collects the answers of a server to every word, and to every route with each login and without one.
func (w *world) fetchAll(clientPort, adminPort int, logins ...string) {
	w.t.Helper()
	for _, word := range server.Words() {
		if word == fourletter.Stmk || word == fourletter.Auth || word == watchquery.Word || word == apps.Word {
			continue // they wait for more input; the routes of the AdminServer have the same answers
		}
		answer, err := fourletter.Client{}.Ask(w.t.Context(), fmt.Sprint("127.0.0.1:", clientPort), word)
		w.must(err)
		w.collect("the word "+word, string(answer))
	}
	routes := []string{"/", "/metrics", "/commands"}
	page, err := os.ReadFile("../../../pkg/server/admin/page/answers.go")
	w.must(err)
	for _, m := range regexp.MustCompile(`"(/page/[\w-]+)"|/commands/\w+`).FindAllStringSubmatch(string(page)+w.fetch(adminPort, "/commands", ""), -1) {
		routes = append(routes, strings.Trim(m[0], `"`)+"?path=/")
	}
	if !slices.Contains(routes, "/commands/initial_configuration?path=/") || !slices.Contains(routes, "/page/znode?path=/") {
		w.t.Fatalf("routes are missing: %q", routes)
	}
	for _, route := range routes {
		for _, login := range append(logins, "") {
			w.fetch(adminPort, route, w.plant(login))
		}
	}
}

// fetch collects the answers of the AdminServer to POST and GET, and returns the last.
func (w *world) fetch(port int, route, login string) (last string) {
	w.t.Helper()
	for _, method := range []string{http.MethodPost, http.MethodGet} {
		var body io.Reader
		if method == http.MethodPost && strings.HasPrefix(route, "/commands/restore") {
			body = strings.NewReader("not a snapshot")
		}
		answer, text := fetch.Do(w.t, method, fmt.Sprintf("http://127.0.0.1:%d%s", port, route), login, body)
		last = string(text)
		w.collect(method+" "+route, fmt.Sprint(answer.Header, last))
	}
	return last
}
