package findings

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/testbed"
)

// Patterns for the causes that several faults share.
const (
	unreachable   = `reach|connect|route|answer|respond|time.?out|timed out|block|closed|firewall`
	taken         = `in use|taken|another|other (program|process)|python`
	denied        = `permission|denied|own|belongs|mode|(cannot|may not|not) .{0,20}(read|writ|open|enter|access)`
	full          = `full|no space|\b0 ?(B|bytes)\b`
	gone          = `missing|not exist|no such|not.found|gone|deleted|removed|has no|lacks`
	clientAddress = `10\.77\.0\.1\b`
)

// Patterns for the steps that only a person can take.
const (
	editNames    = `/etc/hosts|DNS|resolv`
	openFirewall = `firewall|open .*port`
	freePort     = `(stop|end|move) .*(program|process|python|other)|free .*port`
	makeRoom     = `free|delete|remove|larger|enlarge`
	editUnit     = `override\.conf|drop-in|systemctl (edit|revert)`
	fixClient    = `client|application|10\.77\.0\.1\b`
)

// groups returns the table. With these names, about half of the faults get each system. A fault after which the hosts are given up,
// such as a harmless one, costs least at the end of its group. world_test.go has the variables and functions of the scripts.
func groups() []group {
	return []group{
		{"ensemble", kind{}, ensembleFaults()},
		{"disks", kind{}, diskFaults()},
		{"systemd", kind{}, unitFaults()},
		{"files", kind{}, fileFaults()},
		{"data", kind{}, dataFaults()},
		{"network", kind{}, networkFaults()},
		{"ports", kind{}, portFaults()},
		{"clients", kind{}, clientFaults()},
		{"owners", kind{}, ownerFaults()},
		{"cron", kind{cron: true}, cronFaults()},
		{"slow-links", kind{config: "fastFailover: false", each: "syncLimit: 240"}, linkFaults()}, // the servers bear them for two minutes
		{"certificates", kind{top: "tls: {managed: true}"}, []fault{
			{code: doctor.CertExpires, cause: reissue(func(c *x509.Certificate) { // 355 days of its year have passed
				c.NotBefore, c.NotAfter = c.NotBefore.AddDate(0, 0, -355), c.NotAfter.AddDate(0, 0, -355)
			})},
			{code: doctor.Code(condition.CertificateInvalid), cause: reissue(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) })},
		}},
		{"observer", kind{observer: true, config: "fastFailover: false", first: "syncLimit: 240"}, []fault{
			{code: doctor.TwoLeaders, also: doctor.OldEpoch, whole: true, cause: formerLeader, repair: heal},
		}},
		{"slow-disk", kind{syncs: true, first: "fsync.warningthresholdms: 1"}, []fault{ // the setting stands for a slow disk
			{code: doctor.SlowSync, report: "apache/zookeeper/pull/296",
				cause:  steps(onFirst, func(t *testing.T, s *scene) { s.Fill(t, 100, 10000, s.h) }),
				repair: func(t *testing.T, s *scene) { s.apply(t, kind{}) },
				then:   sh(`: >$logs/zookeeper.log`)}, // the finding counts the slow syncs of the last hour
		}},
	}
}

// faults returns those of all groups.
func faults() (all []fault) {
	for _, g := range groups() {
		all = append(all, g.faults...)
	}
	return all
}

