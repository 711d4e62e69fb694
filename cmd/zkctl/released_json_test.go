package main

import (
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/client"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/data"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/observe"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/server"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/setup"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/shell"
	"github.com/zkctl/zkctl/test/released"
)

// jsonAnswers returns the types that each command prints with -o json. Commands that work on hosts
// also print their progress to stderr, one event per line.
func jsonAnswers() map[string][]any {
	answers := map[string][]any{
		"4lw":                       {[]observe.WordReport{}},
		"adopt":                     {install.Adopted{}, install.Event{}},
		"backup":                    {data.BackupReport{}, []data.VerifiedBackup{}, []backup.Entry{}, install.Event{}},
		"bench":                     {client.BenchReport{}},
		"clients":                   {observe.ClientsReport{}, observe.BalanceReport{}},
		"doctor":                    {observe.DoctorReport{}},
		"elect":                     {[]client.QueueReport{}, client.Holder{}},
		"events":                    {[]health.TimelineEntry{}},
		"history":                   {[]install.HistoryEntry{}},
		"install":                   {setup.InstallReport{}, install.Event{}},
		"inventory check":           {setup.CheckReport{}},
		"inventory pull":            {install.Applied{}},
		"inventory targets":         {[]setup.TargetGroup{}},
		"leader":                    {observe.LeaderReport{}, observe.LeaderMoveReport{}, install.Event{}},
		"lock":                      {[]client.QueueReport{}, client.Holder{}},
		"members":                   {[]client.MemberReport{}, client.MemberChange{}},
		"ping":                      {[]observe.PingReport{}},
		"plan":                      {setup.InstallReport{}, install.Event{}},
		"purge":                     {data.PurgeReport{}, []data.HostPurge{}},
		"reconfig":                  {setup.ReconfigReport{}, install.Event{}},
		"remove":                    {setup.HostChangeReport{}, install.Event{}},
		"migrate":                   {setup.MigrateReport{}, install.Event{}},
		"rename":                    {setup.HostChangeReport{}, install.Event{}},
		"replace":                   {setup.HostChangeReport{}, install.Event{}},
		"restart":                   {setup.ServiceReport{}, install.Event{}},
		"recover":                   {data.RecoverReport{}, []data.RevokedServer{}, install.Event{}},
		"restore":                   {data.RestoreReport{}, install.Event{}},
		"rollback":                  {setup.UpgradeReport{}, install.Event{}},
		"server check":              {readiness.Report{}},
		"server config":             {server.EffectiveConfig{}},
		"server forecast":           {inplace.Forecast{}, inplace.Terms{}}, // the terms go to a server of any release
		"server force-new-ensemble": {server.Forced{}},
		"server rejoin":             {server.Rejoined{}},
		"server replaced":           {[]inspect.Replaced{}, server.Restored{}},
		"server restore":            {server.ServerRestored{}},
		"sessions":                  {observe.SessionsReport{}},
		"snapshot create":           {inspect.Created{}},
		"snapshot diff":             {inspect.SnapshotDiff{}},
		"snapshot dump":             {inspect.Znode{}, inspect.Session{}},
		"snapshot stats":            {inspect.SnapshotStats{}},
		"snapshot verify":           {inspect.SnapshotReport{}},
		"start":                     {setup.ServiceReport{}, install.Event{}},
		"status":                    {health.EnsembleReport{}, []observe.EnsembleStatus{}, ui.Failure{}, reservation.Ledger{}}, // the ledger is in a znode, which any release may read
		"stop":                      {setup.ServiceReport{}, install.Event{}},
		"tls disable":               {setup.InstallReport{}, install.Event{}},
		"tls enable":                {setup.InstallReport{}, install.Event{}},
		"tls rotate":                {setup.RotateReport{}, install.Event{}},
		"tls status":                {setup.TLSReport{}, install.Event{}},
		"txnlog cut":                {inspect.CutReport{}},
		"txnlog dump":               {inspect.Entry{}},
		"txnlog stats":              {inspect.LogStats{}},
		"txnlog verify":             {inspect.LogReport{}},
		"uninstall":                 {setup.UninstallReport{}, install.Event{}},
		"upgrade":                   {setup.UpgradeReport{}, install.Event{}},
		"version":                   {program.Info{}},
		"watches":                   {observe.WatchesReport{}},
	}
	for _, c := range shell.Commands() { // they print JSON themselves
		if c.JSON != nil {
			answers["znode "+c.Name] = c.JSON
		}
	}
	return answers
}

func TestReleasedJSON(t *testing.T) {
	var today []string
	for command, answers := range jsonAnswers() {
		for _, a := range answers {
			today = append(today, released.JSONFields("zkctl "+command+" -o json: ", reflect.TypeOf(a))...)
		}
	}
	slices.Sort(today)
	released.Check(t, releasedLists, "json", "programs that read the answer", slices.Compact(today))
}

// TestJSONAnswersAreComplete compares jsonAnswers with the commands that have the flag -o json, and
// with the types that this package passes to encoding/json.
func TestJSONAnswersAreComplete(t *testing.T) {
	app := newApp(cmdutil.Environment{Stdin: os.Stdin, Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})
	listed := make(map[string]bool)
	for command, answers := range jsonAnswers() {
		for _, a := range answers {
			listed[strings.TrimLeft(reflect.TypeOf(a).String(), "[]*")] = strings.HasPrefix(command, "znode ")
		}
		if !slices.Contains(commandLines("zkctl", app.Commands), "zkctl "+command+" --output json") {
			t.Errorf("%s has no -o json", command)
		}
	}
	for _, line := range commandLines("zkctl", app.Commands) {
		name, ok := strings.CutSuffix(line, " --output json")
		if _, there := jsonAnswers()[strings.TrimPrefix(name, "zkctl ")]; ok && !there {
			t.Errorf("jsonAnswers does not tell what %s -o json prints", name)
		}
	}
	for _, name := range append(released.EncodedTypes(t), "reservation.Ledger") { // its own package encodes that
		if _, ok := listed[name]; !ok {
			t.Errorf("a command prints %s as JSON, and jsonAnswers has it for none", name)
		}
		listed[name] = true
	}
	for name, printed := range listed {
		if !printed {
			t.Errorf("jsonAnswers has %s, which no command prints as JSON", name)
		}
	}
}
