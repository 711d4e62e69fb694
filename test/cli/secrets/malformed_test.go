package secrets

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/freeport"
)

// refuses writes each text into a file, and runs command lines of which the first must fail.
func (w *world) refuses(file, before string, texts []string, lines ...string) {
	w.t.Helper()
	for n, text := range texts {
		w.write(file, before+strings.ReplaceAll(text, "<<>>", fmt.Sprintf("<<%s-%d>>", strings.Split(file, ".")[0], n)))
		for i, line := range lines {
			if out, status := w.run(strings.Fields(line), ""); i == 0 && status == 0 {
				w.t.Errorf("zkctl %s accepts %.200q:\n%.200s", line, text, out)
			}
		}
	}
}

// Messages about a mistake like to quote it.
func TestMalformedInventories(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ports := freeport.Many(t, 3)
	hosts := fmt.Sprintf("connection: local\npaths: {baseDir: ~/zk}\nhosts: [{name: zk1, address: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}}]\n", ports[0], ports[1], ports[2])
	const user = "auth:\n  superUser: a\n  users:\n    - name: a\n      "
	w.env = append(w.env, w.plant("BROKEN=<<variable>>\nx"))
	w.refuses("hosts.yaml", hosts, []string{
		user + "password: <<>>", user + "password: [<<>>]", user + "password: {<<>>}", user + "password: {value: <<>>}", user + "password:\n        <<>>",
		user + "password: \"<<>>", user + "password: *<<>>", user + "password: !<<>>", user + "password: a: <<>>", user + "password:<<>>", user + "password <<>>",
		user + "pasword: <<>>", user + "pass: <<>>", user + "password: ${A:-<<>>}", user + "password: {env: A}\n      previousPassword: <<>>",
		user + "password: {file: a, command: echo <<>>}", user + "password: {env: A}\n      password: <<>>",
		"auth: {users: [{name: a, password: <<>>}]}", "auth:\n  users:\n    a: <<>>", "auth:\n  users:\n    - a:<<>>", "auth:\n  servers: <<>>", "auth:\n  servers: {password: <<>>}",
		"auth:\n  acls:\n    - {path: /a, acl: ['digest:a:<<>>']}",
		"config:\n  ssl.keyStore.password: [<<>>]", "config:\n  ssl.keyStore.password: @<<>>", "config:\n  ssl.keyStore.password=<<>>", "config:\n  - ssl.keyStore.password=<<>>",
		"config:\n  ssl.keyStore.password: |\n    <<>>\n    x", "config:\n  ssl.keyStore.password: ${<<>>", "config:\n  ssl.keyStore.password: ${BROKEN}",
		"config:\n\tssl.keyStore.password: <<>>", "config: {ssl.keyStore.password: <<>>, tickTime: x}", "ssl.keyStore.password: <<>>",
	}, "inventory check", "inventory check -o json")

	w.write("hosts.yaml", hosts+user+"password: {file: admin}")
	w.refuses("admin", "", []string{"<<>>\n<<>>\n", "<<>>\x00", "<<>>" + strings.Repeat("x", 1<<20)}, "plan --diff", "znode ls / --timeout 100ms")
	w.write("hosts.yaml", hosts+user+"password: {command: sh print}")
	w.refuses("print", "", []string{"echo <<>>; exit 1", "echo <<>>; echo <<>>; exit 1"}, "plan --diff", "znode ls / --timeout 100ms")
	w.write("hosts.yaml", hosts+"auth:\n  kerberos: {principal: zookeeper/localhost@EXAMPLE.COM, keytab: server.keytab}\n  login: {principal: a@EXAMPLE.COM, keytab: server.keytab, }\n")
	key := w.plant("<<keytab>>")
	w.refuses("server.keytab", "", []string{"<<>>", keytab(key + "more")[:len(keytab(key))+2]}, "plan --diff")
	w.collectFiles()
}

func TestMalformedFilesOfAServer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ports := freeport.Many(t, 2)
	base := fmt.Sprintf("dataDir=%s/data\nclientPort=%d\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\npreAllocSize=64\n", w.home, ports[0])
	t.Cleanup(func() { w.run([]string{"server", "stop"}, "") }) // in case one has started
	w.refuses("zoo.cfg", base, []string{
		`ssl.keyStore.password=<<>>\u12`, "tickTime=2\\\nssl.keyStore.password=<<>>", "tickTime=2 ssl.keyStore.password=<<>>",
		"tickTime=x\nssl.keyStore.password=\"<<>>\"", "tickTime=x\nssl.keyStore.password=<<>> # note", "tickTime=x\nssl.keyStore.password=${<<>>}",
		"tickTime=x\nssl.keyStore.pasword=<<>>", "tickTime=x\nexport KEYSTORE_PASS=<<>>", "tickTime=x\n-Dzookeeper.ssl.keyStore.password=<<>>",
		"tickTime=x\nssl.keyStore.password=<<>>\nssl.keyStore.password=<<>>2", "tickTime=x\nDigestAuthenticationProvider.superDigest=<<>>",
	}, "server start", "server check -o json", "doctor")

	w.write("zoo.cfg", base+"java.security.auth.login.config="+w.home+"/jaas.conf\n")
	w.refuses("jaas.conf", "Server { org.apache.zookeeper.server.auth.DigestLoginModule required ", []string{
		`user_a="<<>>`, `user_a "<<>>"; };`, `user_a="a"<<>>"; };`, `user_a=a <<>>; };`, `user_a="a" "<<>>"; };`, `user_a="a"; user_b="<<>>"; };`,
		`user_a="${<<>>}"; };`, `user_a: <<>>; };`,
	}, "server start", "server check")

	w.write("zoo.cfg", base+fmt.Sprintf("secureClientPort=%d\nsecureClientPortAddress=127.0.0.1\nssl.keyStore.location=%s/key.pem\nssl.keyStore.password=<<store>>\n", ports[1], w.home))
	keys := []string{"<<>>", "-----BEGIN PRIVATE KEY-----\n<<>>\n-----END PRIVATE KEY-----\n", "-----BEGIN ENCRYPTED PRIVATE KEY-----\n<<>>\n-----END ENCRYPTED PRIVATE KEY-----\n"}
	servers := fmt.Sprint(" --timeout 100ms --servers 127.0.0.1:", ports[0])
	w.write("key-password", "<<key-password>>")
	w.refuses("key.pem", "", keys, "server start", "server check", "status --tls-cert key.pem --tls-key-password-file key-password"+servers)

	w.write("zoo.cfg", base)
	for _, flags := range []string{`-Dzookeeper.ssl.keyStore.password="<<open-quote>>`, `-Dzookeeper.ssl.keyStore.password <<no-equals>>`} {
		w.env = append(w.env, w.plant("JVMFLAGS="+flags))
		w.run([]string{"server", "config"}, "")
	}
	w.env = append(w.env, "JVMFLAGS=")
	w.zkctl("server start --log-level debug")
	w.refuses("login", "", []string{"<<>>", "digest <<>>", "ann:<<>>", "digest ann:<<>>", "sasl:ann:<<>>"}, "znode ls / --auth-file login --timeout 5s")
	w.zkctl("support-bundle -o bundle.tar.gz")
	w.collectFiles()
}