// ensembleFaults returns the faults that take servers out of the ensemble.
func ensembleFaults() []fault {
	return []fault{
		{code: doctor.ServerStopped, rotates: true, apache: true, cause: sh(`service stop`)},
		{code: doctor.ServerDown, apache: true, cause: sh(`mv /root/.ssh/authorized_keys /root/.ssh/away; service stop`),
			repair: sh(`mv /root/.ssh/away /root/.ssh/authorized_keys; start`)},
		{code: doctor.HostDown, apache: true, cause: func(t *testing.T, s *scene) { must(t, s.h.Kill(t.Context())) },
			repair: func(t *testing.T, s *scene) { must(t, s.h.Boot(t.Context())) }},
		{code: doctor.CutOff, apache: true, cause: func(t *testing.T, s *scene) { s.separate(t, s.h) }, repair: heal},
		{code: doctor.NoQuorum, also: doctor.ServerStopped, apache: true, whole: true, cause: func(t *testing.T, s *scene) {
			s.run(t, `service stop`, s.h, s.leader)
			s.expect(doctor.ServerStopped, doctor.Critical, s.h, s.leader)
		}},
		{code: doctor.Code(condition.DuplicateServer), decision: true, cause: secondServer,
			then: func(t *testing.T, s *scene) { s.OK(t, "server", "stop", "--config", "second/zoo.cfg") }}, // it is not in the inventory
		{code: doctor.Code(condition.WaitsForVoters), cause: func(t *testing.T, s *scene) {
			s.run(t, `service stop`, s.Servers...)
			s.run(t, `rm -r $data/version-2 $txns/version-2`, s.h)
			s.run(t, `launch`, s.Others(s.leader)...)
			s.expect(doctor.NoQuorum, doctor.Critical)
			s.expect(doctor.ServerStopped, doctor.Critical, s.leader)
			s.expect(doctor.Code(condition.WaitsForVoters), doctor.Critical, s.h)
		}},
		{code: doctor.Code(condition.KeptOut), also: doctor.Code(condition.ForeignServer), cause: newHistory},
	}
}

// diskFaults returns the faults of disks and mounts.
func diskFaults() []fault {
	return []fault{
		{code: doctor.DiskFilling, apache: true,
			cause: sh(`fallocate -l $(($(df -B1 --output=avail /var/tmp | tail -n 1) - 150000000)) /var/tmp/dump.sql`), repair: sh(`rm /var/tmp/dump.sql`)},
		{code: doctor.DiskFull, report: "sentry-kubernetes/charts/issues/1111", apache: true, cause: fillDisk, says: []string{full},
			step: makeRoom, repair: func(t *testing.T, s *scene) { must(t, s.h.FreeDisk(t.Context(), "/var/lib")) }, then: mendApache},
		{name: "no-inodes", report: "camunda/camunda/issues/6038", rotates: true,
			cause: sh(`mkdir /var/tmp/many; cd /var/tmp/many
seq 1000000 | xargs sh -c 'touch "$@" || exit 255' sh 2>/dev/null || [ $(df --output=iavail . | tail -n 1) = 0 ]`),
			says: []string{`inode`}, step: makeRoom, repair: sh(`rm -r /var/tmp/many`)},
		{name: "log-disk-full", report: "apache/pulsar/issues/4276", rotates: true, remains: true,
			cause: sh(`service stop; mount -t tmpfs -o size=1m,mode=750,uid=zookeeper,gid=zookeeper tmpfs $logs; start; not cp /dev/zero $logs/old.out`),
			says:  []string{`/var/log`, full}, step: makeRoom, repair: sh(`rm $logs/old.out; mount -o remount,size=2g $logs`)},
		{name: "program-on-noexec", report: "k3s-io/k3s/issues/7372",
			cause: sh(`echo "/usr/local/bin /usr/local/bin none bind,noexec" >>/etc/fstab; systemctl daemon-reload; mount /usr/local/bin`),
			says:  []string{`noexec`}, step: `mount|fstab`, repair: sh(`umount /usr/local/bin; : >/etc/fstab; systemctl daemon-reload`)},
		{name: "data-in-memory", report: "supergiant/control/issues/926",
			cause: sh(`service stop; mv $home /var/moved; mkdir $home; echo "tmpfs $home tmpfs mode=755" >>/etc/fstab; systemctl daemon-reload
mount $home; cp -a /var/moved/. $home; rm -r /var/moved; start`),
			says: []string{`tmpfs|in memory`}, step: `disk|move`, repair: sh(`service stop; cp -a $home /var/moved; umount $home
: >/etc/fstab; systemctl daemon-reload; cp -a /var/moved/. $home; rm -r /var/moved; start`)},
		{name: "data-read-only", report: "bitnami/bitnami-docker-zookeeper/issues/12", rotates: true, remains: true,
			cause: sh(`service stop; mount --bind -o ro $home $home; start`),
			says:  []string{`/var/lib/zkctl`, `read.only`}, step: `mount|file system|disk`, repair: sh(`mount -o remount,bind,rw $home`)},
		{name: "volume-not-mounted", report: "kubernetes-retired/etcdadm/issues/166", code: doctor.DataMissing, remains: true,
			cause: sh(`service stop; mv $home /var/volume; mkdir $home; start`),
			says:  []string{`/var/lib/zkctl`, `mount|empty|(data|datalog|dir|directory) (is|are|does) (missing|gone|not exist)`},
			step:  `mount`, repair: sh(`mount --bind /var/volume $home`)},
	}
}

