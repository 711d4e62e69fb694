package doctor

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/internal/wire/links"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

var now = time.Date(2026, 12, 23, 3, 0, 0, 0, time.UTC)

const members = "server.1=a:2888:3888:participant\nserver.2=b:2888:3888:participant\nserver.3=c:2888:3888:participant\nversion=0"

// healthy returns the facts about an ensemble of three without problems. zk2 leads.
func healthy() Facts {
	f := Facts{At: now, Inventory: "-i hosts.yaml", Network: "-i hosts.yaml", Voters: 3}
	for i, role := range []string{fourletter.ModeFollower, fourletter.ModeLeader, fourletter.ModeFollower} {
		name := "zk" + string(rune('1'+i))
		synced := int64(fourletter.Unknown)
		if role == fourletter.ModeLeader {
			synced = 2
		}
		f.Servers = append(f.Servers, Server{
			Name: name, ID: i + 1, Voter: true, Members: members, MaxConns: 60, There: "ssh " + name + " sudo",
			Clients: map[string]int{"10.0.0.7": 3},
			Metrics: map[string]float64{"avg_fsynctime": 2, "cnt_fsynctime": 5000, "open_file_descriptor_count": 40, "max_file_descriptor_count": 65536, "max_proposal_size": 300},
			Status: fourletter.Status{Address: name + ":2181", State: fourletter.Serving, Role: role, Zxid: 0x300000010, Version: "3.9.3-zkctl-v1, built on x",
				SyncedFollowers: synced, Followers: synced},
			Host: &Host{
				Binary: "/usr/local/bin/zkctl", PID: 100, DataDirs: []string{"/var/lib/zkctl/zkdata"},
				Config: Config{File: "/etc/zkctl/zoo.cfg", Exists: true},
				MyID:   MyID{File: "/var/lib/zkctl/zkdata/myid", Exists: true, Text: string(rune('1' + i)), Want: i + 1, Listed: []int{1, 2, 3}},
				Unit:   Unit{Name: "zkctl-" + name, State: "active", Result: "success"},
				Log:    Log{File: "/var/log/zkctl/zookeeper.log", Last: now.Add(-time.Hour)},
				Disks:  []Disk{{Mount: "/var", Size: 100 << 30, Free: 60 << 30, Inodes: -1, PerDay: 1 << 30}},
				Ports:  []Port{{Number: 2181, What: "client", Holder: "process 100 (zkctl)", PID: 100, Own: true, Open: true}, {Number: 8080, What: AdminPort, Own: true}},
				Purge:  Purge{Scheduled: true, Keep: 3, Snapshots: 4, Oldest: now.Add(-48 * time.Hour)},
				Certs:  []Certificate{{File: "/etc/zkctl/tls.pem", Expires: now.Add(90 * 24 * time.Hour)}},
			},
		})
	}
	return f
}

// stopped makes the third server one that does not answer, and whose process ended ten minutes ago.
func stopped(f *Facts) *Server {
	s := &f.Servers[2]
	s.Status = fourletter.Unasked("zk3:2181", errors.New("connection refused"))
	s.Members, s.Metrics, s.Clients = "", nil, nil
	s.Host.PID = 0
	s.Host.Unit = Unit{Name: "zkctl-zk3", State: "inactive", Result: "success", Since: now.Add(-10 * time.Minute)}
	s.Host.Ports = []Port{{Number: 2181, What: "client"}}
	f.Servers[1].Status.SyncedFollowers = 1
	return s
}

var update = flag.Bool("update", false, "rewrite testdata/commands.txt")

