package monitoring

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// series maps "SERVER METRIC", with an optional label, to its values for each minute, in promtool's notation.
type series map[string]string

// healthy returns the series of three voters and an observer. zk1 leads.
func healthy() series {
	s := series{"zk1 leader_uptime": "0+60000x20", "zk1 synced_followers": "2x20", "zk1 synced_non_voting_followers": "0x20", "zk1 synced_observers": "1x20"}
	for _, server := range []string{"zk1", "zk2", "zk3", "zk4"} {
		for name, values := range map[string]string{
			"up": "1x20", "quorum_size": "3x20", "looking_count": "1x20", "fsynctime_sum": "0+500x20", "fsynctime_count": "0+100x20",
			"data_dir_free_bytes": "50x20", "data_dir_total_bytes": "100x20", "data_log_dir_free_bytes": "50x20", "data_log_dir_total_bytes": "100x20",
			`readlatency quantile="0.99"`: "2x20", `updatelatency quantile="0.99"`: "20x20", "outstanding_requests": "10x20",
			"digest_mismatches_count": "0x20", "snapshot_error_count": "0x20", "connection_rejected": "3x20", "stale_sessions_expired": "0+1x20",
			"open_file_descriptor_count": "100x20", "max_file_descriptor_count": "1000x20", "condition_memory_low": "0x20", "condition_memory_full": "0x20",
		} {
			s[server+" "+name] = values
		}
	}
	return s
}

// end ends the series that start with one of the prefixes after five minutes. A server without series is down.
func end(prefixes ...string) series {
	s := series{}
	for key := range healthy() {
		if !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) }) {
			continue
		}
		if s[key] = strings.Replace(healthy()[key], "x20", "x4 stale", 1); strings.HasSuffix(key, " up") {
			s[key] = "1x4 0x15"
		}
	}
	return s
}

func (s series) with(other series) series {
	maps.Copy(s, other)
	return s
}

// A situation has the series that differ from healthy ones, and all alerts that fire after 20 minutes.
type situation struct {
	name    string
	changed series
	alerts  string // NAME:SEVERITY, without the prefix ZooKeeper
}

const undiscovered = "no server is discovered"

func situations() []situation {
	leadership := []string{"zk1 leader", "zk1 synced"}
	noTargets := end("zk")
	for _, server := range []string{"zk1", "zk2", "zk3", "zk4"} {
		noTargets[server+" up"] = "1x4 stale"
	}
	list := []situation{
		{"healthy", nil, ""},
		{"a short restart", series{"zk2 up": "1x19 0"}, ""},
		{"a follower is down", end("zk2").with(series{"zk1 synced_followers": "2x4 1x15"}), "ServerDown:warning FollowersMissing:warning"},
		{"all servers are down", end("zk"), "ServerDown:warning AllServersDown:critical"},
		{undiscovered, noTargets, "AllServersDown:critical"},
		{"a majority is down", end("zk1", "zk2"), "ServerDown:warning NoLeader:critical"},
		{"a majority is down, and Apache's servers show no gauges", end("zk1", "zk2", "zk3 quorum", "zk4 quorum"), "ServerDown:warning NoLeader:critical"},
		{"the servers do not reach each other", end(leadership...), "NoLeader:critical"},
		{"a standalone server", end(append(leadership, "zk1 quorum")...).with(series{"zk1 quorum_size": "_", "zk2 quorum_size": "_", "zk3 quorum_size": "_", "zk4 quorum_size": "_"}), ""},
		{"two leaders", series{"zk2 leader_uptime": "0+60000x20"}, "TwoLeaders:critical"},
		{"the followers could not lead", series{"zk1 tolerated_failures": "1x4 0x15", "zk1 tolerated_failures_limit": "1x20"}, "SurvivesNoFailure:warning"},
		{"two voters survive no failure", series{"zk1 tolerated_failures": "0x20", "zk1 tolerated_failures_limit": "0x20"}, ""},
		{"an observer is missing", series{"zk1 synced_observers": "1x4 0x15"}, "ObserversMissing:warning"},
		{"elections", series{"zk2 looking_count": "0+1x20"}, "Elections:warning"},
		{"a slow disk", series{"zk2 fsynctime_sum": "0+20000x20"}, "SlowDisk:warning"},
		{"dataDir fills", series{"zk2 data_dir_free_bytes": "5x20"}, "DiskFills:warning"},
		{"dataLogDir fills", series{"zk2 data_log_dir_free_bytes": "5x20"}, "DiskFills:warning"},
		{"slow reads", series{`zk2 readlatency quantile="0.99"`: "200x20"}, "SlowReads:warning"},
		{"slow writes", series{`zk2 updatelatency quantile="0.99"`: "900x20"}, "SlowWrites:warning"},
		{"requests wait", series{"zk2 outstanding_requests": "900x20"}, "RequestsPileUp:warning"},
		{"a digest differs", series{"zk2 digest_mismatches_count": "0x15 1x4"}, "DigestMismatch:critical"},
		{"a snapshot fails", series{"zk2 snapshot_error_count": "0x15 1x4"}, "SnapshotsFail:warning"},
		{"connections are refused", series{"zk2 connection_rejected": "0+5x20"}, "ConnectionsRefused:warning"},
		{"sessions expire", series{"zk1 stale_sessions_expired": "0+200x20"}, "SessionsExpire:warning"},
		{"few file descriptors", series{"zk2 open_file_descriptor_count": "900x20"}, "FileDescriptors:warning"},
		{"a quota", series{`zk1 quota_exceeded_error_per_namespace key="app"`: "0+1x20"}, "QuotaExceeded:warning"},
		{"backups are made", series{"zk1 backup_deadline_timestamp_seconds": "9000x20", "zk1 backup_failed": "0x20"}, ""},
		{"one host makes no backups", series{"zk1 backup_deadline_timestamp_seconds": "9000x20", "zk2 backup_deadline_timestamp_seconds": "60x20"}, "BackupFails:warning"},
		{"the copy of a backup fails", series{"zk1 backup_deadline_timestamp_seconds": "9000x20", "zk1 backup_failed": "1x20"}, "BackupFails:warning"},
		{"no host makes backups", series{"zk1 backup_deadline_timestamp_seconds": "120x20", "zk2 backup_deadline_timestamp_seconds": "60x20"}, "BackupOverdue:critical BackupFails:warning"},
		{"memory is low for a minute", series{"zk2 condition_memory_low": "0x18 1 1"}, ""},
	}
	for name, alert := range map[string]string{
		"tree_differs": "TreeDiffers:critical", "files_gone": "FilesGone:critical", "kept_out": "KeptOut:critical",
		"foreign_server": "ForeignServer:warning", "duplicate_server": "DuplicateServer:warning", "waits_for_voters": "WaitsForVoters:critical",
		"certificate_expires": "CertificateExpires:warning", "certificate_invalid": "CertificateInvalid:critical",
		"digests_unfit": "DigestsUnfit:warning", "memory_low": "MemoryLow:warning", "memory_full": "MemoryFull:critical", "connections_full": "ConnectionsFull:critical",
		"disk_too_small": "DiskTooSmall:critical", "disk_stalled": "DiskStalled:critical", "link_unsteady": "LinkUnsteady:warning", "quorum_port_closed": "QuorumPortClosed:warning",
		"cpu_throttled": "CPUThrottled:warning", "clients_dropped": "ClientsDropped:warning", "given_up": "GivenUp:critical", "two_histories": "TwoHistories:critical",
	} {
		list = append(list, situation{"condition " + name, series{"zk2 condition_" + name: "0x9 1x10"}, alert})
	}
	return list
}

