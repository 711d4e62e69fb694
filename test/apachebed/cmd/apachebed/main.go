// Command apachebed keeps an ensemble of package apachebed running for manual trials, until it gets SIGINT or SIGTERM. Run it
// as root.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
)

func main() {
	var o apachebed.Options
	flags := flag.NewFlagSet("apachebed", flag.ExitOnError)
	flags.StringVar((*string)(&o.Layout), "layout", string(apachebed.Debian), "debian, tarball34 or kafka39")
	flags.IntVar(&o.Servers, "n", 3, "number of servers")
	flags.IntVar(&o.Empty, "empty", 0, "number of further hosts, without a server")
	flags.BoolVar(&o.Plain, "plain", false, "hosts without systemd (debian, tarball34)")
	flags.BoolVar(&o.SASL, "sasl", false, "require DIGEST-MD5 of clients (debian)")
	flags.BoolVar(&o.Kerberos, "kerberos", false, "require Kerberos of clients and servers (kafka39)")
	load := flags.Bool("load", false, "write all the time, and verify the writes at the end")
	script := flags.String("ssh", "", "write the ssh command into this `file` as a script, while the servers run")
	program := flags.String("zkctl", "bin/zkctl", "the `program` for the operator's host")
	_ = flags.Parse(os.Args[1:]) // it exits on an error

	// The hosts and the KDC belong to a test, which removes them when it ends.
	os.Args = os.Args[:1]
	testing.Init()
	trial := testing.InternalTest{Name: "apachebed", F: func(t *testing.T) { keep(t, o, *load, *program, *script) }}
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{trial}, nil, nil)
}

func keep(t *testing.T, o apachebed.Options, load bool, program, script string) {
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("%v: run make build, or use -zkctl", err)
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	t.Setenv("ZKCTL_TEST_BINARY", program)
	b := apachebed.Start(t, o)
	if load {
		w := b.StartWriter(t)
		defer func() {
			w.Halt()
			b.WantWrites(t, w, w.Acked(), b.Servers)
			_, _ = fmt.Fprintf(os.Stdout, "load: %+v\n", w.Report())
		}()
	}
	ssh := strings.Join(b.Controller().Command(ctx, "ssh", "-F", b.SSHConfig(), "-l", "root").Args, " ")
	if script != "" {
		harness.Must(t, os.WriteFile(script, []byte("#!/bin/sh\nexec "+ssh+" \"$@\"\n"), 0o755))
		defer func() { _ = os.Remove(script) }()
	}
	_, _ = fmt.Fprintf(os.Stdout, "%s serves on h1 to h%d, and %s has zkctl. To log in:\n  %s %[3]s\nTo end it: kill %[5]d\n",
		o.Layout, len(b.Servers), b.Operator.Name, ssh, os.Getpid())
	<-ctx.Done()
}