// TestFindings causes each finding. It also collects the commands in testdata/commands.txt, and a test of cmd/zkctl checks
// that they exist.
func TestFindings(t *testing.T) {
	var suggested []string
	covered := map[Code]bool{NoQuorum: true} // see TestNoQuorum
	for name, c := range map[string]struct {
		change  func(*Facts)
		code    Code
		on      string
		says    string // part of What
		command string // the first one
	}{
		"backup overdue": {func(f *Facts) {
			f.Servers[0].Host.Backup = &fourletter.Backup{Good: now.Add(-50 * time.Hour), Deadline: now.Add(-25 * time.Hour), Error: "too little memory"}
			f.Servers[1].Status.Backup = &fourletter.Backup{Good: now.Add(-26 * time.Hour), Deadline: now.Add(-time.Hour)}
		}, BackupOverdue, "", "is 1d02h old; zk1: too little memory; zk2: the backup did not start", "ssh zk1 sudo /usr/local/bin/zkctl server backup"},
		"one backup is late": {func(f *Facts) {
			f.Servers[0].Host.Backup = &fourletter.Backup{Deadline: now.Add(time.Hour)}
			f.Servers[1].Host.Backup = &fourletter.Backup{Deadline: now.Add(-time.Hour), Busy: true, Job: "/etc/zkctl/zkctl-backup.json"}
		}, BackupFails, "zk2", "was killed", "ssh zk2 sudo /usr/local/bin/zkctl server backup --job /etc/zkctl/zkctl-backup.json"},
		"backup unit failed": {func(f *Facts) {
			f.Servers[0].Host.Backup, f.Servers[0].Host.BackupFailedUnit = &fourletter.Backup{Deadline: now.Add(time.Hour)}, "zkctl-zk1-backup.service"
		}, BackupFails, "zk1", "zkctl-zk1-backup.service failed", "ssh zk1 sudo journalctl -n 20 -u zkctl-zk1-backup.service"},
		"backup in a sandbox": {func(f *Facts) {
			f.Servers[0].Host.Backup, f.Servers[0].Host.BackupReadOnly = &fourletter.Backup{Deadline: now.Add(time.Hour)}, "/usr/local/zk"
		}, BackupFails, "zk1", "makes /usr/local/zk read-only", "zkctl install -i hosts.yaml"},
		"backup not installed": {func(f *Facts) { f.Servers[0].Host.BackupWanted = true }, BackupFails, "zk1", "none is scheduled", "zkctl install -i hosts.yaml"},
		"host down":            {func(f *Facts) { stopped(f).Host = &Host{Err: errors.New("no route to host")} }, HostDown, "zk3", "no route to host", "ssh zk3"},
		"login refused":        {func(f *Facts) { stopped(f).Host = &Host{Err: errors.New("permission denied"), Refused: true} }, ServerDown, "zk3", "permission denied", "ssh zk3"},
		"host not read":        {func(f *Facts) { stopped(f).Host = nil }, ServerDown, "zk3", "connection refused", "zkctl doctor -i hosts.yaml"},
		"disk full":            {func(f *Facts) { stopped(f).Host.Disks[0].Free = 4096 }, DiskFull, "zk3", "/var has 4.0KiB free of 100GiB", "zkctl purge -i hosts.yaml"},
		"no inodes":            {func(f *Facts) { stopped(f).Host.Disks[0].Inodes = 0 }, DiskFull, "zk3", "no free inodes", "zkctl purge -i hosts.yaml"},
		"bare mount point":     {func(f *Facts) { h := stopped(f).Host; h.MyID.Exists, h.Bare, h.Log.Last = false, true, now }, DataMissing, "zk3", "is missing or empty", "ssh zk3 sudo mount -a"},
		"no myid":              {func(f *Facts) { stopped(f).Host.MyID.Exists = false }, MyIDMissing, "zk3", "myid is missing", "zkctl install -i hosts.yaml"},
		"wrong myid":           {func(f *Facts) { stopped(f).Host.MyID.Text = "7\n" }, MyIDMissing, "zk3", "no line server.7", `ssh zk3 sudo 'sh -c "echo 3 >/var/lib/zkctl/zkdata/myid"'`},
		"myid is text":         {func(f *Facts) { stopped(f).Host.MyID.Text = "zk3" }, MyIDMissing, "zk3", `"zk3", which is not a number`, `ssh zk3 sudo 'sh -c "echo 3 >/var/lib/zkctl/zkdata/myid"'`},
		"same myid":            {func(f *Facts) { f.Servers[2].ID, f.Servers[2].Host.MyID.Text = 2, "2" }, MyIDWrong, "zk3", "number 2, like zk2", `ssh zk3 sudo 'sh -c "echo 3 >/var/lib/zkctl/zkdata/myid"'`},
		"same myid, down":      {func(f *Facts) { stopped(f).Host.MyID.Text = "2\n" }, MyIDWrong, "zk3", "names this host in the line server.3", `ssh zk3 sudo 'sh -c "echo 3 >/var/lib/zkctl/zkdata/myid"'`},
		"same myid, no leader": {func(f *Facts) {
			f.Servers[2].ID, f.Servers[2].Host.MyID.Text, f.Servers[2].Status = 2, "2", fourletter.Status{State: fourletter.NotServing}
		}, MyIDWrong, "zk3", "number 2, like zk2", `ssh zk3 sudo 'sh -c "echo 3 >/var/lib/zkctl/zkdata/myid"'`},
		"no zoo.cfg":  {func(f *Facts) { stopped(f).Host.Config.Exists = false }, ConfigInvalid, "zk3", "/etc/zkctl/zoo.cfg is missing", "zkctl install -i hosts.yaml"},
		"bad zoo.cfg": {func(f *Facts) { stopped(f).Host.Config.Faults = []string{`zoo.cfg:3: tickTime: "x"`} }, ConfigInvalid, "zk3", `zoo.cfg:3: tickTime: "x"`, "zkctl install -i hosts.yaml"},
		"zoo.cfg cannot be read": {func(f *Facts) {
			s := stopped(f)
			s.Host.Config.Exists, s.Host.Denied = false, "/etc/zkctl/zoo.cfg"
		}, ServerStopped, "zk3", "zkctl-zk3 is stopped", "zkctl history -i hosts.yaml -n 5"},
		"port in use": {func(f *Facts) {
			stopped(f).Host.Ports = []Port{{Number: 8080, What: AdminPort, Holder: "x"}, {Number: 2181, What: "client", Holder: "process 7 (nc)", PID: 7}}
		}, PortInUse, "zk3", "client port 2181 is in use by process 7 (nc)", "ssh zk3 sudo kill 7"},
		"port in use at each start": {func(f *Facts) {
			h := stopped(f).Host
			h.Unit.State, h.Log.Failure = "activating", "java.net.BindException: Address already in use"
			h.Ports = []Port{{Number: 2181, What: "client", Holder: "process 7 (nc)", PID: 7}}
		}, PortInUse, "zk3", "process 7 (nc)", "ssh zk3 sudo kill 7"},
		"damaged, and the failing process still has the port": {func(f *Facts) {
			h := stopped(f).Host
			h.Unit.State, h.Log.Failure, h.Log.Cause = "activating", "corrupt: no seal", DataCorrupt
			h.Ports = []Port{{Number: 2181, What: "client", Holder: "a process of another user"}}
		}, DataCorrupt, "zk3", "no seal", "zkctl stop -i hosts.yaml --only zk3"},
		"damaged": {func(f *Facts) {
			s := stopped(f)
			s.Host.Log.Failure, s.Host.Log.Cause = "no snapshot in /d can be read: corrupt: no seal; restore one", DataCorrupt
		}, DataCorrupt, "zk3", "no seal", "zkctl stop -i hosts.yaml --only zk3"},
		"damaged, Apache": {func(f *Facts) {
			s := stopped(f)
			s.Host.Log.Failure, s.Host.Log.Cause, s.Host.Apache = "java.io.IOException: CRC check failed", DataCorrupt, true
		}, DataCorrupt, "zk3", "CRC check failed", "ssh zk3 sudo systemctl stop zkctl-zk3"},
		"killed for memory": {func(f *Facts) { stopped(f).Host.Killed = Killed{now, "Killed process 100 (zkctl)"} }, OutOfMemory, "zk3", "Killed process 100", "ssh zk3 sudo 'ps -eo rss,pid,args --sort=-rss | head'"},
		"oom by unit":       {func(f *Facts) { stopped(f).Host.Unit.Result = "oom-kill" }, OutOfMemory, "zk3", "no memory", "ssh zk3 sudo 'ps -eo rss,pid,args --sort=-rss | head'"},
		"firewall": {func(f *Facts) {
			s := stopped(f)
			s.Host.PID, s.Host.Ports = 100, []Port{{Number: 2181, What: "client", Own: true}}
		}, NotAnswering, "zk3", "process 100 listens on port 2181", "ssh zk3 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"starting": {func(f *Facts) { stopped(f).Host.PID = 100 }, NotAnswering, "zk3", "does not listen", "ssh zk3 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"unit failed": {func(f *Facts) {
			s := stopped(f)
			s.Host.Unit.State, s.Host.Unit.Result, s.Host.Log.Failure = "failed", "exit-code", "strange"
		}, ServerFailed, "zk3", "zkctl-zk3 failed (exit-code). Its last message: strange", "ssh zk3 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"killed":       {func(f *Facts) { stopped(f).Host.Log.Serves = true }, ServerFailed, "zk3", "was killed, or crashed", "ssh zk3 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"unit stopped": {func(f *Facts) { stopped(f) }, ServerStopped, "zk3", "zkctl-zk3 is stopped", "zkctl history -i hosts.yaml -n 5"},
		"unit stopped, Apache": {func(f *Facts) {
			s := stopped(f)
			s.Host.Apache, s.Host.Unit.Name, s.Host.Log.Failure = true, "zookeeper", "java.net.SocketException: Connection reset"
		}, ServerStopped, "zk3", "zookeeper is stopped", "ssh zk3 sudo systemctl restart zookeeper"},

		"Apache answers": {func(f *Facts) {
			f.Servers = f.Servers[1:2]
			f.Voters, f.Servers[0].Members = 1, ""
			f.Servers[0].Status.Role, f.Servers[0].Status.Version = fourletter.ModeStandalone, "3.8.0-abc, built on x"
		}, WrongEngine, "zk2", "in the place of zkctl's", "ssh zk2 sudo pgrep -af org.apache.zookeeper.server"},
		"two leaders": {func(f *Facts) {
			f.Servers[0].Status.Role, f.Servers[0].Status.Zxid, f.Servers[0].Status.SyncedFollowers = fourletter.ModeLeader, 0x200000001, 2
		}, TwoLeaders, "", "zk1 and zk2", "zkctl restart -i hosts.yaml --only zk1"},
		"condition": {func(f *Facts) {
			f.Servers[0].Status.Conditions = []condition.Condition{{Code: condition.TreeDiffers, Gravity: condition.Error, Text: "its tree is wrong", Do: "wait"}}
		}, Code(condition.TreeDiffers), "zk1", "its tree is wrong", "ssh zk1 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"cut off": {func(f *Facts) {
			f.Servers[0].Status = fourletter.Status{State: fourletter.NotServing}
			f.Servers[0].Host.Log.Seeks = "server 2: timeout"
		}, CutOff, "zk1", "while zk2 leads the others. It does not reach server 2: timeout", "ssh zk1 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"other history": {func(f *Facts) {
			f.Servers[0].Status = fourletter.Status{State: fourletter.NotServing, Conditions: []condition.Condition{{Code: condition.KeptOut, Gravity: condition.Error, Text: "another history", Do: "rejoin"}}}
			f.Servers[1].Status.Conditions = []condition.Condition{{Code: condition.ForeignServer, Gravity: condition.Warning, Text: "server 1 is foreign"}}
		}, Code(condition.KeptOut), "zk1", "another history", "zkctl stop -i hosts.yaml --only zk1"},
		"standalone": {func(f *Facts) {
			f.Servers[0].Status.Role, f.Servers[0].Host.Config.Differs = fourletter.ModeStandalone, []string{"no members"}
		}, Outside, "zk1", "runs standalone", "zkctl stop -i hosts.yaml --only zk1"},
		"read-only": {func(f *Facts) { f.Servers[0].Status.ReadOnly = true }, Outside, "zk1", "read-only", "zkctl plan -i hosts.yaml"},
		"member lists": {func(f *Facts) {
			f.Servers[0].Members = strings.ReplaceAll(members, "server.3=c:2888:3888:participant\n", "")
			f.Servers[0].Host.Config.Differs = []string{"no server 3"}
		}, MembersDiffer, "", "lists: server.3 is missing on zk1 but c:2888:3888:participant on zk2, zk3",
			"zkctl install -i hosts.yaml"},
		"member addresses": {func(f *Facts) { f.Servers[0].Members = strings.ReplaceAll(members, "server.3=c:", "server.3=d:") },
			MembersDiffer, "", "lists: server.3 is d:2888:3888:participant on zk1 but c:2888:3888:participant on zk2, zk3", "zkctl install -i hosts.yaml"},

		"lost zoo.cfg": {func(f *Facts) { f.Servers[0].Host.Config.Exists = false }, ConfigInvalid, "zk1", "is missing", "zkctl install -i hosts.yaml"},
		"lost myid":    {func(f *Facts) { f.Servers[0].Host.MyID.Exists = false }, MyIDMissing, "zk1", "is missing", "zkctl install -i hosts.yaml"},
		"disk fills":   {func(f *Facts) { f.Servers[0].Host.Disks[0].PerDay = 50 << 30 }, DiskFilling, "zk1", "is full in 1d04h", "zkctl purge -i hosts.yaml"},
		"long history": {func(f *Facts) {
			f.Servers[0].Host.Disks[0].PerDay, f.Servers[0].Host.Purge.KeepFor = 10<<30, 30*24*time.Hour
		},
			DiskFilling, "zk1", "the history of 30d needs 310GiB", "zkctl purge -i hosts.yaml"},
		"little space": {func(f *Facts) { f.Servers[0].Host.Disks[0].Free = 1 << 30 }, DiskFilling, "zk1", "/var has 1.0GiB free", "zkctl purge -i hosts.yaml"},
		"full while it runs": {func(f *Facts) {
			f.Servers[0].Host.Disks[0].Free, f.Servers[0].Host.Disks[0].PerDay = 4096, 50<<30
		}, DiskFull, "zk1", "the disk is full: /var has 4.0KiB free of 100GiB", "zkctl purge -i hosts.yaml"},
		"full and without a leader": {func(f *Facts) {
			f.Servers[0].Status, f.Servers[0].Host.Disks[0].Free = fourletter.Status{State: fourletter.NotServing}, 0
		}, DiskFull, "zk1", "the disk is full: /var has 0B free of 100GiB", "zkctl purge -i hosts.yaml"},
		"no inodes while it runs": {func(f *Facts) { f.Servers[0].Host.Disks[0].Inodes = 0 }, DiskFull, "zk1", "the disk is full: /var has no free inodes", "zkctl purge -i hosts.yaml"},
		"slow syncs":              {func(f *Facts) { f.Servers[0].Metrics["avg_fsynctime"] = 300 }, SlowSync, "zk1", "takes 300 ms on average", "ssh zk1 sudo 'iostat -x 1 5 || vmstat 1 5'"},
		"slow syncs in the log":   {func(f *Facts) { f.Servers[0].Host.Log.SlowSyncs, f.Servers[0].Host.Log.LongestSync = 7, 2*time.Second }, SlowSync, "zk1", "7 syncs", "ssh zk1 sudo 'iostat -x 1 5 || vmstat 1 5'"},
		"no purge":                {func(f *Facts) { f.Servers[0].Host.Purge = Purge{Keep: 3, Snapshots: 20} }, NoPurge, "zk1", "20 snapshots", "zkctl purge -i hosts.yaml"},
		"shut out":                {func(f *Facts) { f.Servers[0].ShutOut = true }, ClientsShutOut, "zk1", "only on its own host", "ssh zk1 sudo ss -ltn"},
		"purge fails":             {func(f *Facts) { f.Servers[0].Host.Purge.Failed = true }, PurgeFails, "zk1", "the last purge failed", "ssh zk1 sudo journalctl -n 20 -u zkctl-zk1-purge"},
		"purge never runs": {func(f *Facts) {
			f.Servers[0].Host.Purge.Snapshots, f.Servers[0].Host.Purge.Oldest = 30, now.Add(-40*24*time.Hour)
		}, PurgeFails, "zk1", "does not run", "zkctl purge -i hosts.yaml"},

		"lag": {func(f *Facts) {
			f.Servers[0].Status.Zxid, f.Servers[1].Status.Zxid, f.Servers[2].Status.Zxid = 0x300000001, 0x300020000, 0x300010000
			f.Servers[1].Before = &fourletter.Status{Zxid: 0x300010000}
		}, Lags, "zk1", "lacks 65535 transactions", "ssh zk1 sudo 'top -b -n 1 | head -n 15'"},
		"other epoch": {func(f *Facts) { f.Servers[0].Status.Zxid = 0x200000001 }, OldEpoch, "zk1", "epoch 2, and the leader is in epoch 3", "zkctl restart -i hosts.yaml --only zk1"},
		"requests": {func(f *Facts) {
			f.Servers[0].Status.Outstanding, f.Servers[0].Before = 900, &fourletter.Status{Outstanding: 700}
		}, RequestsWait, "zk1", "900 requests", "zkctl 4lw -i hosts.yaml cons"},
		"connections":      {func(f *Facts) { f.Servers[0].Clients["10.0.0.9"] = 55 }, NearConnLimit, "zk1", "10.0.0.9 has 55 connections, and may have 60", "zkctl 4lw -i hosts.yaml cons"},
		"low file limit":   {lowFileLimit, NearFileLimit, "zk1", "may have 64", "zkctl 4lw -i hosts.yaml cons"},
		"open files":       {func(f *Facts) { f.Servers[0].Metrics["open_file_descriptor_count"] = 65000 }, NearFileLimit, "zk1", "65000", "zkctl 4lw -i hosts.yaml cons"},
		"large write":      {func(f *Facts) { f.Servers[0].Metrics["max_proposal_size"] = 1000000 }, LargeData, "zk1", "a write had 977KiB", "ssh zk1 sudo /usr/local/bin/zkctl txnlog stats /var/lib/zkctl/zkdata"},
		"too large answer": {func(f *Facts) { f.Servers[0].Metrics["max_client_response_size"] = 70 << 20 }, LargeData, "zk1", "an answer had 70MiB", "ssh zk1 sudo /usr/local/bin/zkctl snapshot stats /var/lib/zkctl/zkdata"},
		"sequence counter": {func(f *Facts) {
			f.Servers[1].Status.Counters = []fourletter.Counter{{Path: "/queue", Next: 2_000_000_000}}
		}, SequenceLimit, "", "/queue is at 2000000000, which is 93%", "zkctl znode stat -i hosts.yaml /queue"},
		"large answer": {func(f *Facts) { f.Servers[0].Metrics["max_client_response_size"] = 900000 }, LargeData, "zk1", "an answer had 879KiB", "ssh zk1 sudo /usr/local/bin/zkctl snapshot stats /var/lib/zkctl/zkdata"},

		"clocks":      {func(f *Facts) { f.Servers[0].Host.ClockAhead = 5 * time.Second }, ClocksDiffer, "zk1", "5s ahead", "ssh zk1 sudo timedatectl"},
		"certificate": {func(f *Facts) { f.Servers[0].Host.Certs[0].Expires = now.Add(20 * 24 * time.Hour) }, CertExpires, "zk1", "expires in 20d00h", "ssh zk1 sudo openssl x509 -noout -subject -issuer -enddate -in /etc/zkctl/tls.pem"},
		"managed certificate": {func(f *Facts) {
			f.Servers[0].Host.Certs = []Certificate{{File: "/etc/zkctl/managed-tls/server.pem", Expires: now.Add(10 * 24 * time.Hour)}}
			f.Servers[0].Status.Conditions = []condition.Condition{{Code: condition.CertificateExpires, Gravity: condition.Warning, Text: "it expires"}}
		}, CertExpires, "zk1", "expires in 10d00h", "zkctl tls rotate --due -i hosts.yaml"},
		"expired":  {func(f *Facts) { f.Servers[0].Host.Certs[0].Expires = now.Add(-time.Hour) }, CertExpires, "zk1", "has expired", "ssh zk1 sudo openssl x509 -noout -subject -issuer -enddate -in /etc/zkctl/tls.pem"},
		"versions": {func(f *Facts) { f.Servers[0].Status.Version = "3.9.3-zkctl-v0, built on x" }, MixedVersions, "", "zk1: 3.9.3-zkctl-v0; zk2, zk3: 3.9.3-zkctl-v1", "zkctl upgrade -i hosts.yaml"},
		"migration": {func(f *Facts) {
			f.Servers[1].Status.Version, f.Servers[1].Host.Apache = "3.8.0-5a02a05, built on x", true
		}, MixedVersions, "", "zk2: 3.8.0-5a02a05", "zkctl plan -i hosts.yaml --only zk2 --take-over"},
		"started as root": {func(f *Facts) {
			stopped(f).Host.Log.Cause = DataCorrupt // no snapshot can be read
			f.Faults = []hostfact.Fault{{Kind: hostfact.Start, Server: "zk3", What: "zookeeper cannot use /d/log.1"}}
		}, CannotStart, "zk3", "cannot use /d/log.1", "zkctl install -i hosts.yaml"},
		"certificate is not valid yet": {func(f *Facts) {
			const what = "the certificate is not valid before noon"
			f.Servers[0].Host.Certs[0].File = "/etc/zkctl/managed-tls/server.pem"
			f.Servers[0].Status.Conditions = []condition.Condition{{Code: condition.CertificateInvalid, Gravity: condition.Error, Text: what + ", so TLS fails", Do: "renew it"}}
			f.Faults = []hostfact.Fault{{Kind: hostfact.Start, Server: "zk1", What: what}}
		}, Code(condition.CertificateInvalid), "zk1", "not valid before", "zkctl tls rotate -i hosts.yaml"},
		"will not start again": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.Start, Server: "zk1", What: "/d is read-only", Do: "mount it for writing", Command: "mount -o remount,rw /d"}}
		}, CannotStart, "zk1", "read-only", "ssh zk1 sudo mount -o remount,rw /d"},
		"own name": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.Address, Server: "zk1", What: "a resolves to 127.0.1.1", Do: "correct /etc/hosts"}}
		}, AddressWrong, "zk1", "127.0.1.1", "ssh zk1 sudo cat /etc/hosts"},
		"election port": {func(f *Facts) {
			f.Servers[0].Status = fourletter.Status{State: fourletter.NotServing}
			f.Faults = []hostfact.Fault{{Kind: hostfact.Link, Server: "zk1", From: []string{"zk2", "zk3"}, Ports: []int{3888}, What: "port 3888", Do: "open it"}}
		}, ElectionPortClosed, "zk1", "3888", "ssh zk1 sudo ss -ltn"},
		"disabled": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.Boot, Server: "zk1", What: "zkctl-zk1 is not enabled"}}
		}, Unsupervised, "zk1", "not enabled", "zkctl install -i hosts.yaml"},
		"started by hand": {func(f *Facts) { f.Servers[0].Host.Unit.State = "inactive" }, Unsupervised, "zk1", "outside of its unit", "zkctl install -i hosts.yaml"},
		"the old server runs": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.OldRuns, Server: "zk1", What: "the replaced server runs", Do: "end the process", Command: "kill 77"}}
		}, OldServer, "zk1", "the replaced server runs", "ssh zk1 sudo kill 77"},
		"a role has run again": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.OldUndone, Server: "zk1", What: "the changes to zoo.cfg are gone"}}
		}, MigrationUndone, "zk1", "zoo.cfg", "zkctl install -i hosts.yaml"},
		"a keytab was renewed": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.OldCopy, Server: "zk1", What: "zk.keytab has changed"}}
		}, CopyOutdated, "zk1", "zk.keytab", "zkctl install -i hosts.yaml"},
		"removed host": {func(f *Facts) {
			f.Servers[1].Status.Links = &links.Report{Guests: []links.Guest{{ID: 4, Host: "10.0.0.4"}}}
		}, Unlisted, "", "server 4 at 10.0.0.4 is no member", "ssh 10.0.0.4 sudo pgrep -af zoo.cfg"},
		"no sudo": {func(f *Facts) { f.Servers[0].Host = &Host{Err: errors.New("sudo needs a password"), Refused: true} }, NotExamined, "zk1", "sudo needs", "ssh zk1"},
		"too full to install": {func(f *Facts) {
			f.Servers[0].Host.Disks = []Disk{{Mount: "/", Size: 1 << 30, Free: 200 << 20, Inodes: -1}}
		}, DiskFilling, "zk1", "200MiB free", "zkctl purge -i hosts.yaml"},
		"few inodes": {func(f *Facts) { f.Servers[0].Host.Disks[0].Inodes = 70 }, DiskFilling, "zk1", "70 inodes left", "zkctl purge -i hosts.yaml"},
		"purge overdue": {func(f *Facts) {
			f.Servers[0].Host.Purge.Last, f.Servers[0].Host.Purge.Due = now.Add(-50*time.Hour), now.Add(-time.Hour)
		}, PurgeFails, "zk1", "It last ran on 2026-12-21 01:00:00 UTC, 2d02h ago", "zkctl purge -i hosts.yaml"},
		"cron is stopped": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.Purge, Server: "zk1", What: "cron does not run", Do: "start cron", Command: "service cron start"}}
		}, PurgeFails, "zk1", "cron does not run", "ssh zk1 sudo service cron start"},
		"timer is disabled": {func(f *Facts) {
			f.Faults = []hostfact.Fault{{Kind: hostfact.Purge, Server: "zk1", What: "x.timer is not enabled"}}
		}, NoPurge, "zk1", "will not run: x.timer", "zkctl install -i hosts.yaml"},
		"data in /tmp": {func(f *Facts) {
			f.Servers[0].Host.Volatile = []Volatile{{What: "dataDir /tmp/zk is below /tmp", Remedy: "move it"}}
		}, DataVolatile, "zk1", "below /tmp", "ssh zk1 sudo df -hT"},
		"open port": {func(f *Facts) { f.Servers[0].Host.Ports[1].Open = true }, PortOpen, "zk1", "port 8080", "ssh zk1 sudo ss -ltn"},
		"inventory": {func(f *Facts) { f.Servers[0].Host.Config.Differs = []string{"a", "b"} }, InventoryDiffs, "", "a. There is 1 more difference", "zkctl plan -i hosts.yaml"},
		"outdated": {func(f *Facts) {
			f.Servers[0].Host.Config.Differs = []string{"a"}
			f.Gate = Gate{Undone: []string{"it would undo revision 2"}, Pull: "zkctl inventory pull zk1"}
		}, InventoryOutdated, "", "revision 2", "zkctl inventory pull zk1"},
		"mismatch": {func(f *Facts) {
			f.Gate = Gate{Refusal: "different ensembles", Mismatch: true, Remedy: "correct it", Pull: "zkctl inventory pull zk1"}
		}, InventoryMismatch, "", "different ensembles", "zkctl inventory pull zk1"},
		"unfinished": {func(f *Facts) {
			f.Gate.Unfinished, f.Gate.SameInventory = "zkctl install by ann@desk (revision 2)", true
		}, RunUnfinished, "", "ann@desk (revision 2) has not finished", "zkctl install -i hosts.yaml"},
		"logins": {func(f *Facts) { f.Gate.LoginsDiffer = []string{"the password of app"} }, LoginsDiffer, "", "app", "zkctl install -i hosts.yaml"},
		"not mounted": {func(f *Facts) {
			f.Servers[0].Status = fourletter.Status{State: fourletter.Unreachable}
			f.Gate.Missing = map[string]string{"zk1": "/data is not mounted"}
		}, DataMissing, "zk1", "/data is not mounted", "ssh zk1 sudo mount -a"},
		"flapping": {func(f *Facts) {
			happened(&f.Servers[0], 6, events.Event{Kind: events.NoLeader, Cause: "lost the connection to the leader, server 2"})
		}, Flapping, "zk1", "lost its leader or the leadership 6 times during the last hour. The usual reason: lost the connection to the leader, zk2", "zkctl events -i hosts.yaml --since 1h"},
		"crashes": {func(f *Facts) {
			happened(&f.Servers[0], 5, events.Event{Kind: events.Start, Cause: "the previous run was killed or crashed"})
		}, Flapping, "zk1", "crashed or was killed 5 times", "ssh zk1 sudo tail -n 50 /var/log/zkctl/zookeeper.log"},
		"wave": {func(f *Facts) {
			happened(&f.Servers[1], 1, events.Event{Kind: events.Sessions, Count: 40, Of: 100})
		}, SessionsExpired, "", "40 of about 100 sessions expired", "zkctl events -i hosts.yaml --since 1h"},
		"watches": {func(f *Facts) {
			f.Servers[0].Status.Heavy = []fourletter.HeavySession{{Session: 0x17, Address: "10.0.0.7:4711", Watches: 250_000}}
		}, ManyWatches, "zk1", "the client 10.0.0.7:4711 (session 0x17) holds 250000 watches", "zkctl watches -i hosts.yaml --sort session --top 10"},
		"login":    {noted(lasting(apps.LoginFailed), lasting(apps.Disconnected)), LoginFails, "zk1", "10.0.0.7: its login failed (60 times in 1m00s", story},
		"protocol": {noted(lasting(apps.OtherProtocol)), ClientRefused, "zk1", "did not speak ZooKeeper's protocol", story},
		"NoAuth":   {noted(refused("create", "/a/b", proto.ErrNoAuth, "")), RequestsRefused, "zk1", "create /a/b gets NoAuth", story},
		"chroot":   {noted(refused("create", "/a/b", proto.ErrNoNode, "/a")), ZnodeMissing, "zk1", "/a does not exist", "zkctl znode ls -i hosts.yaml /"},
		"expires":  {expired(3, apps.Session{Kind: apps.Expired}), ClientExpires, "zk1", "after 41s of silence", story},
		"leaked clients": {application(apps.Application{Idle: 30, Sessions: 35, Known: 900_000, Rates: []apps.Rate{{Operation: apps.NewSessions, PerSecond: 0.1}}}),
			NearConnLimit, "zk1", "nothing but pings", story},
		"client crashes": {expired(5, apps.Session{Kind: apps.Abandoned}), ClientExpires, "zk1", "after the client had disconnected", story},
		"registration":   {lostRegistration(20_000), RegistrationLost, "zk1", "create /p gets NodeExists", story},
		"reconnects":     {noted(lasting(apps.Resumed), lasting(apps.Reset)), ClientReconnects, "zk1", "the connection was reset", story},
		"polls":          {reading(8000, apps.Znode{Path: "/config"}), BusyClient, "zk1", "8000/s getData /config", story},
		"leak":           {subtree(apps.Subtree{Znodes: 300_001, Empty: 300_000}), TreeGrows, "", "300000 znodes without data", "zkctl clients -i hosts.yaml --subtrees"},
		"queue": {subtree(apps.Subtree{Znodes: 20_001, Children: 20_000, MoreZnodes: 5000, Growing: 60_000}), TreeGrows, "", "grown by 5000 znodes",
			"zkctl clients -i hosts.yaml --subtrees"},
		"version": {told(apps.Report{Versions: []apps.Version{{Path: "/beat", Version: -5}}}), VersionLimit, "", "/beat has overflowed", "zkctl znode stat -i hosts.yaml /beat"},
		"swapped": {func(f *Facts) { f.Servers[0].Host.Kernel = Kernel{Resident: 1 << 30, Swapped: 1 << 30, MemoryWait: 60} }, ServerSwapped, "zk1",
			"swapped out. On its host, tasks waited for memory in 60%", "ssh zk1 sudo 'ps -eo rss,pid,args --sort=-rss | head'"},
		"watches, Apache": {func(f *Facts) { f.Servers[0].Status.Watches = 2_000_000 }, ManyWatches, "zk1", "hold 2000000 watches", "zkctl watches -i hosts.yaml --sort session --top 10"},
		"ephemerals": {func(f *Facts) {
			for i := range f.Servers {
				f.Servers[i].Status.Heavy = []fourletter.HeavySession{{Session: 0x17, Ephemerals: 30_000}}
			}
			f.Servers[2].Status.Heavy[0].Address = "10.0.0.7:4711"
		}, ManyEphemerals, "zk3", "the client 10.0.0.7:4711 (session 0x17) owns 30000 ephemeral", "zkctl sessions -i hosts.yaml --sort ephemerals --top 10"},
	} {
		t.Run(name, func(t *testing.T) {
			f := healthy()
			c.change(&f)
			found := Diagnose(f)
			if len(found) != 1 {
				t.Fatalf("%d findings: %+v", len(found), found)
			}
			got := found[0]
			if got.Code != c.code || got.On != c.on || !strings.Contains(got.What, c.says) {
				t.Errorf("%s on %q: %s", got.Code, got.On, got.What)
			}
			if len(got.Commands) == 0 || got.Commands[0] != c.command {
				t.Errorf("commands: %q, want %q first", got.Commands, c.command)
			}
			suggested = append(suggested, got.Commands...)
			covered[got.Code] = true
			checkEndsWithRepair(t, got)
			if got.Why == "" || got.Advice == "" || got.Severity.rank() < 0 {
				t.Errorf("incomplete: %+v", got)
			}
		})
	}
	checkSuggested(t, suggested)
	for _, code := range Codes() {
		if !covered[code] && !slices.Contains(condition.Codes(), condition.Code(code)) {
			t.Errorf("no case has %s", code)
		}
	}
}

