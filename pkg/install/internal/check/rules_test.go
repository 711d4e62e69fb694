package check

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/wire/links"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/test/pki"
)

// A world has three servers with two clients each, of which zk1 leads, and an installation that restarts zk2.
type world struct {
	forecast inplace.Forecast // of every server
	judge
	series   []plan.Plan
	t        *testing.T
	report   readiness.Report // of the files of zk2
	stale    []string         // servers that use an invalid certificate
	stranded []string         // znodes that need the former logins
	reached  []string         // subtrees at their hard quota
	logout   hostfact.Logout  // of every host
	full     string           // the server whose disk is full
	closed   []string         // servers whose quorum port no other one reaches
	patching string           // the server on whose host a command of an interrupted roll runs
	goesDown bool             // or has ended, and scheduled a reboot
	fatal    []string         // the exceptions in the log of every Apache server
	statuses []fourletter.Status
}

// A row has the changes of the world, and a part of what the rule says about it. "" is a silent acceptance.
type row struct {
	name, want string
	edits      []func(*world)
}

func when(name, want string, edits ...func(*world)) row { return row{name, want, edits} }

func ahead(w *world)       { w.plan.Job.Ahead = true }
func noRestart(w *world)   { w.plan.Hosts()[1].Starts = nil }
func mayLockOut(w *world)  { w.Opts.AllowLockout = true }
func zk3Down(w *world)     { w.State.Servers[2].Serves, w.State.Servers[2].Runs = false, false }
func zk2Down(w *world)     { w.State.Servers[1].Runs = false }
func brokenFiles(w *world) { w.report.Fault = "myid is missing" }
func otherID(w *world) {
	w.State.Claims = []serverid.Claim{{ID: 7, Address: serverid.AddressOf(w.Hosts.Servers[1])}}
}

func asks(kind safety.Kind) func(*world) {
	return func(w *world) { w.plan.Job.Asks = []safety.Kind{kind} }
}
func does(step spec.Step) func(*world) {
	return func(w *world) { w.plan.Job.Steps = []spec.Step{step} }
}
func stale(names ...string) func(*world) { return func(w *world) { w.stale = names } }

func closed(names ...string) func(*world) {
	return func(w *world) {
		w.closed, w.State.Records = names, map[string]gather.Record{"zk2": {Started: map[string]string{}}}
	}
}

// absentWeight gives a weight to a server that has left.
func absentWeight(n string) func(*world) {
	return func(w *world) {
		w.Hosts.Servers[0].Config = inventory.Config{{Key: "group.1", Value: "1:2:3:4"}, {Key: "weight.4", Value: n}}
	}
}

// password sets that of app. The hosts know "old" as a former one.
func password(text string) func(*world) {
	p := risk.Password{User: "app", Text: text}
	return func(w *world) {
		w.State.Auth.Passwords.Set, w.State.Auth.Hashes = []risk.Password{p}, map[risk.Password]string{p: text}
	}
}

func dropsLogin(w *world) {
	w.State.Auth.Found["zk1"] = authplan.Found{Content: authplan.Content{Clients: authplan.Clients{Users: []authplan.User{{Name: "app", Password: "secret"}}}}}
}

func strands(w *world) { w.stranded = []string{"/app"} }

func killsAtLogout(w *world) {
	w.logout = hostfact.ParseLogout("KillUserProcesses=b true\nName=ann\nuser=ann\nuid=1000\n")
}

func installs(w *world) { w.plan.Job.Steps = []spec.Step{spec.DirectoriesStep, spec.ConfigurationStep} }

func movesToTmp(w *world) {
	w.Hosts.Servers[1].Paths.DataDir, w.Hosts.All[1].Servers[0].Paths.DataDir = "/tmp/zk", "/tmp/zk"
}

func withUnit(w *world) { w.Hosts.All[1].Servers[0].Service.Manager = inventory.ManagerSystemd }

func unmounted(w *world) {
	w.Gate.Identity.Own = map[string][]gate.Installation{"zk2": {{Server: record.Server{Installed: true}, Unmounted: []record.Dir{{Path: "/data/zk", Mount: "/data"}}}}}
}

// fourLeave makes the three servers the rest of seven voters.
func fourLeave(w *world) {
	for i := range w.State.Servers {
		w.State.Servers[i].Members = []int{1, 2, 3, 4, 5, 6, 7}
	}
}

