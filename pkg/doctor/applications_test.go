package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

const story = "zkctl clients -i hosts.yaml --from 10.0.0.7"

// told lets zk1 tell a report.
func told(r apps.Report) func(*Facts) {
	r.MaxBuffer = maxBuffer
	return func(f *Facts) { f.Servers[0].Status.Applications = r.Text() }
}

// application lets zk1 tell about the client 10.0.0.7.
func application(a apps.Application) func(*Facts) {
	a.Address, a.Open = "10.0.0.7", 1
	return told(apps.Report{Applications: []apps.Application{a}})
}

func noted(notes ...apps.Note) func(*Facts) { return application(apps.Application{Notes: notes}) }

// lasting returns a series of a minute that has not ended.
func lasting(kind apps.Kind) apps.Note {
	return apps.Note{Kind: kind, Count: 60, First: 60_000, Gap: 1000, Streak: 60, Stuck: 60_000}
}

func refused(request, path string, code proto.Code, missing string) apps.Note {
	n := lasting(apps.Refused)
	n.Request, n.Path, n.Code, n.Missing = request, path, code, missing
	return n
}

func expired(times int64, s apps.Session) func(*Facts) {
	s.Timeout, s.Silent, s.Ephemerals = 40_000, 41_000, 1
	return application(apps.Application{Lost: []apps.Session{s}, Notes: []apps.Note{{Kind: s.Kind, Count: times, First: s.Ago + apps.Millis(times-1)*60_000, Last: s.Ago}}})
}

func reading(perSecond float64, p apps.Znode) func(*Facts) {
	return application(apps.Application{
		Rates: []apps.Rate{{Operation: apps.GetData, PerSecond: perSecond, Steady: perSecond}}, Paths: []apps.Path{{Znode: p, Operation: apps.GetData, PerSecond: perSecond}},
	})
}

func lostRegistration(ago apps.Millis) func(*Facts) {
	n := apps.Note{Kind: apps.Refused, Code: proto.ErrNodeExists, Request: "create", Znode: apps.Znode{Path: "/p"}, Count: 1, Streak: 1, Owner: "0x1", Missing: "/p"}
	return application(apps.Application{Notes: []apps.Note{n}, Lost: []apps.Session{{ID: "0x1", Kind: apps.Abandoned, Ago: ago}}})
}

func subtree(s apps.Subtree) func(*Facts) {
	s.Path = "/queue"
	return told(apps.Report{Subtrees: []apps.Subtree{s}})
}

