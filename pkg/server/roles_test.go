package server

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin"
)

// byRole runs two voters and an observer, and returns them by their roles.
func byRole(t *testing.T) map[string]*running {
	t.Helper()
	text := "tickTime=500\ninitLimit=20\nsyncLimit=20\nfastFailover=false\n" // the roles must not change
	for sid, kind := range []string{"participant", "participant", "observer"} {
		text += fmt.Sprintf("server.%d=127.0.0.1:%d:%d:%s\n", sid+1, freePort(t), freePort(t), kind)
	}
	var all []*running
	for sid := 1; sid <= 3; sid++ {
		dir := t.TempDir()
		testutil.Must(t, os.WriteFile(filepath.Join(dir, "myid"), fmt.Appendln(nil, sid), 0o600))
		all = append(all, run(t, dir, freePort(t), text))
	}
	roles := map[string]*running{}
	for _, r := range all {
		eventually(t, "all serve", r.pipeline.Serving)
		roles[fourletter.Client{}.Status(t.Context(), r.address).Role] = r
	}
	if len(roles) != 3 {
		t.Fatalf("roles %v", roles)
	}
	return roles
}

func (r *running) mntr(t *testing.T) fourletter.MntrAnswer {
	t.Helper()
	a, err := fourletter.ParseMntr([]byte(r.ask(t, []byte(fourletter.Mntr))))
	testutil.Must(t, err)
	return a
}

// TestQuorumMetrics: observers do not belong to the quorum.
func TestQuorumMetrics(t *testing.T) {
	for role, r := range byRole(t) {
		want := map[string]int64{"quorum_size": 2}
		if role == fourletter.ModeLeader {
			want["learners"], want["synced_followers"], want["synced_observers"], want["synced_non_voting_followers"] = 2, 1, 1, 0
		}
		eventually(t, fmt.Sprintf("mntr of a %s has %v", role, want), func() bool {
			a := r.mntr(t)
			for key, n := range want {
				if got, ok := a.Int(key); !ok || got != n {
					return false
				}
			}
			return true
		})
	}
}

// TestMetricNamesLikeApache reads the metrics of a server in each role, in both formats.
// They must have all names of an Apache server 3.9.3 in that role, as collectors and
// templates request them. pkg/four-letter/testdata/README.md describes how its answers were
// recorded. Its provider for Prometheus uses the same names.
func TestMetricNamesLikeApache(t *testing.T) {
	roles := byRole(t)
	roles[fourletter.ModeStandalone] = run(t, t.TempDir(), freePort(t), "")
	for role, r := range roles {
		c := r.dial(t)
		gozk.Create(t, c, "/"+role, "", 0)
		_, _, err := c.Get("/" + role)
		testutil.Must(t, err)
	}
	for role, r := range roles {
		text := testutil.ReadFile(t, filepath.Join("..", "four-letter", "testdata", "3.9", role, "mntr.txt"))
		theirs, err := fourletter.ParseMntr(text)
		if err != nil || len(theirs.Pairs) < 400 {
			t.Fatalf("%d names, %v", len(theirs.Pairs), err)
		}
		ours := map[string]bool{}
		for _, p := range r.mntr(t).Pairs {
			ours[withoutKey(p.Key)] = true
		}
		w := httptest.NewRecorder()
		admin.MetricsHandler(r.metrics, false, slog.New(slog.DiscardHandler)).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		shown := map[string]bool{}
		for line := range strings.Lines(w.Body.String()) {
			if name, ok := strings.CutPrefix(line, "# TYPE "); ok {
				shown[strings.Fields(name)[0]] = true
			}
		}
		for _, p := range theirs.Pairs {
			name := withoutKey(p.Key)
			if !ours[name] {
				t.Errorf("mntr of a %s has no %s", role, name)
			}
			switch name {
			case "version", "server_state", "peer_state", "observer_master_id": // only mntr has them
				continue
			}
			if whole := regexp.MustCompile(`^(avg|min|max|cnt|sum|p\d+)_(\*_)?`).ReplaceAllString(name, ""); !shown[name] && !shown[whole] {
				t.Errorf("Prometheus' form of a %s has no %s", role, whole)
			}
		}
	}
}

// TestWriteMetricsByRole creates a znode through each server, and checks that the same
// metrics change as on Apache's servers, and no others.
func TestWriteMetricsByRole(t *testing.T) {
	roles := byRole(t)
	for role, r := range roles {
		gozk.Create(t, r.dial(t), "/"+role, "", 0)
	}
	const some = -1
	leader := roles[fourletter.ModeLeader].cfg.MyID
	for role, want := range map[string]map[string]int64{
		fourletter.ModeLeader: {
			"requests_not_forwarded_to_commit_processor": 4, // two sessions, two znodes
			"cnt_proposal_ack_creation_latency":          6, "cnt_proposal_latency": 0, "cnt_learner_request_processor_queue_size": 0,
			"cnt_inflight_diff_count": some, "cnt_proposal_process_time": 6, "outstanding_changes_queued": some,
		},
		fourletter.ModeFollower: {
			"cnt_proposal_ack_creation_latency": 6, "cnt_proposal_latency": 6, "cnt_learner_request_processor_queue_size": 2,
			"cnt_inflight_diff_count": 0, "cnt_proposal_process_time": 0,
		},
		fourletter.ModeObserver: {
			"cnt_proposal_ack_creation_latency": 0, "cnt_proposal_latency": 0, "cnt_learner_request_processor_queue_size": 2,
			"observer_master_id": leader,
		},
	} {
		want["cnt_local_write_committed_time_ms"], want["cnt_server_write_committed_time_ms"], want["request_commit_queued"] = 2, 4, 6
		want["non_mtls_local_conn_count"], want["non_mtls_remote_conn_count"] = some, 0
		want["cnt_jvm_pause_time_ms"], want["cnt_sync_processor_queue_flush_time_ms"] = some, some
		for name, n := range want {
			eventually(t, fmt.Sprintf("%s of a %s is %d (%d: more than 0)", name, role, n, some), func() bool {
				got, ok := roles[role].mntr(t).Int(name)
				return ok && (got == n || n == some && got > 0)
			})
		}
	}
}

// withoutKey removes the key from a metric's name: a server or the first part of a path.
func withoutKey(name string) string {
	return regexp.MustCompile(`^([a-z]+\d*)_\w+?_(learner_handler_\w+|(read|write)_per_namespace)$`).ReplaceAllString(name, "${1}_*_$2")
}