// givenUp lets zk3 return with the history from before a recovery.
func givenUp(w *world) {
	w.State.Servers[0].History, w.State.Servers[0].Zxid, w.State.Servers[2].History = 2, 9, 1
	w.State.Records = map[string]gather.Record{"zk1": {Former: map[string]string{"3": "zk3:2888"}}}
}

// unrecoverable gives zk2 a count of unrecoverable errors, and says whether its server is Apache's.
func unrecoverable(count string, isApache bool) func(*world) {
	return func(w *world) {
		w.State.Found["zk2"], w.statuses = gather.Server{Runs: true, Apache: isApache}, make([]fourletter.Status, 3)
		w.statuses[1].Mntr.Pairs = []fourletter.Pair{{Key: "unrecoverable_error_count", Value: count}}
		w.statuses[0].State, w.statuses[2].State = fourletter.Serving, fourletter.Serving
		w.Hosts.Servers[1].Apache = inventory.Apache{Unit: "zookeeper.service", DataDir: "/zk/data", DataLogDir: "/zk/log"}
	}
}

func logs(exceptions ...string) func(*world) { return func(w *world) { w.fatal = exceptions } }

// expired gives zk2 a managed certificate that has expired itself, or whose authority has.
func expired(itself bool) func(*world) {
	return func(w *world) {
		ca := pki.NewAuthority(w.t, "ca")
		own, old := ca.Issue(w.t, pki.Request{Name: "zk2", Expired: itself}), *ca.Cert
		old.NotAfter, old.PublicKey = time.Now().Add(-time.Hour), nil
		trusted, err := x509.CreateCertificate(rand.Reader, &old, &old, ca.Cert.PublicKey, own.Key)
		testutil.Must(w.t, err)
		w.report = readiness.Report{Fault: "any text", TLS: true, Now: time.Now(), Servers: &readiness.Store{Chain: [][]byte{own.Cert.Raw}, Trusted: [][]byte{trusted}}}
	}
}

// sequence gives the world a series of plans, which concern zk2.
func sequence(stages ...func(*plan.Plan)) func(*world) {
	return func(w *world) {
		for _, edit := range stages {
			st := plan.Plan{On: newWorld(w.t).Inputs, Stages: []plan.Stage{{Hosts: make([]plan.HostPlan, 1)}}}
			st.On.Hosts.Only = []string{"zk2"}
			edit(&st)
			w.series = append(w.series, st)
		}
	}
}

func stop(st *plan.Plan)      { st.Hosts()[0].Stops = []string{"zk2"} }
func uninstall(st *plan.Plan) { st.Job.Asks = []safety.Kind{safety.Uninstall} }
func startAt(address string) func(*plan.Plan) {
	return func(st *plan.Plan) {
		st.On.Hosts.Servers[1].Address, st.Hosts()[0].Starts = address, []plan.Start{{Server: "zk2"}}
	}
}