// unitFaults returns the faults of units, timers and processes.
func unitFaults() []fault {
	return []fault{
		{name: "unit-disabled", report: "rocknsm/rock/issues/488", code: doctor.Unsupervised,
			cause: sh(`systemctl disable $unit`), says: []string{`disabled|not enabled|boot`}},
		{name: "unit-masked", report: "netdata/netdata/issues/10244", rotates: true,
			cause: sh(`ln -sf /dev/null /etc/systemd/system/$unit.service; systemctl daemon-reload`), says: []string{`mask`}},
		{name: "unit-deleted", report: "saltstack-formulas/zookeeper-formula/issues/21", rotates: true,
			cause: sh(`rm /etc/systemd/system/$unit.service; systemctl daemon-reload`), says: []string{`unit|\.service`, gone}},
		{name: "drop-in-second-command", report: "coreos/bugs/issues/1124",
			cause: sh(`drop_in "ExecStart=$program server start-foreground --config $config"`),
			says:  []string{`override\.conf|drop-in|ExecStart|bad.setting`}, step: editUnit, repair: sh(`drop_in`)},
		{name: "started-by-hand", report: "etcd-io/etcd/issues/13005", rotates: true,
			cause: sh(`service stop; cd /; setsid -f runuser -u zookeeper -- $program server start-foreground --config $config >/dev/null 2>&1; await serves`),
			says:  []string{`by hand|outside|(unit|systemd|service).*(inactive|stopped|not)|not.*(unit|systemd)`}},
		{name: "timer-disabled", report: "performancecopilot/pcp/pull/599", code: doctor.NoPurge,
			cause: sh(`systemctl disable --now $unit-purge.timer`), says: []string{`purge`, `timer`}, then: sh(`systemctl is-active $unit-purge.timer`)},
		{name: "timer-stopped", report: "openconfig/featureprofiles/pull/2031", rotates: true,
			cause: sh(`systemctl stop $unit-purge.timer`), says: []string{`purge`, `timer`}},
		{name: "job-unit-masked", report: "jimsalterjrs/sanoid/issues/430", rotates: true,
			cause: sh(`ln -sf /dev/null /etc/systemd/system/$unit-purge.service; systemctl daemon-reload`), says: []string{`purge`, `mask`}},
		{code: doctor.PurgeFails, cause: sh(`chmod 0 $txns; not systemctl start $unit-purge.service; chmod 750 $txns`)},
		{name: "process-hangs", report: "soabase/exhibitor/issues/293", code: doctor.NotAnswering, apache: true,
			cause: sh(`systemctl kill -s STOP $unit`), says: []string{`SIGSTOP|suspended|frozen|hangs|(runs|running|process).*(answer|respond)`}},
		// The hosts' cgroups have no memory controller, so MemoryMax would have no effect.
		{code: doctor.OutOfMemory, report: "langfuse/langfuse-k8s/issues/311", cause: sh(`drop_in LimitAS=400M; restart`), repair: sh(`drop_in; restart`)},
		{name: "start-command-fails", code: doctor.ServerFailed, rotates: true,
			cause: sh(`drop_in ExecStartPre=/bin/false; restart`), repair: sh(`drop_in; restart`)},
		{name: "killed-and-not-restarted", report: "AnsibleShipyard/ansible-zookeeper/pull/76", code: doctor.ServerFailed, remains: true,
			cause: sh(`drop_in Restart=no; systemctl kill -s KILL $unit; await systemctl -q is-failed $unit`),
			says:  []string{`Restart=|kill|signal`}, step: editUnit, repair: sh(`drop_in`)},
	}
}

