package faults

import (
	"slices"
	"testing"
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

// faults returns all faults. The prelude in world_test.go has the variables and functions of their scripts.
func faults() []fault {
	return slices.Concat(networkFaults(), ownerFaults(), mountFaults(), limitFaults(), unitFaults(), cronFaults(), fileFaults(), clientFaults())
}

// networkFaults returns the faults of names, addresses, firewalls and ports.
func networkFaults() []fault {
	return []fault{
		{
			name: "own-name-on-loopback", report: "confluentinc/cp-ansible/issues/263",
			what:  "/etc/hosts maps the host's own name to 127.0.1.1",
			apply: sh(`resolve $name 127.0.1.1`),
			cause: []string{`127\.0\.1\.1|loopback`},
			step:  editNames, repair: sh(`cp /etc/hosts.before /etc/hosts`),
		},
		{
			name: "own-name-on-foreign-address", report: "etcd-io/etcd/issues/3226",
			what:  "/etc/hosts maps the own name to an address that the host does not have",
			apply: sh(`resolve $name 10.77.0.99`),
			cause: []string{`10\.77\.0\.99`},
			step:  editNames, repair: sh(`cp /etc/hosts.before /etc/hosts`),
		},
		{
			name: "peer-names-unknown", report: "Yolean/kubernetes-kafka/issues/298",
			what:  "the other servers' names are gone from /etc/hosts",
			apply: sh(`for h in h1 h2 h3; do [ $h = $name ] || resolve $h; done`),
			cause: []string{`resolv|look.?up|no such host|unknown (host|name)|/etc/hosts`},
			step:  editNames, repair: sh(`cp /etc/hosts.before /etc/hosts`),
		},
		{
			name: "peer-name-on-old-address", report: "etcd-io/etcd/issues/639",
			what:  "/etc/hosts has a former address for the leader",
			apply: sh(`resolve $leader 10.77.0.99`),
			cause: []string{`10\.77\.0\.99|resolv|/etc/hosts`, `{leader}`},
			step:  editNames, repair: sh(`cp /etc/hosts.before /etc/hosts`),
		},
		{
			name: "address-changed", report: "kubernetes/kubeadm/issues/3299", remains: true,
			what:  "the host gets another address, as from DHCP",
			apply: sh(`ip addr flush dev eth0; ip addr add 10.77.0.99/24 dev eth0`),
			cause: []string{`host|address|ssh`, unreachable},
			step:  `address|network`, repair: sh(`ip addr flush dev eth0; ip addr add "$(getent hosts $name | cut -d " " -f 1)/24" dev eth0`),
		},
		{
			name: "election-port-rejected", report: "etcd-io/etcd/issues/8377",
			what:  "a firewall on all hosts rejects new connections to 3888",
			apply: everywhere(sh(`firewall 'tcp dport 3888 tcp flags & (syn|ack) == syn reject with icmpx admin-prohibited'`)),
			cause: []string{`3888`},
			step:  openFirewall, repair: sh(`nft flush ruleset`),
		},
		{
			name: "quorum-port-dropped", report: "31z4/zookeeper-docker/pull/2",
			what:  "a firewall on the leader drops new connections to 2888",
			apply: onLeader(sh(`firewall 'tcp dport 2888 tcp flags & (syn|ack) == syn drop'`)),
			cause: []string{`2888`},
			step:  openFirewall, repair: sh(`nft flush ruleset`),
		},
		{
			name: "client-port-dropped", report: "etcd-io/etcd/issues/9492",
			what:  "a firewall drops connections to 2181 from other machines",
			apply: sh(`firewall 'tcp dport 2181 drop'`),
			cause: []string{`2181|client port`, unreachable},
			step:  openFirewall, repair: sh(`nft flush ruleset`),
		},
		{
			name: "link-to-leader-lost", report: "etcd-io/etcd/issues/9552",
			what:  "no packet passes between one follower and the leader",
			apply: sh(`firewall "ip saddr $(getent hosts $leader | cut -d " " -f 1) drop"; await not serves`),
			cause: []string{`{leader}`, unreachable},
			step:  openFirewall + `|network|route|link`, repair: sh(`nft flush ruleset`),
		},
		{
			name: "client-port-taken", report: "wurstmeister/kafka-docker/issues/394", remains: true,
			what:  "another program takes 2181 while the server restarts",
			apply: sh(`service stop; occupy 2181; start`),
			cause: []string{`2181`, taken},
			step:  freePort, repair: sh(`systemctl kill -s HUP other`),
		},
		{
			name: "election-port-taken", report: "etcd-io/etcd/issues/5688", remains: true,
			what:  "another program takes 3888 while the server restarts",
			apply: sh(`service stop; occupy 3888; start`),
			cause: []string{`3888`, taken},
			step:  freePort, repair: sh(`systemctl kill -s HUP other`),
		},
		{
			name: "quorum-port-taken", report: "caicloud/cyclone/issues/176", remains: true,
			what:  "another program listens on 2888, which a follower does not use yet",
			apply: sh(`occupy 2888`),
			cause: []string{`2888`, taken},
			step:  freePort, repair: sh(`systemctl kill -s HUP other`),
		},
		{
			name: "admin-port-taken", report: "bitnami/charts/issues/21328", remains: true,
			what:  "another program takes the AdminServer's port while the server restarts",
			apply: sh(`service stop; occupy 8080; start`),
			cause: []string{`8080`, taken},
			step:  freePort, repair: sh(`systemctl kill -s HUP other`),
		},
	}
}

// ownerFaults returns the faults of owners and modes.
func ownerFaults() []fault {
	return []fault{
		{
			name: "data-directory-of-root", report: "TOSIT-IO/tdp-collection/issues/754",
			what:  "version-2 is given to root while the server runs",
			apply: sh(`chown root:root $data/version-2`),
			cause: []string{`zkdata/version-2`, denied},
		},
		{
			name: "data-files-of-root", report: "AppScale/gts/pull/805",
			what:  "the files in version-2 are root's with mode 600, and the server restarts",
			apply: sh(`service stop; chown root:root $data/version-2/* $txns/version-2/*; chmod 600 $data/version-2/* $txns/version-2/*; start`),
			cause: []string{`/var/lib/zkctl/zkdata`, denied},
		},
		{
			name: "parent-directory-closed", report: "etcd-io/etcd/issues/7370",
			what:  "the directory above the data is root's with mode 700",
			apply: sh(`chown root:root $home; chmod 700 $home`),
			cause: []string{`/var/lib/zkctl([^/]|$)`, denied},
		},
		{
			name: "config-unreadable", report: "31z4/zookeeper-docker/pull/46",
			what:  "zoo.cfg is root's with mode 600",
			apply: sh(`chown root:root $config; chmod 600 $config`),
			cause: []string{`zoo\.cfg`, denied},
		},
		{
			name: "log-directory-of-root", report: "codenvy/codenvy/issues/2021",
			what:  "the directory of the server's log and its files are root's",
			apply: sh(`chown -R root:root $logs`),
			cause: []string{`/var/log/zkctl`, denied},
		},
		{
			name: "program-not-executable", report: "xiaoping378/k8s-deploy/pull/2",
			what:  "the program has mode 644",
			apply: sh(`chmod 644 $program`),
			cause: []string{`/usr/local/bin/zkctl`, `execut|mode|permission`},
		},
	}
}

// mountFaults returns the faults of disks and mounts.
func mountFaults() []fault {
	return []fault{
		{
			name: "data-disk-full", report: "sentry-kubernetes/charts/issues/1111", always: true,
			what: "the disk of the data has no free block",
			apply: func(t *testing.T, s *scene) {
				// The server purges when its disk fills, which may free space at the same time.
				eventually(t, "a full disk", func() error { return s.h.FillDisk(t.Context(), "/var/lib") })
			},
			cause: []string{full},
			step:  makeRoom, repair: func(t *testing.T, s *scene) { must(t, s.h.FreeDisk(t.Context(), "/var/lib")) },
		},
		{
			name: "no-inodes", report: "camunda/camunda/issues/6038",
			what: "the volume of the data has space, but no free inode",
			apply: sh(`mkdir /var/tmp/many; cd /var/tmp/many
seq 1000000 | xargs sh -c 'touch "$@" || exit 255' sh 2>/dev/null || [ $(df --output=iavail . | tail -n 1) = 0 ]`),
			cause: []string{`inode`},
			step:  makeRoom, repair: sh(`rm -r /var/tmp/many`),
		},
		{
			name: "data-read-only", report: "bitnami/bitnami-docker-zookeeper/issues/12", remains: true,
			what:  "the data's volume comes back read-only, and the server restarts",
			apply: sh(`service stop; mount --bind -o ro $home $home; start`),
			cause: []string{`/var/lib/zkctl`, `read.only`},
			step:  `mount|file system|disk`, repair: sh(`mount -o remount,bind,rw $home`),
		},
		{
			name: "volume-not-mounted", report: "kubernetes-retired/etcdadm/issues/166", remains: true,
			what:  "the server starts on the empty mount point of its volume",
			apply: sh(`service stop; mv $home /var/volume; mkdir $home; start`),
			cause: []string{`/var/lib/zkctl`, `mount|empty|(data|datalog|dir|directory) (is|are|does) (missing|gone|not exist)`},
			step:  `mount`, repair: sh(`mount --bind /var/volume $home`),
		},
		{
			name: "data-in-memory", report: "supergiant/control/issues/926", remains: true,
			what: "the data have been moved to a tmpfs, which a reboot empties",
			apply: sh(`service stop; mv $home /var/moved; mkdir $home; echo "tmpfs $home tmpfs mode=755" >>/etc/fstab; systemctl daemon-reload
mount $home; cp -a /var/moved/. $home; rm -r /var/moved; start`),
			cause: []string{`tmpfs|in memory`},
			step:  `disk|move`, repair: sh(`service stop; cp -a $home /var/moved; umount $home
: >/etc/fstab; systemctl daemon-reload; cp -a /var/moved/. $home; start`),
		},
		{
			name: "program-on-noexec", report: "k3s-io/k3s/issues/7372", remains: true,
			what:  "the program's directory is mounted noexec, also in fstab",
			apply: sh(`echo "/usr/local/bin /usr/local/bin none bind,noexec" >>/etc/fstab; systemctl daemon-reload; mount /usr/local/bin`),
			cause: []string{`noexec`},
			step:  `mount|fstab`, repair: sh(`mount -o remount,bind,exec /usr/local/bin; : >/etc/fstab; systemctl daemon-reload`),
		},
		{
			name: "log-disk-full", report: "apache/pulsar/issues/4276", remains: true,
			what: "the volume of the server's log is full",
			apply: sh(`service stop; mount -t tmpfs -o size=1m,mode=750,uid=zookeeper,gid=zookeeper tmpfs $logs; start
not cp /dev/zero $logs/old.out`),
			cause: []string{`/var/log`, full},
			step:  makeRoom, repair: sh(`rm $logs/old.out; mount -o remount,size=2g $logs`),
		},
		{
			name: "slow-disk", report: "apache/zookeeper/pull/296",
			what: "fsync takes seconds",
			skip: "a host cannot slow down its own disk; test/hosts/halfdead hangs one",
		},
	}
}

// limitFaults returns the faults of limits and clocks.
func limitFaults() []fault {
	return []fault{
		{
			name: "open-files-used-up", report: "etcd-io/etcd/issues/12603", remains: true,
			what: "a drop-in sets a low LimitNOFILE, and clients use it up",
			apply: func(t *testing.T, s *scene) {
				sh(`drop_in LimitNOFILE=64; restart; await serves`)(t, s)
				clients(58, 20, idle)(t, s)
			},
			cause: []string{`new clients are refused`, `open files|files .*open|file descriptor|NOFILE`},
			step:  `NOFILE|limit|maxOpenFiles`, repair: func(t *testing.T, s *scene) {
				s.stopClients()
				sh(`drop_in ''; restart`)(t, s)
			},
		},
		{
			name: "memory-limit", report: "langfuse/langfuse-k8s/issues/311",
			what: "a drop-in sets MemoryMax below what the server needs",
			skip: "the hosts' cgroups have no memory controller",
		},
		{
			name: "clock-ahead", report: "etcd-io/etcd/issues/7051",
			what: "one clock is ten seconds ahead",
			skip: "the hosts share the clock of one kernel",
		},
	}
}

// unitFaults returns the faults of units, timers and processes.
func unitFaults() []fault {
	return []fault{
		{
			name: "unit-disabled", report: "rocknsm/rock/issues/488",
			what:  "systemctl disable",
			apply: sh(`systemctl disable $unit`),
			cause: []string{`disabled|not enabled|boot`},
		},
		{
			name: "unit-masked", report: "netdata/netdata/issues/10244",
			what:  "the unit is a link to /dev/null, and the server still runs",
			apply: sh(`ln -sf /dev/null /etc/systemd/system/$unit.service; systemctl daemon-reload`),
			cause: []string{`mask`},
		},
		{
			name: "unit-deleted", report: "saltstack-formulas/zookeeper-formula/issues/21",
			what:  "the unit's file is gone, and the server still runs",
			apply: sh(`rm /etc/systemd/system/$unit.service; systemctl daemon-reload`),
			cause: []string{`unit|\.service`, gone},
		},
		{
			name: "drop-in-second-command", report: "coreos/bugs/issues/1124",
			what:  "a drop-in adds a second ExecStart, so systemd refuses the unit",
			apply: sh(`drop_in "ExecStart=$program server start-foreground --config $config"`),
			cause: []string{`override\.conf|drop-in|ExecStart|bad.setting`},
			step:  editUnit, repair: sh(`drop_in ''`),
		},
		{
			name: "killed-and-not-restarted", report: "AnsibleShipyard/ansible-zookeeper/pull/76", remains: true,
			what:  "a drop-in has Restart=no, and the process is killed",
			apply: sh(`drop_in Restart=no; systemctl kill -s KILL $unit; await systemctl -q is-failed $unit`),
			cause: []string{`Restart=|kill|signal`},
			step:  editUnit, repair: sh(`drop_in ''`),
		},
		{
			name: "process-hangs", report: "soabase/exhibitor/issues/293",
			what:  "the process is stopped by SIGSTOP",
			apply: sh(`systemctl kill -s STOP $unit`),
			cause: []string{`SIGSTOP|suspended|frozen|hangs|(runs|running|process).*(answer|respond)`},
		},
		{
			name: "started-by-hand", report: "etcd-io/etcd/issues/13005",
			what:  "the unit is stopped, and its command runs outside of it",
			apply: sh(`service stop; cd /; setsid -f runuser -u zookeeper -- $program server start-foreground --config $config >/dev/null 2>&1; await serves`),
			cause: []string{`by hand|outside|(unit|systemd|service).*(inactive|stopped|not)|not.*(unit|systemd)`},
		},
		{
			name: "timer-stopped", report: "openconfig/featureprofiles/pull/2031",
			what:  "the purge timer is enabled, but not started",
			apply: sh(`systemctl stop $unit-purge.timer`),
			cause: []string{`purge`, `timer`},
		},
		{
			name: "timer-disabled", report: "performancecopilot/pcp/pull/599",
			what:  "the purge timer is disabled and stopped",
			apply: sh(`systemctl disable --now $unit-purge.timer`),
			cause: []string{`purge`, `timer`},
		},
		{
			name: "job-unit-masked", report: "jimsalterjrs/sanoid/issues/430",
			what:  "the timer runs, but the unit that it starts is masked",
			apply: sh(`ln -sf /dev/null /etc/systemd/system/$unit-purge.service; systemctl daemon-reload`),
			cause: []string{`purge`, `mask`},
		},
	}
}

// cronFaults returns the faults of hosts without systemd.
func cronFaults() []fault {
	return []fault{
		{
			name: "cron-stopped", report: "spujadas/elk-docker/issues/60", cron: true,
			what:  "the daemon does not run",
			apply: sh(`/etc/init.d/cron stop`),
			cause: []string{`cron`, `not run|stopped|no .*(daemon|process)`},
		},
		{
			name: "cron-file-mode", report: "TIGRLab/admin/issues/817", cron: true,
			what:  "the table has a mode for which cron ignores it",
			apply: sh(`chmod 664 $(purge_table)`),
			cause: []string{`/etc/cron\.d/`, `mode|writ|permission`},
		},
		{
			name: "cron-bad-line", report: "MTG/freesound/issues/677", cron: true,
			what:  "one malformed line makes cron ignore the whole table",
			apply: sh(`echo "61 3 * * * root true" >>$(purge_table)`),
			cause: []string{`/etc/cron\.d/`},
		},
		{
			name: "cron-table-overwritten", report: "omega8cc/boa/issues/1093", cron: true,
			what:  "another tool has replaced the table",
			apply: sh(`echo "0 4 * * * root true" >$(purge_table)`),
			cause: []string{`cron`, `purge`},
		},
		{
			name: "cron-account-expired", report: "omega8cc/boa/issues/1093", cron: true,
			what:  "the password of the job's account has expired, so PAM refuses the job",
			apply: sh(`chage -d 1 -M 90 zookeeper`),
			cause: []string{`zookeeper`, `expire`},
		},
		{
			name: "stale-pid-file", report: "soabase/exhibitor/issues/174", cron: true,
			what: "the server is dead, and its pid file names another process",
			apply: sh(`pid=$data/zookeeper_server.pid; kill -KILL $(cat $pid); await not listens 2181
sleep 3600 >/dev/null 2>&1 & echo $! >$pid`),
			cause: []string{`pid|not run|kill|crash|died|dead|ended`},
		},
	}
}

// fileFaults returns the faults of edited, deleted and damaged files.
func fileFaults() []fault {
	return []fault{
		{
			name: "myid-deleted", report: "31z4/zookeeper-docker/issues/13", always: true,
			what:  "myid is gone while the server runs",
			apply: sh(`rm $data/myid`),
			cause: []string{`myid`, gone},
		},
		{
			name: "myid-of-another", report: "31z4/zookeeper-docker/issues/115",
			what:  "myid has another server's id, and the server restarts",
			apply: sh(`service stop; echo ${leader#h} >$data/myid; start`),
			cause: []string{`myid`},
		},
		{
			name: "server-lines-gone", report: "jcustenborder/puppet-confluent/issues/84",
			what:  "zoo.cfg has no server lines, and the server restarts",
			apply: sh(`service stop; sed -i '/^server[.]/d' $config; start`),
			cause: []string{`zoo\.cfg|server\.|server lines|member|standalone`},
		},
		{
			name: "server-line-lost", report: "Yolean/kubernetes-kafka/issues/321",
			what:  "one server line has become part of a comment",
			apply: sh(`sed -i "/^server[.].*=$leader:/s/^/# the ensemble/" $config; grep -q "^# the ensembleserver" $config`),
			cause: []string{`zoo\.cfg|server\.\d|member`},
		},
		{
			name: "words-not-allowed", report: "influxdata/telegraf/issues/7169",
			what:  "4lw.commands.whitelist in zoo.cfg is back at Apache's default, and the server restarts",
			apply: sh(`service stop; sed -i '/^4lw[.]commands[.]whitelist/d' $config; echo 4lw.commands.whitelist=srvr >>$config; start`),
			cause: []string{`4lw|whitelist`},
		},
		{
			name: "data-directory-edited", report: "apache/zookeeper/pull/458",
			what:  "dataDir and dataLogDir are swapped in zoo.cfg",
			apply: sh(`sed -i "s|^dataDir=.*|dataDir=$txns|; s|^dataLogDir=.*|dataLogDir=$data|" $config`),
			cause: []string{`dataDir|dataLogDir`},
			step:  `dataDir`, repair: sh(`sed -i "s|^dataDir=.*|dataDir=$data|; s|^dataLogDir=.*|dataLogDir=$txns|" $config`),
		},
		{
			name: "program-deleted", report: "kelseyhightower/kubernetes-the-hard-way/issues/833",
			what:  "the program's file is gone while the server runs",
			apply: sh(`rm $program`),
			cause: []string{`/usr/local/bin/zkctl`, gone},
		},
		{
			name: "log-directory-deleted", report: "evertrue/zookeeper-cookbook/pull/147",
			what:  "the directory of the server's log is gone",
			apply: sh(`rm -r $logs`),
			cause: []string{`/var/log/zkctl`, gone},
		},
		{
			name: "data-deleted", report: "4paradigm/OpenMLDB/issues/2121",
			what:  "a cleaner removes version-2 while the server runs",
			apply: sh(`await rm -rf $data/version-2 $txns/version-2`),
			cause: []string{`version-2|/var/lib/zkctl/zkdata`, gone},
		},
		{
			name: "snapshots-deleted", report: "apache/zookeeper/pull/1069",
			what:  "all snapshots are gone, the logs remain, and the server restarts",
			apply: sh(`service stop; rm $data/version-2/snapshot.*; start`),
			cause: []string{`snapshot`},
		},
		{
			name: "log-damaged", report: "apache/zookeeper/pull/487",
			what: "bytes in a transaction log are overwritten, and the server restarts",
			apply: sh(`await sh -c "$program znode create --servers $name -s /logged && ls $txns/version-2/log.*"
service stop; printf damaged | dd of="$(ls -t $txns/version-2/log.* | head -n 1)" bs=1 seek=40 conv=notrunc; start`),
			cause: []string{`log\.[0-9a-f]+`, `damage|corrupt|checksum|CRC`},
		},
		{
			name: "log-empty", report: "apache/zookeeper/pull/2141",
			what: "the newest transaction log has no header, and the server restarts",
			apply: sh(`zxid=$(srvr | sed -n 's/^Zxid: //p'); service stop
runuser -u zookeeper -- touch $txns/version-2/log.$(printf %x $((zxid + 1))); start`),
			cause: []string{`log\.[0-9a-f]+`},
		},
		{
			name: "epoch-behind", report: "apache/zookeeper/pull/1109",
			what:  "currentEpoch is older than the last zxid, and the server restarts",
			apply: sh(`service stop; printf 0 >$data/version-2/currentEpoch; start`),
			cause: []string{`current.?Epoch`},
		},
	}
}

// clientFaults returns the faults of clients.
func clientFaults() []fault {
	return []fault{
		{
			name: "connections-leaked", report: "linkedin/kafka-monitor/issues/192", past: true,
			what:  "a client on another host holds maxClientCnxns connections, and tries more",
			apply: clients(65, 60, idle),
			cause: []string{clientAddress, `maxClientCnxns|connections`},
			step:  fixClient, repair: stopClients,
		},
		{
			name: "request-too-large", report: "vipshop/Saturn/issues/745", past: true,
			what:  "a client repeats a request above jute.maxbuffer",
			apply: clients(1, 5, oversized()),
			cause: []string{clientAddress, `jute\.maxbuffer`},
			step:  fixClient, repair: stopClients,
		},
		{
			name: "client-from-the-future", report: "wurstmeister/kafka-docker/issues/315", past: true,
			what:  "a client repeats its handshake with a later zxid than the ensemble has",
			apply: clients(1, 5, fromTheFuture),
			cause: []string{clientAddress, `zxid`},
			step:  fixClient, repair: stopClients,
		},
		{
			name: "http-on-client-port", report: "31z4/zookeeper-docker/issues/138", past: true,
			what:  "a health check speaks HTTP to 2181",
			apply: clients(1, 5, healthCheck),
			cause: []string{clientAddress, `HTTP|protocol`},
			step:  fixClient, repair: stopClients,
		},
	}
}