// tables has the rows for each rule, by the name of its method.
var tables = map[string][]row{
	"ids": {
		when("all agree", ""),
		when("the others list another id", "but 7 according to", otherID),
		when("in a later stage", "but 7 according to", otherID, ahead),
		when("for a server that is not chosen", "", otherID, func(w *world) { w.Hosts.Only = []string{"zk1"} }),
		when("in a stop", "", otherID, asks(safety.Stop)),
	},
	"formerPasswords": {
		when("a new one", "", password("new")),
		when("a former one", "bring back a former password of app", password("old")),
		when("with --revert", "", password("old"), func(w *world) { w.Opts.Revert = true }),
	},
	"weights": {
		when("three of five stay", "", absentWeight("2")),
		when("three of six stay", "too little weight", absentWeight("3")),
		when("without a new zoo.cfg", "", absentWeight("3"), does(spec.StepStart)),
	},
	"risks": {
		when("one of three restarts", ""),
		when("one of two restarts", "only zk1 and zk2 can vote", zk3Down),
		when("voters leave", "the failure of 1 of its servers instead of 3", fourLeave),
		when("the only voter reboots", "does not serve during this plan", inTurn(plan.Turn{Servers: []string{"zk2"}, Machine: "zk2"}), func(w *world) {
			for i := range w.State.Servers {
				w.State.Servers[i].Members = []int{2}
			}
		}),
		when("one that is down reboots first", "", zk3Down, func(w *world) {
			w.plan.Hosts()[2].Starts = []plan.Start{{Server: "zk3"}}
			w.plan.First().Turns = []plan.Turn{{Servers: []string{"zk3"}, Machine: "zk3"}, {Servers: []string{"zk2"}, Machine: "zk2"}}
		}),
		when("two stop", "does not serve after this plan", noRestart, func(w *world) { w.plan.Hosts()[1].Stops = []string{"zk2", "zk3"} }),
	},
	"lostWrites": {
		when("no error", "", unrecoverable("0", true)),
		when("a restart", "refused because acknowledged data could be lost: zk2 may lack writes", unrecoverable("1", true)),
		when("a stop", "could be lost: zk2 may lack writes", unrecoverable("1", true), noRestart, func(w *world) { w.plan.Hosts()[1].Stops = []string{"zk2"} }),
		when("the steps", "systemctl stop zookeeper.service && ", unrecoverable("1", true)),
		when("the log goes too", "mv /zk/log/version-2 /zk/log/version-2.gap-", unrecoverable("1", true)),
		when("another is down", "first make zk3 serve", unrecoverable("1", true), func(w *world) { w.statuses[2].State = fourletter.Unreachable }),
		when("the only voter", "zkctl znode export", unrecoverable("1", true), func(w *world) {
			w.Hosts.Servers[0].Role, w.Hosts.Servers[2].Role = inventory.Observer, inventory.Observer
		}),
		when("changes of the leader", "", unrecoverable("2", true), logs("java.io.IOException", "NullPointerException", "NullPointerException")),
		when("and a failed write", "may lack writes", unrecoverable("2", true), logs("java.io.IOException", "NullPointerException")),
		when("a rotated log", "may lack writes", unrecoverable("2", true), logs("NullPointerException")),
		when("it keeps running", "", unrecoverable("1", true), noRestart),
		when("zkctl's server", "", unrecoverable("1", false)),
	},
	"mounts": {
		when("all are there", ""),
		when("a start", "use the data of zk2", unmounted),
		when("a deletion", "delete the data of zk2", unmounted, asks(safety.Delete)),
		when("no change of that server", "", unmounted, noRestart),
		when("an uninstall", "", unmounted, asks(safety.Uninstall)),
		when("a rescue", "", unmounted, does(spec.RescueStep)),
		when("a new disk", "", unmounted, func(w *world) { w.plan.Job.NewDisks = []string{"zk2"} }),
		when("with --start-empty", "", unmounted, func(w *world) { w.Opts.StartEmpty = true }),
	},
	"emptied": {
		when("the servers have data", "", does(spec.StepStart), noRestart),
		when("all run without data", "acknowledged data could be lost", does(spec.StepStart), noRestart, func(w *world) {
			for i := range w.State.Servers {
				s := &w.State.Servers[i]
				s.Serves, s.Data, s.Started = false, safety.None, true
			}
		}),
	},
	"quotas": {
		when("no limit is reached", "", installs),
		when("one is", "writes below /app would be refused", installs, func(w *world) { w.reached = []string{"/app"} }),
	},
	"lasting": {
		when("a disk", "", installs),
		when("a move to /tmp", "store the data of zk2", installs, movesToTmp),
		when("a restart moves nothing", "", movesToTmp),
	},
	"logout": {
		when("processes stay", ""),
		when("they are killed", "loginctl enable-linger ann", killsAtLogout),
		when("nothing starts", "", killsAtLogout, noRestart),
		when("a restore starts them later", "enable-linger", killsAtLogout, noRestart, asks(safety.Restore)),
		when("the server has a unit", "", killsAtLogout, withUnit),
		when("Apache's has none", "enable-linger", killsAtLogout, withUnit, inTurn(plan.Turn{Migrates: true})),
	},
	"history": {
		when("a restart", ""),
		when("most voters leave", "change the members", fourLeave),
		when("before that stage is due", "", fourLeave, ahead),
		when("given-up data return", "the data of zk3 were given up", givenUp),
		when("nothing to do", "", givenUp, noRestart),
		when("the newer history is deleted", "the data of zk3 were given up", givenUp, asks(safety.Delete), func(w *world) { w.Hosts.Only = []string{"zk1"} }),
		when("--start-empty with data", "create a new ensemble", func(w *world) { w.Opts.StartEmpty = true }),
	},
	"quorum": {
		when("all serve", ""),
		when("another is down", "it would interrupt the service", zk3Down),
		when("it starts first", "", zk3Down, func(w *world) { w.plan.Hosts()[2].Starts = []plan.Start{{Server: "zk3"}} }),
		when("two share a machine", "zk2 and zk3 share a machine", inTurn(plan.Turn{Servers: []string{"zk2", "zk3"}})),
		when("with --at-once", "", zk3Down, func(w *world) { w.plan.Job.MayInterrupt = true }),
	},
	"commands": {
		when("none runs", ""),
		when("one runs on another host", "still runs on zk3", patching("zk3")),
		when("it has scheduled a reboot", "shutdown of zk3 pending", patching("zk3"), func(w *world) { w.goesDown = true }),
		when("its server is started", "kill -- -7", patching("zk2"), onlyStarts),
		when("another server is started", "", patching("zk3"), onlyStarts),
	},
	"forming": {
		when("all would start", ""),
		when("one would not", "myid is missing", brokenFiles),
		when("without a restart", "", brokenFiles, noRestart),
		when("the plan repairs it", "", brokenFiles, repairsID),
		when("only after a server has left", "myid is missing", brokenFiles, repairsID, ahead),
		when("an expired certificate", "zkctl tls rotate renews", expired(true)),
		when("an expired authority", "zkctl tls rotate --authority", expired(false)),
		when("another has not read its certificate", "zkctl restart --only zk3", stale("zk3")),
		when("the one that restarts has not", "", stale("zk2")),
		when("two have not", "must restart together", stale("zk2", "zk3")),
	},
	"links": {
		when("all ports are open", ""),
		when("one of the others can lead", "", closed("zk2", "zk3")),
		when("neither of them can", "could not form a quorum without it", closed("zk1", "zk3")),
		when("it could not return to the leader", "could not follow zk1 again", closed("zk1")),
		when("another has a full disk", "the disk / of zk3 is full", closed(), func(w *world) { w.full = "zk3" }),
		when("its own disk is full", "", closed(), func(w *world) { w.full = "zk2" }),
		when("without a restart", "", closed("zk1", "zk3"), noRestart),
		when("with --at-once", "", closed("zk1", "zk3"), func(w *world) { w.plan.Job.MayInterrupt = true }),
	},
	"stopsFirst": {
		when("a stop comes first", "", sequence(stop, uninstall)),
		when("no stop", "uninstall zk2: it would still run", sequence(uninstall)),
		when("the stop comes later", "uninstall zk2: it would still run", sequence(uninstall, stop)),
		when("it is down", "", sequence(uninstall), zk2Down),
	},
	"idOnce": {
		when("a stop comes first", "", sequence(stop, startAt("127.0.0.9"))),
		when("the stop comes later", "its id 2 would still run at 127.0.0.2", sequence(startAt("127.0.0.9"), stop)),
		when("it is down", "", sequence(startAt("127.0.0.9")), zk2Down),
		when("the same address", "", sequence(startAt("127.0.0.2"))),
	},
	"connections": {
		when("a follower restarts", "2 clients will stay connected."),
		when("with TLS and a large tree", "4 clients will stay connected 2 clients will have to reconnect, possibly more than once: connections with TLS cannot be passed on "+
			"1 client will have to reconnect, possibly more than once: loading the tree and the watches may take 3s", func(w *world) {
			w.forecast = inplace.Forecast{Clients: 7, Secure: 2, Impatient: 1, Pause: 3 * time.Second}
		}),
		when("the server refuses", "2 clients will have to reconnect, possibly more than once: no.", func(w *world) { w.forecast.Obstacle = "no" }),
		when("another unit", "the unit has changed", func(w *world) { w.plan.Hosts()[1].Starts[0].Do.Rec.Started = map[string]string{"unit": "new"} }),
		when("another name", "the name or the paths of the server change", func(w *world) { w.plan.Hosts()[1].Starts[0].Do.Rename = &plan.Rename{} }),
		when("a release that cannot", "zkctl before 0.5.0", func(w *world) {
			w.plan.Hosts()[1].Starts[0].Do.Program = &action.Replacement{Next: program.Info{Version: "v0.4.0"}}
		}),
		when("one of four voters leaves", "2 clients will stay connected.", func(w *world) { w.State.Servers[1].Members = []int{1, 2, 3, 4} }),
		when("and another is down", "no quorum until it restarts", zk3Down, func(w *world) { w.State.Servers[1].Members = []int{1, 2, 3, 4} }),
		when("one of two voters leaves", "no quorum until it restarts", func(w *world) { w.State.Servers[1].Members = []int{2, 4} }),
		when("a reboot", "the host reboots", inTurn(plan.Turn{Servers: []string{"zk2"}, Stops: "the host reboots"})),
		when("the leader is stopped", "6 clients will have to", func(w *world) { w.plan.Hosts()[1].Starts[0].Server, w.Opts.CloseConnections = "zk1", true }),
		when("none restarts", "", noRestart),
	},
	"clients": {
		when("logins and ports stay", ""),
		when("a login goes", "guarded", dropsLogin),
		when("a port closes", "guarded", func(w *world) { w.State.Found["zk2"].Conf.Settings[0].Value = "2999" }),
		when("logins become necessary", "guarded", func(w *world) { w.State.Auth.Stages[0]["zk1"] = authplan.Setup{Clients: authplan.Required} }),
		when("with --allow-lockout", "", dropsLogin, mayLockOut),
	},
	"outsiders": {
		when("only members take part", "", closesServers),
		when("a server follows that is no member", "the inventory lacks server 7 at 10.0.0.7", closesServers, guest(7)),
		when("the inventory has that server", "", closesServers, guest(3)),
		when("reconfig has added a member", "the inventory lacks server 8 at 10.0.0.8", closesServers, func(w *world) {
			w.State.Members.List.Servers = []config.Server{{ID: 8, Addresses: []config.Address{{Host: "10.0.0.8"}}}}
		}),
		when("the servers stay open", "", guest(7), func(w *world) { w.State.Auth.WasOpen = true }),
		when("it has the password", "", closesServers, guest(7), func(w *world) { w.State.Auth.WasOpen = false }),
		when("with --allow-lockout", "would be locked out: server 7 at 10.0.0.7.", closesServers, guest(7), mayLockOut),
	},
	"older": {
		when("it supports everything", ""),
		when("it lacks a key", "ignores these keys of zoo.cfg: 4lw.checkACL", older(gather.Lacks{Keys: []string{"4lw.checkACL"}})),
		when("it lacks a login", "guarded", older(gather.Lacks{Logins: &authplan.Change{NoAddAuth: true}})),
		when("with --allow-lockout", "", older(gather.Lacks{Logins: &authplan.Change{NoAddAuth: true}}), mayLockOut),
	},
	"znodes": {
		when("the logins stay", "", strands),
		when("no ACL needs the login", "", dropsLogin),
		when("an ACL needs it", "change the ACLs of /app guarded", dropsLogin, strands),
		when("with --allow-lockout", "change the ACLs of /app.", dropsLogin, strands, mayLockOut),
		when("a super user stays", "", dropsLogin, strands, func(w *world) { w.State.Auth.Clients.SuperUser = "admin" }),
	},
}