// fileFaults returns the faults of edited and deleted files.
func fileFaults() []fault {
	const mistype = `sed -i 's/^initLimit=20/initLimit=2O/' $config; grep 2O $config`
	return []fault{
		{name: "myid-deleted", report: "31z4/zookeeper-docker/issues/13", code: doctor.MyIDMissing, severity: doctor.Warning, always: true,
			cause: sh(`rm $data/myid`), says: []string{`myid`, gone}},
		{code: doctor.MyIDMissing, rotates: true, apache: true, cause: sh(`rm $data/myid; restart`)},
		{name: "myid-of-another", report: "31z4/zookeeper-docker/issues/115", code: doctor.MyIDWrong,
			cause: sh(`service stop; echo ${leader#h} >$data/myid; start`), says: []string{`myid`}},
		{code: doctor.ConfigInvalid, apache: true, cause: sh(mistype + `; restart`)},
		{name: "config-mistyped", code: doctor.ConfigInvalid, severity: doctor.Warning, rotates: true, cause: sh(mistype)},
		{name: "data-directories-swapped", report: "apache/zookeeper/pull/458",
			cause: sh(`sed -i "s|^dataDir=.*|dataDir=$txns|; s|^dataLogDir=.*|dataLogDir=$data|" $config`), says: []string{`dataDir|dataLogDir`},
			step: `dataDir`, repair: sh(`sed -i "s|^dataDir=.*|dataDir=$data|; s|^dataLogDir=.*|dataLogDir=$txns|" $config`)},
		{name: "server-lines-gone", report: "jcustenborder/puppet-confluent/issues/84", code: doctor.Outside, apache: true,
			cause: sh(`sed -i '/^server[.]/d' $config; restart`), says: []string{`zoo\.cfg|server\.|server lines|member|standalone`}, repair: copyMembers},
		{name: "server-line-in-comment", report: "Yolean/kubernetes-kafka/issues/321", code: doctor.InventoryDiffs, whole: true,
			cause: sh(`sed -i "/^server[.].*=$leader:/s/^/# the ensemble/" $config; grep -q "^# the ensembleserver" $config`),
			says:  []string{`zoo\.cfg|server\.\d|member`}},
		{name: "words-not-allowed", report: "influxdata/telegraf/issues/7169", rotates: true,
			cause: sh(`sed -i '/^4lw[.]commands[.]whitelist/d' $config; echo 4lw.commands.whitelist=srvr >>$config; restart`), says: []string{`4lw|whitelist`}},
		{code: doctor.MembersDiffer, apache: true, whole: true, repair: copyMembers, cause: func(t *testing.T, s *scene) {
			if s.run(t, `echo server.4=h4:2888:3888 >>$config; service stop; launch`, s.h); s.apache {
				s.expect(doctor.CutOff, doctor.Error, s.h) // it waits for the fourth server
			}
		}},
		{code: doctor.InventoryDiffs, rotates: true, whole: true, remains: true,
			cause: func(t *testing.T, s *scene) { s.Write(t, inv, kind{first: "maxSessionTimeout: 60000"}.inventory()) }},
	}
}

// dataFaults returns the faults of deleted and damaged data.
func dataFaults() []fault {
	const filesGone = doctor.Code(condition.FilesGone)
	return []fault{
		{name: "data-deleted", report: "4paradigm/OpenMLDB/issues/2121", code: filesGone,
			cause: sh(`await rm -rf $data/version-2 $txns/version-2`), says: []string{`version-2|/var/lib/zkctl/zkdata`, gone}},
		{name: "data-directories-deleted", code: filesGone, rotates: true, cause: sh(`await rm -rf $data $txns`)},
		{name: "open-log-deleted", code: filesGone, rotates: true, cause: sh(`await sh -c "rm $txns/version-2/log.*"`)},
		{name: "snapshots-cut-short", code: doctor.DataCorrupt, apache: true, // as after a power failure
			cause: sh(`truncate -s -100 $data/version-2/snapshot.*; systemctl kill -s KILL $unit`)},
		{name: "epoch-empty", code: doctor.DataCorrupt, rotates: true, apache: true,
			cause: sh(`: >$data/version-2/currentEpoch; systemctl kill -s KILL $unit`)},
		{name: "snapshots-deleted", report: "apache/zookeeper/pull/1069", rotates: true,
			cause: sh(`service stop; rm $data/version-2/snapshot.*; start`), says: []string{`snapshot`}},
		{name: "log-damaged", report: "apache/zookeeper/pull/487", rotates: true,
			cause: sh(`await sh -c "$program znode create --servers $name -s /logged && ls $txns/version-2/log.*"
service stop; printf damaged | dd of="$(ls -t $txns/version-2/log.* | head -n 1)" bs=1 seek=40 conv=notrunc; start`),
			says: []string{`log\.[0-9a-f]+`, `damage|corrupt|checksum|CRC`}},
		{name: "log-empty", report: "apache/zookeeper/pull/2141",
			cause: sh(`zxid=$(srvr | sed -n 's/^Zxid: //p'); service stop
runuser -u zookeeper -- touch $txns/version-2/log.$(printf %x $((zxid + 1))); start`), says: []string{`log\.[0-9a-f]+`}},
		{name: "epoch-behind", report: "apache/zookeeper/pull/1109", rotates: true,
			cause: sh(`service stop; printf 0 >$data/version-2/currentEpoch; start`), says: []string{`current.?Epoch`}},
	}
}

