package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/testbed"
)

// An operator who has only the inventory repairs an ensemble with logins, ACLs, and no port without TLS.
func TestSecondOperator(t *testing.T) {
	t.Parallel()
	for clientAuth, lacks := range map[string][]string{"want": {"hosts-tls"}, "need": {"hosts-tls/ca.key", "hosts-tls/operator.pem"}} {
		t.Run(clientAuth, func(t *testing.T) {
			keys := "  ssl.clientAuth: " + clientAuth + "\ntls: {managed: true}\nports: {secureOnly: true}\n" +
				"auth: {required: true, superUser: admin, servers: {password: {file: servers}}, users: [{name: admin, password: {file: admin}}], acls: [{path: /app, acl: ['sasl:admin:cdrwa']}]}"
			d := newDesk(t, 3)
			forget := func(names ...string) {
				for _, name := range names {
					must(t, os.RemoveAll(d.beside(name)))
				}
			}
			d.write(keys, "")
			writePasswords(t, d.file, "1", "admin", "servers")
			d.run(0, "install --yes")
			forget(append(lacks, "admin", "servers")...)
			says(t, d.run(0, "status").All(), "HEALTHY", "asked on their hosts")
			says(t, d.try("doctor"), "the client port of zk3 is not reachable from here")
			d.run(0, "restart --yes")

			d.server("stop", 3)
			must(t, os.RemoveAll(d.path(3, "")))
			d.await("status", "DEGRADED", 1)
			const add = " --authority --only zk1,zk2"
			says(t, d.run(1, "replace zk3 --yes").All(), "zkctl tls rotate -i ", "hosts.yaml"+add)
			d.write(keys, "3")
			d.run(0, "tls rotate"+add+" --yes")
			d.write(keys, "")
			says(t, d.run(0, "replace zk3 --yes").All(), "the new authority signs", "3 of 3 servers serve")

			forget("hosts-tls")
			d.run(0, "remove zk3 --yes")
			d.server("stop", 2)
			d.ports = d.ports[:2]
			d.write(keys, "2")
			d.await("status", "NOT SERVING", 1)
			d.run(0, "recover --yes")
			d.run(0, "status")
		})
	}
}

// Such an operator also gives the place of a dead host to a new machine.
func TestSecondOperatorReplacesMachine(t *testing.T) {
	w := boot(t, testbed.Plain, 4)
	hosts := w.Servers
	spec := inventorySpec{hosts: hosts[:3], ssh: "user: root, connectTimeout: 5s", extra: "tls: {managed: true}\n" + deskLogins}
	own, copied := w.inventory(t, spec), w.inventory(t, spec)
	writePasswords(t, own, "1", "admin", "app")
	w.SetUp().OK(t, "install", "-i", own, "--yes")
	w.OK(t, "znode", "create", "/a", "kept", "-i", own)
	w.SetUp().OK(t, "stop", "--only", hosts[2].Name, "-i", own, "--yes")
	must(t, hosts[2].Unplug(t.Context()))

	spare := hosts[3].Addr.String()
	replace := []string{"replace", hosts[2].Name, "--address", spare, "-i", copied, "--yes"}
	add := "tls rotate -i " + copied + " --authority --only " + hosts[0].Name + "," + hosts[1].Name
	says(t, w.Exits(t, 1, replace...).Stderr, add)
	w.OK(t, append(strings.Fields(add), "--yes")...)
	says(t, w.OK(t, replace...).All(), "the new authority signs", "3 of 3 servers serve")
	says(t, w.OK(t, "znode", "get", "/a", "--servers", spare).Stdout, "kept")
}

func TestKeytabIsTriedBeforeRestarts(t *testing.T) {
	const principal = "zookeeper/127.0.0.1"
	d, k := newDesk(t, 3), kdc.Start(t, kdc.Options{})
	outdated := k.Keytab(principal)
	current := k.NewKeys(principal)
	d.withKeytab(k, current)
	d.run(0, "install --yes")
	d.withKeytab(k, outdated)
	says(t, d.run(1, "install --yes").All(), "might not form again", "wrong keytab")
	d.run(0, "status")
	d.withKeytab(k, current)
	d.run(0, "install --yes --revert")

	must(t, os.Remove(current)) // a repair keeps the keytabs of the hosts
	d.run(0, "remove zk3 --yes")
	k.Stop()
	d.server("check", 1)
}

func TestDoctorFindsRemovedPasswords(t *testing.T) {
	d := installedDesk(t, 1, deskLogins)
	d.run(0, "znode create /open x world:anyone:cdrwa")
	for path, version := range map[string]string{"/open/former": "0", "/present": "1"} {
		d.run(0, "znode create "+path+" x sasl:app:cdrwa,digest:"+auth.Digest("", "app:"+passwordOf("app", version))+":cdrwa")
	}
	found := d.run(3, "doctor --security").All()
	says(t, found, "a removed password of app still opens /open/former")
	saysNot(t, found, "/present")
}