func closesServers(w *world) {
	w.State.Auth.WasOpen, w.State.Auth.Goal.Servers.Level = true, authplan.Required
}

// guest lets a server follow the leader that is not in its member list.
func guest(id int) func(*world) {
	return func(w *world) {
		w.statuses = []fourletter.Status{{Links: &links.Report{Guests: []links.Guest{{ID: id, Host: fmt.Sprint("10.0.0.", id)}}}}, {}, {}}
	}
}

func older(l gather.Lacks) func(*world) { return func(w *world) { w.plan.Hosts()[1].Older = l } }

func inTurn(t plan.Turn) func(*world) {
	return func(w *world) { w.plan.First().Turns = []plan.Turn{t} }
}

func patching(name string) func(*world) { return func(w *world) { w.patching = name } }

func onlyStarts(w *world) {
	w.plan.Hosts()[1].Starts = []plan.Start{{Server: "zk2", Do: plan.Launch{Server: w.Hosts.Servers[1]}}}
}

func repairsID(w *world) {
	w.plan.Hosts()[1].Changes = []plan.Change{{Server: "zk2", Step: spec.IDStep}}
}

func nameOf[J judge | seriesJudge](rule func(J) error) string {
	return path.Ext(runtime.FuncForPC(reflect.ValueOf(rule).Pointer()).Name())[1:]
}