// networkFaults returns the faults of names, addresses and firewalls.
func networkFaults() []fault {
	names, flush := sh(`cp /etc/hosts.before /etc/hosts`), sh(`nft flush ruleset`)
	return []fault{
		{name: "own-name-on-loopback", report: "confluentinc/cp-ansible/issues/263", code: doctor.AddressWrong,
			cause: steps(sh(`resolve $name 127.0.1.1`), func(_ *testing.T, s *scene) {
				s.expect(doctor.AddressWrong, doctor.Warning, s.h)
				s.expect(doctor.InventoryDiffs, doctor.Warning) // install would let the server listen on every address
			}), says: []string{`127\.0\.1\.1|loopback`}, step: editNames, repair: names},
		{name: "own-name-on-foreign-address", report: "etcd-io/etcd/issues/3226",
			cause: sh(`resolve $name 10.77.0.99`), says: []string{`10\.77\.0\.99`}, step: editNames, repair: names},
		{name: "peer-names-unknown", report: "Yolean/kubernetes-kafka/issues/298",
			cause: sh(`for h in h1 h2 h3; do [ $h = $name ] || resolve $h; done`),
			says:  []string{`resolv|look.?up|no such host|unknown (host|name)|/etc/hosts`}, step: editNames, repair: names},
		{name: "peer-name-on-old-address", report: "etcd-io/etcd/issues/639",
			cause: sh(`resolve $leader 10.77.0.99`), says: []string{`10\.77\.0\.99|resolv|/etc/hosts`, `{leader}`}, step: editNames, repair: names},
		{name: "election-port-rejected", report: "etcd-io/etcd/issues/8377", code: doctor.ElectionPortClosed,
			cause: steps(everywhere, sh(`firewall 'tcp dport 3888 tcp flags & (syn|ack) == syn reject with icmpx admin-prohibited'`),
				func(_ *testing.T, s *scene) { s.expect(doctor.ElectionPortClosed, doctor.Error, s.Servers...) }),
			says: []string{`3888`}, step: openFirewall, repair: flush},
		{name: "quorum-port-dropped", report: "31z4/zookeeper-docker/pull/2", code: doctor.Code(condition.QuorumPortClosed), severity: doctor.Warning,
			cause: steps(onLeader, sh(`firewall 'tcp dport 2888 tcp flags & (syn|ack) == syn drop'`)), says: []string{`2888`}, step: openFirewall, repair: flush},
		{name: "client-port-dropped", report: "etcd-io/etcd/issues/9492", code: doctor.ClientsShutOut,
			cause: sh(`firewall 'tcp dport 2181 drop'`), says: []string{`2181|client port`, unreachable}, step: openFirewall, repair: flush},
		{name: "link-to-leader-lost", report: "etcd-io/etcd/issues/9552",
			cause: sh(`firewall "ip saddr $(getent hosts $leader | cut -d " " -f 1) drop"; await not serves`),
			says:  []string{`{leader}`, unreachable}, step: openFirewall + `|network|route|link`, repair: flush},
		{name: "address-changed", report: "kubernetes/kubeadm/issues/3299", rotates: true, remains: true,
			cause: sh(`ip addr flush dev eth0; ip addr add 10.77.0.99/24 dev eth0`), says: []string{`host|address|ssh`, unreachable},
			step: `address|network`, repair: sh(`ip addr flush dev eth0; ip addr add "$(getent hosts $name | cut -d " " -f 1)/24" dev eth0`)},
	}
}

