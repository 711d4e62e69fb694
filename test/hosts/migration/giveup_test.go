package migration

import (
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
)

// A migration that fails early leaves the program on a host, and no record. The way back must still leave the host as the inventory
// describes it.
func TestGivingUpBeforeTheRecord(t *testing.T) {
	for i, name := range []string{"cron", "systemd"} {
		t.Run(name, func(t *testing.T) {
			sample.Omit(t)
			sample.Rotate(t, i, 2)
			j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Servers: 1, Plain: name == "cron"},
				`printf '#!/bin/sh\necho no accounts today >&2; exit 1\n' >/usr/sbin/useradd`)
			j.adopt()
			j.expect(0, "migrate --back --yes", "nothing to do") // the host has no program that could purge
			j.expect(1, "migrate --yes", "no accounts today")
			j.everywhere("test -x /usr/local/bin/zkctl; test ! -e /etc/zkctl/migration.json")

			j.everywhere("mv /etc/zookeeper/conf/zoo.cfg /root")
			j.expect(0, "migrate --back --dry-run") // a server that needs no turn must not block the way back
			j.everywhere("mv /root/zoo.cfg /etc/zookeeper/conf")

			j.expect(0, "migrate --back --yes", "try the purge")
			j.runsOn(j.Servers, oldServer)
			testutil.Lacks(t, j.sh("zkctl doctor -i hosts.yaml || test $? = 3"), "purge-not-scheduled")
			j.expect(0, "plan", "nothing to do")
			j.expect(0, "migrate --back --yes", "nothing to do")
		})
	}
}

// The host that ended the migration cannot take its schedule. The server that was replaced must go back nevertheless.
func TestGivingUpBesideAFaultyHost(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Plain: true}, "")
	j.adopt()
	j.setUp().expect(0, "migrate --yes --only h1")
	harness.Exec(t, j.Servers[1], `printf '#!/bin/sh\necho no accounts today >&2; exit 1\n' >/usr/sbin/useradd`)
	j.expect(1, "migrate --yes --only h2", "no accounts today")

	harness.Exec(t, j.Servers[1], "mount -o bind,ro /etc/cron.d /etc/cron.d")
	j.expect(1, "migrate --back --yes", "/etc/cron.d")
	j.runsOn(j.Servers, oldServer)

	harness.Exec(t, j.Servers[1], "umount /etc/cron.d")
	j.expect(0, "migrate --back --yes", "try the purge")
	j.expect(0, "migrate --back --yes", "nothing to do")
	j.Healthy(t, inventory)
}