func TestRules(t *testing.T) {
	all := make(map[string]func(*world) error)
	for _, rule := range rules() {
		all[nameOf(rule)] = func(w *world) error { return rule(w.judge) }
	}
	for _, rule := range seriesRules() {
		all[nameOf(rule)] = func(w *world) error { return rule(seriesJudge{w.Inputs, w.series}) }
	}
	for name, rule := range all {
		rows := tables[name]
		if !slices.ContainsFunc(rows, func(r row) bool { return r.want == "" }) || !slices.ContainsFunc(rows, func(r row) bool { return r.want != "" }) {
			t.Errorf("rule %s needs a table with a plan that it accepts, and one that it objects to", name)
		}
		for _, r := range rows {
			t.Run(name+"/"+r.name, func(t *testing.T) {
				w := newWorld(t)
				for _, edit := range r.edits {
					edit(w)
				}
				if got := w.verdict(rule); !strings.Contains(got+".", r.want) || r.want == "" && got != "" {
					t.Errorf("got %q, want %q", got, r.want)
				}
			})
		}
	}
}

func TestSequenceIsCheckedAsWhole(t *testing.T) {
	for name, edit := range map[string]func(*world){
		"accepted":           func(*world) {},
		"a stage is refused": otherID,
		"a preview":          func(w *world) { w.plan.Preview = true },
		"the wrong order":    asks(safety.Uninstall),
	} {
		w := newWorld(t)
		edit(w)
		w.plan.On = w.Inputs
		whole := plan.Series{Plans: []plan.Plan{w.Outside("ensemble", plan.Change{}), *w.plan}}
		var got plan.Series
		said := w.verdict(func(*world) error { got = Series(w.Inputs, whole); return nil })
		if got.Checked != (name == "accepted") {
			t.Errorf("%s: checked is %v: %s", name, got.Checked, said)
		}
	}
}