// portFaults returns the faults of ports.
func portFaults() []fault {
	free := sh(`systemctl stop other`)
	return []fault{
		{name: "client-port-taken", report: "wurstmeister/kafka-docker/issues/394", code: doctor.PortInUse, apache: true,
			cause: sh(`service stop; occupy 2181; start`), says: []string{`2181`, taken}},
		{name: "election-port-taken", report: "etcd-io/etcd/issues/5688", rotates: true,
			cause: sh(`service stop; occupy 3888; start`), says: []string{`3888`, taken}, step: freePort, repair: free},
		{code: doctor.PortOpen,
			cause:  steps(onFirst, func(t *testing.T, s *scene) { s.apply(t, kind{first: "admin.serverAddress: 0.0.0.0"}) }),
			repair: func(t *testing.T, s *scene) { s.Write(t, inv, s.inventory()) }},
		{name: "quorum-port-taken", report: "caicloud/cyclone/issues/176", // a follower does not use it yet
			cause: sh(`occupy 2888`), says: []string{`2888`, taken}, step: freePort, repair: free},
		{name: "admin-port-taken", report: "bitnami/charts/issues/21328", rotates: true,
			cause: sh(`service stop; occupy 8080; start`), says: []string{`8080`, taken}, step: freePort, repair: free},
	}
}

// clientFaults returns the faults of clients.
func clientFaults() []fault {
	return []fault{
		{code: doctor.NearConnLimit, apache: true, cause: clients(50, 50, idle), repair: stopClients},
		{name: "open-files-used-up", report: "etcd-io/etcd/issues/12603", code: openfiles.Code, also: doctor.NearFileLimit,
			cause: steps(sh(`drop_in LimitNOFILE=64; restart; await serves`), clients(58, 20, idle), func(_ *testing.T, s *scene) {
				s.expect(openfiles.Code, doctor.Error, s.h)
				s.expect(doctor.NearFileLimit, doctor.Warning, s.h)
			}), says: []string{`new clients are refused`, `open files|files .*open|file descriptor|NOFILE`},
			step: `NOFILE|limit|maxOpenFiles`, repair: steps(stopClients, sh(`drop_in; restart`))},
		{code: doctor.LargeData, apache: true, // Apache's leader measures proposals, and zkctl's has the client
			cause: steps(onLeader, func(t *testing.T, s *scene) { s.Fill(t, 0, 900000, s.h) }), then: sh(`restart`)}, // a server remembers the request
		{name: "request-too-large", report: "vipshop/Saturn/issues/745", code: doctor.Code(condition.ClientsDropped), past: true,
			cause: clients(1, 5, oversized()), says: []string{clientAddress, `jute\.maxbuffer`}, step: fixClient, repair: stopClients},
		{name: "connections-leaked", report: "linkedin/kafka-monitor/issues/192", rotates: true, past: true,
			cause: clients(65, 60, idle), says: []string{clientAddress, `maxClientCnxns|connections`}, step: fixClient, repair: stopClients},
		{name: "client-from-the-future", report: "wurstmeister/kafka-docker/issues/315", past: true,
			cause: clients(1, 5, fromTheFuture), says: []string{clientAddress, `zxid`}, step: fixClient, repair: stopClients},
		{name: "http-on-client-port", report: "31z4/zookeeper-docker/issues/138", rotates: true, past: true,
			cause: clients(1, 5, healthCheck), says: []string{clientAddress, `HTTP|protocol`}, step: fixClient, repair: stopClients},
	}
}