// input returns the series in the format of promtool. labels is empty, or ends with a comma.
func (s series) input(labels string) string {
	var b strings.Builder
	for key, values := range s {
		f := append(strings.Fields(key), "")
		fmt.Fprintf(&b, "  - {series: '%s{%sjob=\"zookeeper\",instance=%q,%s}', values: %s}\n", f[1], labels, f[0], f[2], values)
	}
	return b.String()
}

// firing returns the alerts in the format of promtool.
func (s situation) firing(labels string) string {
	var b strings.Builder
	for alert := range strings.FieldsSeq(s.alerts) {
		name, severity, _ := strings.Cut(alert, ":")
		fmt.Fprintf(&b, "    - {labels: '{%salertname=\"ZooKeeper%s\",severity=%q}', value: 1}\n", labels, name, severity)
	}
	return b.String()
}

// promTest returns a test in the format of promtool.
func promTest(name, input, firing string) string {
	return fmt.Sprintf("- name: %q\n  interval: 1m\n  input_series:\n%s  promql_expr_test:\n"+
		"  - expr: 'group by (alertname, severity, ensemble) (ALERTS{alertstate=\"firing\"})'\n    eval_time: 20m\n    exp_samples:\n%s", name, input, firing)
}

// together returns a test in which each situation is an ensemble of the same job, beside a healthy one without the label.
func together() string {
	input, firing := healthy().input(""), ""
	for _, s := range situations() {
		label := fmt.Sprintf("ensemble=%q,", strings.ReplaceAll(s.name, "'", ""))
		input += healthy().with(s.changed).input(label)
		if s.name != undiscovered { // beside others, it was taken out of the monitoring
			firing += s.firing(label)
		}
	}
	return promTest("all together", input, firing)
}

// TestRules lets Prometheus evaluate the rules in each situation. Each rule must fire in one of them.
func TestRules(t *testing.T) {
	rules, err := filepath.Abs(filepath.Join(docs, "alerts.yaml"))
	testutil.Must(t, err)
	text := testutil.ReadFile(t, rules)
	tests := fmt.Sprintf("rule_files: [%q]\nevaluation_interval: 1m\ntests:\n", rules)
	for _, s := range situations() {
		tests += promTest(s.name, healthy().with(s.changed).input(""), s.firing(""))
	}
	tests += together()
	for _, alert := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(text), -1) {
		if !strings.Contains(tests, `alertname="`+alert[1]+`"`) {
			t.Errorf("%s fires in no situation", alert[1])
		}
	}
	tool := need.Program(t, "promtool", "prometheus")
	file := testutil.TempFile(t, "tests.yaml", tests)
	if out, err := exec.Command(tool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