func newWorld(t *testing.T) *world {
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml",
		Text: []byte("hosts: [{name: zk1, address: 127.0.0.1}, {name: zk2, address: 127.0.0.2}, {name: zk3, address: 127.0.0.3}]")})
	testutil.Must(t, err)
	opts := &spec.Options{Inventory: inv}
	hosts, err := gather.NewFleet(opts, nil)
	testutil.Must(t, err)
	hosts.Prefetch(t.Context()) // it keeps the facts that verdict gives it
	auth := &facts.Logins{Found: map[string]authplan.Found{}, Stages: authplan.Stages{{}}, Versions: map[string][]facts.AuthVersion{"zk1": nil}}
	auth.Goal.Clients = authplan.Offered
	es := &facts.Ensemble{Hosts: hosts, Found: map[string]gather.Server{}, Serving: map[string]bool{}, Busy: true, Auth: auth}
	p := &plan.Plan{Stages: make([]plan.Stage, 1), Job: spec.Intent{Steps: []spec.Step{spec.ConfigurationStep}, Asks: []safety.Kind{safety.Members}}}
	for i, v := range hosts.Servers {
		hosts.All[i].Host, hosts.All[i].Facts.Home = &gate.Host{}, "/root"
		es.Servers = append(es.Servers, safety.Server{Name: v.Name, ID: v.ID, Reached: true, Data: safety.Held, Runs: true, Serves: true, Mode: "follower", Members: []int{1, 2, 3}})
		conf := gather.Config{Settings: inventory.Config{{Key: "clientPort", Value: "2181"}}, TLS: tlsplan.Found{Level: tlsplan.Preferred, Store: spec.StoreOf(v)}}
		es.Found[v.Name], es.Serving[v.Name] = gather.Server{Runs: true, Conf: conf, Current: v}, true
		p.First().Hosts = append(p.Hosts(), plan.HostPlan{Host: v.Name, Servers: []string{v.Name}})
	}
	es.Servers[0].Mode, p.Hosts()[1].Starts = "leader", []plan.Start{{Server: "zk2", Restart: true, Do: plan.Launch{Machine: hosts.All[1], Server: hosts.Servers[1], Update: &plan.Update{}}}}
	return &world{t: t, forecast: inplace.Forecast{Clients: 2}, judge: judge{plan.Inputs{Opts: opts, Hosts: hosts, Gate: &admit.Admission{Hosts: hosts}, State: es, Prober: &live.Prober{Hosts: hosts}}, p}}
}

func known[T any](fact T) func(context.Context) (T, error) {
	return func(context.Context) (T, error) { return fact, nil }
}