// ownerFaults returns the faults of owners, modes and programs.
func ownerFaults() []fault {
	return []fault{
		{code: doctor.CannotStart, rotates: true, apache: true, cause: func(t *testing.T, s *scene) {
			if s.run(t, `chown -R root:root $txns; chmod 700 $txns; restart`, s.h); s.apache { // only its log has the cause
				s.expect(doctor.ServerFailed, doctor.Error, s.h)
			}
		}, repair: sh(`[ $unit != zookeeper ] || chown -R zookeeper:zookeeper $txns`)},
		{name: "data-directory-of-root", report: "TOSIT-IO/tdp-collection/issues/754", rotates: true,
			cause: sh(`chown root:root $data/version-2`), says: []string{`zkdata/version-2`, denied}},
		{name: "data-files-of-root", report: "AppScale/gts/pull/805", rotates: true,
			cause: sh(`service stop; chown root:root $data/version-2/* $txns/version-2/*; chmod 600 $data/version-2/* $txns/version-2/*; start`),
			says:  []string{`/var/lib/zkctl/zkdata`, denied}},
		{name: "config-unreadable", report: "31z4/zookeeper-docker/pull/46", rotates: true,
			cause: sh(`chown root:root $config; chmod 600 $config`), says: []string{`zoo\.cfg`, denied}},
		{name: "log-directory-of-root", report: "codenvy/codenvy/issues/2021", rotates: true,
			cause: sh(`chown -R root:root $logs`), says: []string{`/var/log/zkctl`, denied}},
		{name: "log-directory-deleted", report: "evertrue/zookeeper-cookbook/pull/147", rotates: true,
			cause: sh(`rm -r $logs`), says: []string{`/var/log/zkctl`, gone}},
		{name: "program-not-executable", report: "xiaoping378/k8s-deploy/pull/2", rotates: true,
			cause: sh(`chmod 644 $program`), says: []string{`/usr/local/bin/zkctl`, `execut|mode|permission`}},
		{name: "program-deleted", report: "kelseyhightower/kubernetes-the-hard-way/issues/833", rotates: true,
			cause: sh(`rm $program`), says: []string{`/usr/local/bin/zkctl`, gone}},
		{name: "parent-directory-closed", report: "etcd-io/etcd/issues/7370", code: doctor.CannotStart, severity: doctor.Warning,
			cause: sh(`chown root:root $home; chmod 700 $home`), says: []string{`/var/lib/zkctl([^/]|$)`, denied}},
		// The hosts share the clock of one kernel. Only the program that reads it differs.
		{code: doctor.ClocksDiffer, report: "etcd-io/etcd/issues/7051", apache: true, repair: sh(`rm /usr/local/bin/date`),
			cause: sh(`printf '#!/bin/sh\nexec /usr/bin/date -d "+1 minute" "$@"\n' >/usr/local/bin/date; chmod 755 /usr/local/bin/date`)},
		{code: doctor.MixedVersions, whole: true, cause: otherVersion},
	}
}

// cronFaults returns the faults of hosts without systemd.
func cronFaults() []fault {
	return []fault{
		{name: "cron-stopped", report: "spujadas/elk-docker/issues/60",
			cause: sh(`/etc/init.d/cron stop`), says: []string{`cron`, `not run|stopped|no .*(daemon|process)`}},
		{name: "cron-file-mode", report: "TIGRLab/admin/issues/817", rotates: true,
			cause: sh(`chmod 664 $(purge_table)`), says: []string{`/etc/cron\.d/`, `mode|writ|permission`}},
		{name: "cron-bad-line", report: "MTG/freesound/issues/677", rotates: true, // cron ignores the whole table
			cause: sh(`echo "61 3 * * * root true" >>$(purge_table)`), says: []string{`/etc/cron\.d/`}},
		{name: "cron-table-overwritten", report: "omega8cc/boa/issues/1093", rotates: true,
			cause: sh(`echo "0 4 * * * root true" >$(purge_table)`), says: []string{`cron`, `purge`}},
		{name: "cron-account-expired", report: "omega8cc/boa/issues/1093", // PAM refuses the job
			cause: sh(`chage -d 1 -M 90 zookeeper`), says: []string{`zookeeper`, `expire`}},
		{name: "stale-pid-file", report: "soabase/exhibitor/issues/174", rotates: true,
			cause: sh(`pid=$data/zookeeper_server.pid; kill -KILL $(cat $pid); await not listens 2181; sleep 3600 >/dev/null 2>&1 & echo $! >$pid`),
			says:  []string{`pid|not run|kill|crash|died|dead|ended`}},
	}
}

// linkFaults returns the faults of slow links under load.
func linkFaults() []fault {
	relieve := steps(stopClients, heal, catchUp)
	return []fault{
		{code: doctor.RequestsWait, repair: relieve, cause: steps(onLeader, func(t *testing.T, s *scene) {
			s.load(t, 900, 0, s.h)
			for _, o := range s.Others(s.h) { // after a round trip of 3 s, doctor would take the ports for closed
				must(t, s.Shape(t.Context(), s.h.Name, o.Name, testbed.Shape{Delay: 700 * time.Millisecond}))
			}
		})},
		{code: doctor.Lags, repair: relieve, remains: true, cause: func(t *testing.T, s *scene) {
			// The leader's new stream carries about 64 KiB a second. It must lose nothing, or the link ends after 10 s.
			s.run(t, `echo 4096 16384 16384 >/proc/sys/net/ipv4/tcp_wmem`, s.leader)
			s.run(t, `restart; await serves`, s.h)
			must(t, s.Shape(t.Context(), s.leader.Name, s.h.Name, testbed.Shape{Delay: 500 * time.Millisecond}))
			s.load(t, 300, 200, s.Others(s.h)...)
		}},
	}
}

