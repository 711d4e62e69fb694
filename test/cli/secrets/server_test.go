package secrets

import (
	"fmt"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/pki"
)

// zooCfg has secrets in every spelling that Java's properties allow.
const zooCfg = `# log in with digest:super:<<comment-login>>
! it was <<comment>>
dataDir=%[1]s/data
clientPort=%[2]d
clientPortAddress=127.0.0.1
secureClientPort=%[3]d
secureClientPortAddress=127.0.0.1
admin.serverPort=%[4]d
preAllocSize=64
4lw.commands.whitelist=*
audit.enable=true
java.security.auth.login.config=%[1]s/jaas.conf
authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
ssl.keyStore.location=%[1]s/server.pem
ssl.trustStore.location=%[1]s/ca.pem
ssl.keyStore.password=<<overridden>>
ssl.keyStore.password: <<colon>>
ssl.trustStore.password <<space>>
ssl.quorum.keyStore.p\u0061ssword=<<escape>>
ssl.quorum.trustStore.pass\
  word = <<first-line>>\
  <<second-line>>
DigestAuthenticationProvider.superDigest	super:<<super-digest>>
plugin.login=<<unknown-key>>
`

const javaEnv = `# zkCli.sh addauth digest:super:<<env-comment>>
export KEYSTORE_PASS=<<env-variable>>
LOGIN='a
<<env-second-line>>'
keytool -list -storepass <<storepass>>
SERVER_JVMFLAGS="-Xmx1g -Dagent.license=<<env-property>>"
`

// serverRows run in this order, with the files of TestServerConfiguredByHand.
func serverRows() []row {
	const degraded = 3
	return slices.Concat([]row{{line: "server start-foreground --log-level debug", until: "AdminServer"}}, rows(
		"server print-cmd", "server config", "server config --explain", "server check", "server start --log-level debug", "server status", "server log-level debug",
		"znode create -s /n- x auth::cdrwa --auth-file login", "server restart --log-level debug --log-format json", "server new-key keys",
		"server reload", "server restart --keep-connections",
	), []row{
		{line: "doctor", status: []int{degraded}},
		{line: "doctor --security", status: []int{degraded}},
		{line: "support-bundle -o bundle.tar.gz"},
		{line: "server hand-over --to 2 --yes", status: []int{1}}, // a standalone server has nobody to hand over to
		{line: "server new-certificate keys", status: []int{1}},   // it gets no certificate
		{line: "server backup", status: []int{1}},                 // none is scheduled
		{line: "server stop"},
	}, rows(
		"txnlog dump --data data", "txnlog verify data", "txnlog stats data", "txnlog cut --zxid 2 --dry-run data", "snapshot dump --data data", "snapshot verify data",
		"snapshot stats data", "snapshot diff data/version-2/snapshot.0 data/version-2/snapshot.0", "server replaced", "server replaced list", "purge --dry-run -c zoo.cfg",
	), []row{
		{line: "snapshot create data --to snapshots", once: true},
		{line: "server rejoin --dry-run", status: []int{1}}, // it is not a member of an ensemble
		{line: "server replaced restore none --yes", status: []int{1}},
		{line: "server force-new-ensemble --yes", status: []int{1}},
		{line: "server restore --yes data/version-2/snapshot.0", status: []int{1}},
	})
}

func TestServerConfiguredByHand(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ports, authority := freeport.Many(t, 3), pki.NewAuthority(t, "ca")
	for name, text := range map[string]string{
		"zoo.cfg": fmt.Sprintf(zooCfg, w.home, ports[0], ports[1], ports[2]), "java.env": javaEnv, "keys/empty": "", "snapshots/empty": "", "login": "digest:ann:<<auth-file>>\n",
		"jaas.conf":  `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="<<jaas>>" previous_ann="<<jaas-previous>>"; };`,
		"server.pem": string(authority.Issue(t, pki.Request{Name: "zk", Hosts: []string{"127.0.0.1"}}).StorePEM(t)), "ca.pem": string(authority.CertPEM()),
	} {
		w.write(name, text)
	}
	w.env = append(w.env, w.plant("SERVER_JVMFLAGS=-Dzookeeper.SASLAuthenticationProvider.superPassword=<<jvm-flag>> -Dagent.license=<<jvm-unknown>>"))
	t.Cleanup(func() { w.run([]string{"server", "stop"}, "") })
	w.zkctl("server start --log-level debug")
	w.fetchAll(ports[0], ports[2], "digest ann:<<jaas>>", "digest ann:<<wrong-login>>", "<<no-scheme>>")
	w.zkctl("server stop")
	w.runRows(serverRows())
	w.collectFiles()
}
