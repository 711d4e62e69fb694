package main

import (
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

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
		"4lw":                       {[]wordReport{}},
		"backup":                    {backupReport{}, []verifiedBackup{}, []backup.Entry{}, install.Event{}},
		"bench":                     {benchReport{}},
		"clients":                   {clientsReport{}},
		"doctor":                    {doctorReport{}},
		"elect":                     {[]queueReport{}, holder{}},
		"events":                    {[]timelineEntry{}},
		"history":                   {[]install.HistoryEntry{}},
		"install":                   {installReport{}, install.Event{}},
		"inventory check":           {checkReport{}},
		"inventory pull":            {install.Applied{}},
		"leader":                    {leaderReport{}, leaderMoveReport{}, install.Event{}},
		"lock":                      {[]queueReport{}, holder{}},
		"members":                   {[]memberReport{}, memberChange{}},
		"ping":                      {[]pingReport{}},
		"plan":                      {installReport{}, install.Event{}},
		"purge":                     {purgeReport{}, []hostPurge{}},
		"reconfig":                  {reconfigReport{}, install.Event{}},
		"remove":                    {hostChangeReport{}, install.Event{}},
		"rename":                    {hostChangeReport{}, install.Event{}},
		"replace":                   {hostChangeReport{}, install.Event{}},
		"restart":                   {serviceReport{}, install.Event{}},
		"recover":                   {recoverReport{}, install.Event{}},
		"restore":                   {restoreReport{}, install.Event{}},
		"rollback":                  {upgradeReport{}, install.Event{}},
		"server check":              {readiness.Report{}},
		"server config":             {effectiveConfig{}},
		"server force-new-ensemble": {forced{}},
		"server rejoin":             {rejoined{}},
		"server replaced":           {[]inspect.Replaced{}, restored{}},
		"server restore":            {serverRestored{}},
		"sessions":                  {sessionsReport{}},
		"snapshot create":           {inspect.Created{}},
		"snapshot diff":             {inspect.SnapshotDiff{}},
		"snapshot dump":             {inspect.Znode{}, inspect.Session{}},
		"snapshot stats":            {inspect.SnapshotStats{}},
		"snapshot verify":           {inspect.SnapshotReport{}},
		"start":                     {serviceReport{}, install.Event{}},
		"status":                    {ensembleReport{}},
		"stop":                      {serviceReport{}, install.Event{}},
		"tls disable":               {installReport{}, install.Event{}},
		"tls enable":                {installReport{}, install.Event{}},
		"tls rotate":                {rotateReport{}, install.Event{}},
		"tls status":                {tlsReport{}, install.Event{}},
		"txnlog cut":                {inspect.CutReport{}},
		"txnlog dump":               {inspect.Entry{}},
		"txnlog stats":              {inspect.LogStats{}},
		"txnlog verify":             {inspect.LogReport{}},
		"uninstall":                 {uninstallReport{}, install.Event{}},
		"upgrade":                   {upgradeReport{}, install.Event{}},
		"version":                   {program.Info{}},
		"watches":                   {watchesReport{}},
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
	app := newApp(environment{stdin: os.Stdin, stdout: io.Discard, stderr: io.Discard, getenv: func(string) string { return "" }})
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
