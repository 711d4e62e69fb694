package main

import (
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/observe"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/server"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

const (
	oddName   = "/a$(touch x) `b`;  it's \"so\""
	oddQuoted = "'/a$(touch x) `b`;  it'\\''s \"so\"'"
)

func TestUsageErrorsQuoteArguments(t *testing.T) {
	for command, flag := range map[string]string{
		"sessions": "--path", "doctor": "--servers", "status": "--servers", "top": "--servers", "leader": "--servers",
		"purge": "--config", "support-bundle": "-o",
	} {
		var out strings.Builder
		status := run(t.Context(), []string{"zkctl", command, oddName}, cmdutil.Environment{Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" }})
		if status != cmdutil.ExitUsage || !strings.Contains(out.String(), flag+" "+oddQuoted) {
			t.Errorf("%s exits %d: %s", command, status, &out)
		}
	}
}

func TestAdviceQuotesNames(t *testing.T) {
	written := testutil.TempFile(t, "zoo.cfg", "# Written by zkctl for server `a` of ensemble $(b).\n")
	var wrapped strings.Builder
	observe.WriteParagraph(&wrapped, "try: ", strings.Repeat("word ", 9)+"zkctl recover -i "+oddQuoted)
	for _, c := range [][2]string{
		{server.NextCommand(oddName), "zkctl server start --config " + oddQuoted},
		{server.NextCommand(written), "--only '`a`' -i hosts.yaml, on the machine that has the inventory of '$(b)'"},
		{problem.Remedy(server.Advise(syscall.ENOSPC, &config.Config{File: oddName})), "--config " + oddQuoted},
		{advice.Shell(inventory.Server{SSH: inventory.Login{User: `corp\ops`, Address: "zk1"}}), `ssh -t 'corp\ops@zk1' sudo`},
		{wrapped.String(), oddQuoted},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("%s\nlacks %s", c[0], c[1])
		}
	}
}
