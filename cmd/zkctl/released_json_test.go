package main

import (
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/host"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/oncall"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/setup"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/use"
	"github.com/zkctl/zkctl/internal/readiness"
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
		"4lw":                       {[]oncall.WordReport{}},
		"adopt":                     {install.Adopted{}, install.Event{}},
		"backup":                    {oncall.BackupReport{}, []oncall.VerifiedBackup{}, []backup.Entry{}, install.Event{}},
		"bench":                     {use.BenchReport{}},
		"clients":                   {oncall.ClientsReport{}},
		"doctor":                    {oncall.DoctorReport{}},
		"elect":                     {[]use.QueueReport{}, use.Holder{}},
		"events":                    {[]health.TimelineEntry{}},
		"history":                   {[]install.HistoryEntry{}},
		"install":                   {setup.InstallReport{}, install.Event{}},
		"inventory check":           {setup.CheckReport{}},
		"inventory pull":            {install.Applied{}},
		"leader":                    {oncall.LeaderReport{}, oncall.LeaderMoveReport{}, install.Event{}},
		"lock":                      {[]use.QueueReport{}, use.Holder{}},
		"members":                   {[]use.MemberReport{}, use.MemberChange{}},
		"ping":                      {[]oncall.PingReport{}},
		"plan":                      {setup.InstallReport{}, install.Event{}},
		"purge":                     {oncall.PurgeReport{}, []oncall.HostPurge{}},
		"reconfig":                  {setup.ReconfigReport{}, install.Event{}},
		"remove":                    {setup.HostChangeReport{}, install.Event{}},
		"migrate":                   {setup.MigrateReport{}, install.Event{}},
		"rename":                    {setup.HostChangeReport{}, install.Event{}},
		"replace":                   {setup.HostChangeReport{}, install.Event{}},
		"restart":                   {oncall.ServiceReport{}, install.Event{}},
		"recover":                   {oncall.RecoverReport{}, install.Event{}},
		"restore":                   {oncall.RestoreReport{}, install.Event{}},
		"rollback":                  {setup.UpgradeReport{}, install.Event{}},
		"server check":              {readiness.Report{}},
		"server config":             {host.EffectiveConfig{}},
		"server force-new-ensemble": {host.Forced{}},
		"server rejoin":             {host.Rejoined{}},
		"server replaced":           {[]inspect.Replaced{}, host.Restored{}},
		"server restore":            {host.ServerRestored{}},
		"sessions":                  {oncall.SessionsReport{}},
		"snapshot create":           {inspect.Created{}},
		"snapshot diff":             {inspect.SnapshotDiff{}},
		"snapshot dump":             {inspect.Znode{}, inspect.Session{}},
		"snapshot stats":            {inspect.SnapshotStats{}},
		"snapshot verify":           {inspect.SnapshotReport{}},
		"start":                     {oncall.ServiceReport{}, install.Event{}},
		"status":                    {health.EnsembleReport{}},
		"stop":                      {oncall.ServiceReport{}, install.Event{}},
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
		"watches":                   {oncall.WatchesReport{}},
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
	for _, name := range released.EncodedTypes(t) {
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