// giveFacts answers the questions that the rules ask of hosts and servers.
func (w *world) giveFacts() {
	gather.AskFleet(w.Hosts, "stranded", known(w.stranded))
	gather.AskFleet(w.Hosts, "quotas", known(w.reached))
	gather.AskFleet(w.Hosts, "locked out", known(struct{}{})) // nobody
	gather.AskFleet(w.Hosts, "statuses", known(w.statuses))
	var reach gather.Reach
	for _, p := range w.Hosts.LinkPaths() {
		if slices.Contains(w.closed, p.To.Name) && p.Port == p.To.Ports.Quorum {
			reach.Blocks = append(reach.Blocks, gather.Block{Paths: []gather.Path{p}, Detail: "closed"})
		}
	}
	gather.AskFleet(w.Hosts, gather.ReachKey(w.Hosts.LinkPaths()), known(reach))
	for i, v := range w.Hosts.Servers {
		m := w.Hosts.All[i]
		report, _ := json.Marshal(map[string]readiness.Report{"zk2": w.report}[v.Name])
		argv := m.As(v, []string{v.Paths.Binary, "server", "check", "-o", "json", "--config", v.ConfigFile()})
		gather.Ask(m, fmt.Sprintf("%q %q", argv, ""), known(transport.Result{Stdout: report}))
		gather.Ask(m, fmt.Sprintf("%q", m.As(v, transport.Script("try the access to the server's files", gather.DeniedScript, gather.OwnDirs(v)...))), known(""))
		for _, dir := range datadir.Of(v) {
			free := map[bool]string{true: "0", false: "9000000"}[v.Name == w.full]
			gather.Ask(m, fmt.Sprintf("%q", transport.Script("inspect a directory", hostfact.PlaceScript, dir)), known("/\tyes\t/\t9000000 "+free+"\t\n"))
		}
		dir, state := w.Hosts.MaintenanceOf(m).Dir, map[bool]string{true: map[bool]string{false: "pid=7", true: "down=1"}[w.goesDown]}[v.Name == w.patching]
		gather.AskFiles(m, "list "+m.RecordDir(), func(context.Context, transport.Host, string) ([]transport.FileInfo, error) {
			return []transport.FileInfo{{Name: path.Base(dir)}}, nil
		}, "")
		gather.Ask(m, fmt.Sprintf("%q", maintain.StateCommand(dir)), known(state))
		forecast, _ := json.Marshal(w.forecast)
		gather.Ask(m, fmt.Sprintf("%q %q", m.As(v, []string{v.Paths.Binary, "server", "forecast", "-o", "json", "--config", v.ConfigFile()}), ""), known(transport.Result{Stdout: forecast}))
		gather.Ask(m, fmt.Sprint("process ", v.Name, false, v.Paths, v.Service.Name, false), known(driver.Process{PID: 7, Argv: []string{driver.LogFile(v)}}))
		gather.AskAbout(m, "root "+v.Name, func(context.Context, int) (bool, error) { return false, nil }, 7)
		gather.Ask(m, "logout", known(w.logout))
		gather.Ask(m, "fatal errors of "+v.Name, known(w.fatal))
		storage := transport.Script("find the file systems of the data", hostfact.StorageScript, v.Paths.DataDir, v.Paths.DataLogDir, v.Backup.Dir)
		gather.Ask(m, fmt.Sprintf("%q", storage), known(fmt.Sprintf("dataDir\t%s\t%[1]s\ntemporary\t/tmp\t/tmp\n", v.Paths.DataDir)))
		gather.AskFleet(w.Hosts, "clients "+v.Name, known(2))
		gather.AskFleet(w.Hosts, "invalid certificate "+v.Name, known(slices.Contains(w.stale, v.Name)))
		gather.AskFiles(m, "ensembles", func(context.Context, transport.Host, string) ([]record.Ensemble, error) {
			return []record.Ensemble{{RetiredPasswords: []string{"old"}}}, nil
		}, "")
	}
}

// verdict returns the refusal of a rule, or what it adds to the plan.
func (w *world) verdict(rule func(*world) error) string {
	ctx, cancel := context.WithCancel(w.t.Context())
	err := w.Hosts.Decide(ctx, w.giveFacts)
	cancel() // any other question fails
	if err == nil {
		err = w.Hosts.Decide(ctx, func() { w.Fail(rule(w)) })
	}
	if err != nil {
		return fmt.Sprint(err, problem.Remedies(err))
	}
	said := slices.Concat(w.plan.Notes, w.plan.ForClients, []string{w.plan.Outage})
	if w.plan.First().Guard != nil {
		said = append(said, "guarded")
	}
	return strings.Join(strings.Fields(strings.Join(said, " ")), " ")
}