// checkSuggested compares the commands with testdata/commands.txt.
func checkSuggested(t *testing.T, commands []string) {
	t.Helper()
	const file = "testdata/commands.txt"
	slices.Sort(commands)
	got := strings.Join(slices.Compact(commands), "\n") + "\n"
	testutil.Golden(t, *update, file, got)
}

// Without an inventory, a user has only the addresses. Each finding then suggests what works with them.
func TestWithoutInventory(t *testing.T) {
	const apache = "3.8.0-5a02a05, built on x"
	for name, c := range map[string]struct {
		change   func(*Facts)
		commands []string // of the first finding
	}{
		"down":              {func(f *Facts) { stopped(f) }, []string{"ssh zk3 sudo /usr/local/bin/zkctl doctor"}},
		"down, on its host": {func(f *Facts) { stopped(f).There = "sudo" }, []string{"sudo /usr/local/bin/zkctl doctor"}},
		"down, as its root": {func(f *Facts) { stopped(f).There = "" }, []string{"zkctl doctor"}},
		"down, all Apache's": {func(f *Facts) {
			stopped(f)
			f.Servers[0].Status.Version, f.Servers[1].Status.Version = apache, apache
		}, []string{"ssh zk3"}},
		"no quorum": {func(f *Facts) {
			for i := range f.Servers {
				f.Servers[i].Status = fourletter.Unasked("", errors.New("no answer"))
			}
		}, []string{"ssh zk1 sudo /usr/local/bin/zkctl doctor"}},
		"condition": {func(f *Facts) {
			f.Servers[1].Status.Conditions = []condition.Condition{{Code: condition.TreeDiffers, Gravity: condition.Error, Text: "its tree is wrong", Do: "wait"}}
		}, []string{"ssh zk2 sudo /usr/local/bin/zkctl doctor"}},
		"full disk":  {func(f *Facts) { f.Servers[0].Status.DataDir = &fourletter.Space{Total: 100 << 30} }, []string{"ssh zk1 sudo /usr/local/bin/zkctl doctor"}},
		"old epoch":  {func(f *Facts) { f.Servers[0].Status.Zxid = 0x200000001 }, []string{"ssh zk1 sudo /usr/local/bin/zkctl doctor"}},
		"slow syncs": {func(f *Facts) { f.Servers[0].Metrics["avg_fsynctime"] = 300 }, []string{"ssh zk1 sudo 'iostat -x 1 5 || vmstat 1 5'"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := healthy()
			f.Inventory, f.Network = "", "--servers zk1:2181,zk2:2181,zk3:2181"
			c.change(&f)
			for i := range f.Servers {
				f.Servers[i].Host = nil
			}
			found := Diagnose(f)
			if len(found) == 0 || !slices.Equal(found[0].Commands, c.commands) {
				t.Errorf("%+v", found)
			}
			for _, x := range found {
				checkEndsWithRepair(t, x)
				if text := x.Advice + strings.Join(x.Commands, " "); strings.Contains(text, "hosts.yaml") || strings.Contains(text, " -i ") {
					t.Errorf("it suggests an inventory: %+v", x)
				}
			}
		})
	}
}

