package halfdead

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/pki"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

var must = testutil.Must

func start(t *testing.T, o Options) *Ensemble {
	t.Helper()
	testbed.Need(t)
	o.Launch = ensemble.Zkctl(t)
	e, err := Start(t.Context(), o)
	must(t, err)
	t.Cleanup(func() {
		for sid := 1; t.Failed() && sid <= o.Servers; sid++ {
			log, err := os.ReadFile(e.servers[sid].path("server.log"))
			t.Logf("server %d, end of its log (%v):\n%s", sid, err, log[max(0, len(log)-12000):])
		}
		must(t, e.Close())
	})
	return e
}

// leader is awaitLeader for a test.
func (e *Ensemble) leader(t *testing.T, except int) term {
	t.Helper()
	leader, err := e.awaitLeader(t.Context(), except)
	must(t, err)
	return leader
}

func (e *Ensemble) log(t *testing.T, sid int) string {
	t.Helper()
	return string(testutil.ReadFile(t, e.servers[sid].path("server.log")))
}

// A report is the output of status or doctor.
type report struct {
	Verdict  string
	Findings []finding
	Election struct {
		Cause string
		Ms    int
	} `json:"last_election"`
}

type finding struct{ Code, On, What string }

func ask(t *testing.T, e *Ensemble, command string) (r report) {
	t.Helper()
	out, exit := e.net.Node(0).Command(t.Context(), ensemble.Binary(t), command, "-o", "json", "--timeout", "2s", "--servers", strings.Join(e.addrs(), ",")).Output()
	if err := json.Unmarshal(out, &r); err != nil {
		t.Fatalf("%s: %v (%v)\n%s", command, err, exit, out)
	}
	return r
}

// An outcome is what is special about a fault.
type outcome struct {
	finding string // that names the victim
	silent  bool   // the followers have to notice the leader's silence
	stays   bool   // the victim goes on leading
	rejoins bool   // the victim can follow while the fault lasts
	logged  string // by the leader
}

func TestFaults(t *testing.T) {
	t.Parallel()
	const gone, link, disk = "server-unreachable", "link-unsteady", "disk-stalled"
	outcomes := map[string]outcome{
		"killed": {finding: gone}, "power": {finding: gone, silent: true}, "frozen": {finding: gone, silent: true},
		"thawed": {silent: true}, "mute": {silent: true}, "deaf": {silent: true},
		"flapping": {finding: link, silent: true}, "large-packets": {finding: link, silent: true},
		"lossy": {finding: link, rejoins: true}, "lossy-inbound": {finding: link, rejoins: true},
		"leader-disk": {finding: disk}, "follower-disk": {finding: disk}, "disk-and-election": {finding: disk},
		"no-dns": {finding: gone}, "bit-flip": {logged: "wrong checksum"}, "descriptors": {stays: true, logged: "limit of open files"},
	}
	for _, f := range Faults() {
		run := func(variant string, o Options) {
			name := f.Name + "-" + variant
			t.Run(name, func(t *testing.T) {
				sample.Case(t, name == "power-tls" || name == "thawed-3" || name == "follower-disk-3")
				t.Parallel()
				checkFault(t, start(t, f.Options(o)), f, outcomes[f.Name])
			})
		}
		run("3", Options{Servers: 3})
		run("5", Options{Servers: 5})
		if f.Name == "power" || f.Name == "frozen" || f.Name == "lossy" {
			run("tls", Options{Servers: 3, config: quorumTLS(t)})
		}
	}
}

func quorumTLS(t *testing.T) string {
	ca, dir := pki.NewAuthority(t, "ca"), t.TempDir()
	return fmt.Sprintf("sslQuorum=true\nssl.quorum.hostnameVerification=false\nssl.quorum.keyStore.location=%s\nssl.quorum.trustStore.location=%s\n",
		pki.Write(t, dir, "peer.pem", ca.Issue(t, pki.Request{Name: "peer"}).StorePEM(t)), pki.Write(t, dir, "ca.pem", ca.CertPEM()))
}

func checkFault(t *testing.T, e *Ensemble, f Fault, want outcome) {
	before := e.leader(t, 0)
	var during term
	r, err := e.Inflict(t.Context(), f, 2*SessionTimeout, func(victim int) {
		if during = before; !want.stays {
			during = e.leader(t, victim)
		}
		checkReports(t, e, f, want, victim)
	})
	must(t, err)
	t.Logf("%+v", r)
	if after := e.leader(t, 0); after != during || f.Follower && during != before || !f.Outage && during.epoch > before.epoch+1 {
		t.Errorf("needless elections: the leader was %+v before the fault, %+v during it and %+v after it", before, during, after)
	}
	testutil.Contains(t, e.log(t, before.sid), want.logged)
	if len(r.Lost) > 0 && !f.Outage {
		t.Errorf("clients of the servers %v lost their sessions", r.Lost)
	}
	if len(r.Doubled) > 0 {
		t.Errorf("clients of the servers %v were connected while others could take their locks", r.Doubled)
	}
}

func checkReports(t *testing.T, e *Ensemble, f Fault, want outcome, victim int) {
	// Followers wait for longer than this before they leave. A slow machine only adds to it.
	const leastSilenceMs = 600
	names := func(r report) bool {
		return want.finding == "" || slices.ContainsFunc(r.Findings, func(f finding) bool {
			return f.Code == want.finding && (f.On == e.addr(victim) || strings.Contains(f.What, fmt.Sprint("server ", victim)))
		})
	}
	var status, doctor report
	if err := await(t.Context(), "status and doctor to report the fault "+want.finding, func() bool {
		status, doctor = ask(t, e, "status"), ask(t, e, "doctor")
		return names(status) && names(doctor) && (f.Brief || want.rejoins || status.Verdict == "degraded") && (!want.silent || status.Election.Ms >= leastSilenceMs)
	}); err != nil {
		t.Error(err)
	}
	t.Logf("status: %s, last election %+v; doctor: %+v", status.Verdict, status.Election, doctor.Findings)
}

func TestTimingIsThatOfInit(t *testing.T) {
	out := cli.Zkctl{Split: true}.Exits(t, 0, "init", "127.0.0.1").Out
	for setting := range strings.FieldsSeq(timing) {
		if !strings.Contains(out, strings.Replace(setting, "=", ": ", 1)+" ") {
			t.Errorf("zkctl init does not write %s:\n%s", setting, out)
		}
	}
}