func TestClientsWithoutFindings(t *testing.T) {
	ended, burst := lasting(apps.LoginFailed), lasting(apps.LoginFailed)
	ended.First, ended.Last, burst.First = 200_000, 140_000, 3000
	for name, change := range map[string]func(*Facts){
		"logins that have ended":   noted(ended),
		"a burst of failed logins": noted(burst),
		"a candidate":              noted(refused("create", "/controller", proto.ErrNodeExists, "")),
		"a poll":                   noted(refused("exists", "/admin/reassign", proto.ErrNoNode, "/admin/reassign")),
		"a barrier":                noted(refused("exists", "/sync/b", proto.ErrNoNode, "/sync"), refused("delete", "/sync/b", proto.ErrNoNode, "/sync")),
		"ephemerals as messages":   noted(apps.Note{Kind: apps.Deleted, Count: 90, Streak: 1, Last: 20_000, Missing: "/q/1"}),
		"a pool of clients":        application(apps.Application{Idle: 30, Sessions: 30, Known: 900_000}),
		"a rival that has crashed": application(apps.Application{Lost: []apps.Session{{ID: "0x1", Kind: apps.Abandoned, Ago: 20_000, Silent: 4000}},
			Notes: []apps.Note{{Kind: apps.Refused, Code: proto.ErrNodeExists, Count: 1, Streak: 1, Last: 30_000, Owner: "0x1", Missing: "/job"}}}),
		"a server that lags":         noted(lasting(apps.Ahead)),
		"a roll":                     noted(lasting(apps.Resumed), lasting(apps.ByServer)),
		"a host that has died":       expired(1, apps.Session{Kind: apps.Expired}),
		"a process that was killed":  expired(2, apps.Session{Kind: apps.Abandoned}),
		"expiries that have ended":   expired(9, apps.Session{Kind: apps.Expired, Ago: 700_000}),
		"a cache that loads":         reading(2000, apps.Znode{Path: "/topics/*", Several: true}),
		"it may still register":      lostRegistration(1000),
		"a large tree":               subtree(apps.Subtree{Znodes: 900_000, Children: 900_000, Bytes: 1 << 30}),
		"a list that grew yesterday": subtree(apps.Subtree{Znodes: 50_000, Children: 50_000, MoreZnodes: 40_000, Growing: 900_000, Grew: 900_000}),
		"a busy host":                func(f *Facts) { f.Servers[0].Host.Kernel = Kernel{CPUWait: 95, Resident: 1 << 30, Swapped: 100 << 20} },
		"an old large answer":        func(f *Facts) { told(apps.Report{})(f); f.Servers[0].Metrics["max_client_response_size"] = 9 << 20 },
	} {
		f := healthy()
		change(&f)
		if found := Diagnose(f); len(found) > 0 {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestWhoIsAtFault(t *testing.T) {
	for want, s := range map[string]apps.Session{
		byApplication: {Kind: apps.Expired}, byEnsemble: {Kind: apps.Expired, Paused: 30_000}, bySettings: {Kind: apps.Expired, Asked: 100_000},
	} {
		f := healthy()
		expired(3, s)(&f)
		if a := Assess(f); len(a.Findings) != 1 || !strings.HasPrefix(a.Findings[0].Advice, want) || a.Verdict != Assess(healthy()).Verdict {
			t.Errorf("%+v: %v, %+v", s, a.Verdict, a.Findings)
		}
	}
}

// The sessions of failed logins expire. That is no reason to raise timeouts, also after the login has been corrected.
func TestFailedLoginsAreNoWave(t *testing.T) {
	f := healthy()
	f.Servers[1].Status.Events = []events.Event{{Kind: events.Sessions, Time: now.Add(-20 * time.Minute), Count: 50, Of: 60}}
	if found := Diagnose(f); len(found) != 1 {
		t.Fatalf("without an account: %+v", found)
	}
	told(apps.Report{Unadmitted: []apps.Expiries{{Ago: apps.MillisOf(21 * time.Minute), Count: 48}}})(&f)
	if found := Diagnose(f); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}

func TestWaveFromBeforeRestartMayBeFailedLogins(t *testing.T) {
	for uptime, want := range map[time.Duration]bool{time.Minute: true, 20 * time.Minute: true, 30 * time.Minute: false} {
		f := healthy()
		for i := range f.Servers {
			f.Servers[i].Status.Uptime = time.Hour
		}
		f.Servers[0].Status.Uptime = uptime
		f.Servers[1].Status.Events = []events.Event{{Kind: events.Sessions, Time: now.Add(-20 * time.Minute), Count: 50, Of: 60}}
		if found := Diagnose(f); len(found) != 1 || strings.Contains(found[0].Advice, "failed logins") != want {
			t.Errorf("uptime %v: %+v", uptime, found)
		}
	}
}

func TestManyClientsShareAFinding(t *testing.T) {
	var r apps.Report
	for _, address := range strings.Fields("10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5 10.0.0.6") {
		r.Applications = append(r.Applications, apps.Application{Address: address, Notes: []apps.Note{refused("getData", "/a\x1b[2J'$(x)", proto.ErrNoAuth, "")}})
	}
	f := healthy()
	told(r)(&f)
	found := Diagnose(f)
	if len(found) != 1 || !strings.HasSuffix(found[0].What, "10.0.0.4 and 2 more clients") || strings.Contains(found[0].What, "\x1b") ||
		slices.ContainsFunc(found[0].Commands, func(c string) bool { return strings.Contains(c, "$(") }) {
		t.Errorf("%+v", found)
	}
}
