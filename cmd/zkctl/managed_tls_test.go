package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
)

// The commands for TLS refuse mistakes before they connect, and leave the inventory as it is.
func TestManagedTLSMistakes(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	write := func(name, text string) string {
		return testutil.WriteFile(t, filepath.Join(r.home, name), "connection: local\n"+text+"hosts:\n  - {name: zk1, address: 127.0.0.1}\n", 0o644)
	}
	off := write("off.yaml", "")
	own := write("own.yaml", "config: {ssl.keyStore.location: /own.pem}\n")
	port := write("port.yaml", "tls: {managed: true}\nports: {secureClient: 2281}\n")
	only := write("only.yaml", "tls: {managed: true}\nports: {secureClient: 2281, secureOnly: true}\n")
	for _, tc := range []mistake{
		{"tls enable", cmdutil.ExitUsage, `which hosts\? name an inventory with -i`},
		{"tls enable zk1 -i " + off, cmdutil.ExitUsage, "tls enable takes no argument"},
		{"tls enable -i " + own, cmdutil.ExitFailed, "nothing was changed(.*\n)*.*ssl.keyStore.location contradicts tls.managed"},
		{"tls disable -i " + port, cmdutil.ExitFailed, "the inventory sets a port for clients with TLS\n +try: remove ports.secureClient as well"},
		{"tls disable -i " + only, cmdutil.ExitFailed, "its clients can only use TLS\n +try: remove ports.secureOnly"},
		{"tls rotate -i " + off, cmdutil.ExitFailed, "the inventory does not set tls.managed\n +try: zkctl tls enable"},
		{"tls rotate --authority -i " + off, cmdutil.ExitFailed, "the inventory does not set tls.managed"},
		{"tls rotate --switch -i " + off, cmdutil.ExitUsage, "need --authority"},
		{"tls rotate --authority --switch --finish -i " + off, cmdutil.ExitUsage, "run them one after another"},
		{"tls rotate --authority --due -i " + off, cmdutil.ExitUsage, "--due cannot be used with --authority"},
		{"tls rotate zk1 -i " + off, cmdutil.ExitUsage, "tls rotate takes no argument"},
		{"tls status zk1 -i " + off, cmdutil.ExitUsage, "tls status takes no argument"},
		{"tls enabel -i " + off, cmdutil.ExitUsage, `did you mean "enable"`},
		{"server new-key " + filepath.Join(r.home, "none"), cmdutil.ExitFailed, "no such file or directory"},
		{"server new-certificate " + off, cmdutil.ExitUsage, "is not a directory"},
	} {
		before := r.files()
		_, errOut := r.zkctl(tc.code, strings.Fields(tc.args)...)
		match(t, tc.args, errOut, tc.stderr)
		if after := r.files(); after != before {
			t.Errorf("%s: the inventories were\n%s\nand are\n%s", tc.args, before, after)
		}
	}
}

// files returns the inventories in the home directory.
func (r noTerminal) files() string {
	r.t.Helper()
	names := testutil.Glob(r.t, filepath.Join(r.home, "*.yaml"), 0)
	var b strings.Builder
	for _, name := range names {
		text := testutil.ReadFile(r.t, name)
		b.WriteString(name + "\n" + string(text))
	}
	return b.String()
}