// notCaused has the codes without an entry in the table: why they cannot be caused here, and the tests that cover them.
func notCaused() map[doctor.Code]string {
	const identity = "it needs more hosts, or disks to unmount: TestIdentity in test/hosts/e2e"
	const memory = "it needs a full tree, and has no command to run: TestDoctorReportsMemory in test/cli/limits"
	const hardware = "no command repairs a disk or a network: make faults causes it"
	const backups = "it needs an inventory with backups: scheduledBackups in test/hosts/e2e"
	const unsteady = "it needs five elections or many thousand znodes: TestDoctorFindsUnsteady in test/ensemble"
	const application = "no command repairs an application: test/cli/troubles causes it"
	return map[doctor.Code]string{
		doctor.LoginFails: application, doctor.ClientRefused: application, doctor.RequestsRefused: application, doctor.ZnodeMissing: application,
		doctor.ClientExpires: application, doctor.RegistrationLost: application, doctor.ClientReconnects: application, doctor.BusyClient: application,
		doctor.TreeGrows: application, doctor.VersionLimit: application,
		doctor.CPUThrottled:  "it needs a cgroup with a quota: TestQuota in test/cli/troubles, and TestKernel in internal/hostread",
		doctor.ServerSwapped: "it needs swap space: TestKernel in internal/hostread has the kernel's text",

		doctor.Flapping: unsteady, doctor.SessionsExpired: unsteady, doctor.ManyWatches: unsteady, doctor.ManyEphemerals: unsteady,

		doctor.SequenceLimit:                "it needs a billion creates, or a prepared snapshot: TestSequenceCounters in test/cli/limits",
		doctor.Code(condition.DiskTooSmall): "it needs a tree of half the disk: TestGrowthIsRefused in test/server/smalldisk",
		doctor.Code(condition.MemoryLow):    memory, doctor.Code(condition.MemoryFull): memory,

		doctor.InventoryOutdated: identity, doctor.InventoryMismatch: identity,

		doctor.Code(condition.DiskStalled): hardware, doctor.Code(condition.LinkUnsteady): hardware,

		doctor.Unlisted: "it needs a host that is removed: TestHealth in test/hosts/e2e", doctor.NotExamined: "no command repairs a login: TestHealth in test/hosts/e2e",

		doctor.Code(condition.GivenUp):      "it needs a recovery: TestGivenUpServersStop in test/hosts/e2e",
		doctor.Code(condition.TwoHistories): "it needs a recovery: TestRehearsalStopsNoServer in test/hosts/e2e",
		doctor.MigrationUndone:              "it needs a migration: TestAutomationRunsAgain in test/hosts/migration",
		doctor.CopyOutdated:                 "it needs a migration: TestRenewedSecret in test/hosts/migration",
		doctor.OldServer:                    "it needs a migration: TestWatchdogStartsNoEmptyServer in test/hosts/migration",

		doctor.BackupOverdue: backups, doctor.BackupFails: backups,

		doctor.LoginsDiffer:  "it needs an inventory with logins: TestDoctorAfterPartialRuns in test/hosts/e2e",
		doctor.RunUnfinished: "it follows from a command, not from a fault: see TestRepairAfterHostsReturn in test/hosts/e2e",

		doctor.DataVolatile: "it follows from the inventory, not from a fault: see TestLasting in test/hosts/e2e",

		doctor.WrongEngine: "it needs both servers on one host, and these hosts have one: TestFindings in pkg/doctor has its facts",

		doctor.Code(condition.TreeDiffers):  "the server repairs itself within seconds, and only a bug or damaged memory causes it: TestWrongTreeIsReplaced in test/ensemble",
		doctor.Code(condition.DigestsUnfit): "it needs a leader that sends wrong digests, and no release does: TestWrongLeaderDigestsAfterRestart in pkg/server",
	}
}