func TestShellOn(t *testing.T) {
	for address, want := range map[string]string{
		"zk1:2181": "ssh zk1 sudo", "10.0.0.1:2181": "ssh 10.0.0.1 sudo", "[fd00::1]:2181": "ssh fd00::1 sudo",
		"localhost:2181": "here", "127.0.0.1:2181": "here", "[::1]:2181": "here", ":2181": "here",
	} {
		if got := ShellOn(address, "here"); got != want {
			t.Errorf("%s: %q, want %q", address, got, want)
		}
	}
}

func TestHealthyHasNone(t *testing.T) {
	if found := Diagnose(healthy()); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}

// Under load, a single look at the servers does not show a lag.
func TestBusyIsHealthy(t *testing.T) {
	f := healthy()
	if f.Busy() {
		t.Error("an idle ensemble is busy")
	}
	f.Servers[1].Status.Zxid += 5000
	f.Servers[0].Status.Outstanding = 800
	if found := Diagnose(f); !f.Busy() || len(found) > 0 {
		t.Errorf("busy: %t, %+v", f.Busy(), found)
	}
	before := f.Servers[1].Status
	f.Servers[0].Before, f.Servers[1].Before = &fourletter.Status{Outstanding: 3}, &before
	for i := range f.Servers {
		f.Servers[i].Status.Zxid = before.Zxid + 3000
	}
	f.Servers[1].Status.Zxid += 9000
	if found := Diagnose(f); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}

func TestNoQuorum(t *testing.T) {
	f := healthy()
	stopped(&f)
	f.Servers[1].Status = fourletter.Unasked("zk2:2181", errors.New("no answer"))
	f.Servers[1].Host = &Host{Err: errors.New("no route to host")}
	f.Servers[0].Status = fourletter.Status{State: fourletter.NotServing}
	f.Servers[0].Host.Log.Seeks = "server 2: timeout"
	found := Diagnose(f)
	var codes []Code
	for _, x := range found {
		codes = append(codes, x.Code)
	}
	if !slices.Equal(codes, []Code{HostDown, ServerStopped, NoQuorum}) || found[0].Severity != Critical {
		t.Fatalf("%+v", found)
	}
	testutil.Contains(t, found[2].What, "2 of 3 voters", "zk2, zk3 are down", "zk1 does not reach server 2: timeout")
}

func TestFullDiskWarnsOfLostWrites(t *testing.T) {
	for _, apache := range []bool{false, true} {
		for _, down := range []bool{false, true} {
			f := healthy()
			if down {
				stopped(&f)
			}
			f.Servers[2].Host.Apache, f.Servers[2].Host.Disks[0].Free = apache, 0
			warns := slices.ContainsFunc(Diagnose(f), func(x Finding) bool { return x.Code == DiskFull && strings.Contains(x.Advice, "can lose writes") })
			if warns != apache {
				t.Errorf("apache %t, down %t: warns %t", apache, down, warns)
			}
		}
	}
}

// lowFileLimit makes zk1 refuse new clients, though it uses less than 80% of its limit.
func lowFileLimit(f *Facts) {
	f.Servers[0].Metrics["open_file_descriptor_count"], f.Servers[0].Metrics["max_file_descriptor_count"] = 50, 64
}
