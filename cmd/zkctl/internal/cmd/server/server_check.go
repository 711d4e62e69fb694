package server

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
	"github.com/zkctl/zkctl/pkg/server/certname"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

func serverCheck(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	var form ui.Output
	stdin := false
	return &cli.Command{
		Name: "check", Usage: "check that the server would start with its files", ArgsUsage: zooCfgArgs,
		Flags: []cli.Flag{o.configFlags()[0], form.Flag(),
			&cli.BoolFlag{Name: "stdin", Usage: "read the next text of zoo.cfg from standard input", Destination: &stdin}},
		Action: func(c *cli.Context) error {
			cfg, err := o.read(c)
			if usage := (cmdutil.UsageError{}); errors.As(err, &usage) {
				return err
			}
			present := cfg
			if stdin {
				cfg, _, err = config.Parse(o.config, env.Stdin)
			}
			report := readiness.Report{Now: time.Now()}
			if err == nil {
				err = checkFiles(c.Context, cfg, &report)
			}
			if err == nil {
				err = checkKeytabs(c.Context, cfg, present)
			}
			if err != nil {
				report.Fault = err.Error()
			}
			return errors.Join(err, form.Print(env.Stdout, report, func(w io.Writer) (printErr error) {
				if err == nil {
					_, printErr = fmt.Fprintf(w, "the server would start with %s\n", o.config)
				}
				return printErr
			}))
		},
	}
}

// checkFiles reads the files that a configuration names, and adds the certificates to the report.
func checkFiles(ctx context.Context, cfg *config.Config, report *readiness.Report) error {
	if _, err := cfg.ReadMyID(); err != nil {
		return err
	}
	err := server.Check(cfg)
	if err == nil && cfg.TLS.Enabled {
		report.Clients, err = readStore("ssl.", cfg.TLS)
	}
	if err == nil && cfg.QuorumTLS.Enabled && cfg.Distributed() {
		report.Servers, err = readStore("ssl.quorum.", cfg.QuorumTLS)
	}
	var file *tlsconf.FileError
	if report.TLS = errors.As(err, &file); err != nil || report.Servers == nil {
		return err
	}
	if text := report.Servers.Outdated(report.Now); text != "" {
		report.TLS = true
		return errors.New(text)
	}
	for _, a := range cfg.Self().Addresses {
		if cfg.QuorumTLS.HostnameVerification && !namesHost(ctx, report.Servers.Leaf(), a.Host, cfg.QuorumTLS.AllowReverseDNSLookup) {
			report.TLS = true
			return fmt.Errorf("the certificate in %s is not valid for %s", report.Servers.File, a.Host)
		}
	}
	return nil
}

// checkKeytabs tries the keytab with which the server logs in to the others. The ensemble forms without the one for clients,
// so that is only tried if the present configuration has other logins.
func checkKeytabs(ctx context.Context, cfg, present *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if cfg.Distributed() && cfg.QuorumAuth.LearnerRequireSasl {
		if err := checkKeytab(ctx, cfg, cfg.QuorumAuth.LearnerContext, false); err != nil {
			return err
		}
	}
	if present != nil && present.SASL.JAASFile != cfg.SASL.JAASFile {
		return checkKeytab(ctx, cfg, cfg.SASL.ServerContext, true)
	}
	return nil
}

// checkKeytab tries the keytab in a section of the JAAS file, if there is one.
func checkKeytab(ctx context.Context, cfg *config.Config, name string, onlyKey bool) error {
	var section jaas.Section
	if file, err := jaas.Load(cfg.SASL.JAASFile); err == nil { // server.Check reports a file that is needed
		section, _ = file.Section(name)
	}
	if !section.Kerberos() {
		return nil
	}
	login, err := section.KerberosLogin()
	if err != nil || login.Keytab == "" {
		return err
	}
	realms, err := kerberos.LoadConfig(cfg.SASL.KerberosFile)
	if err != nil {
		return err
	}
	in, err := kerberos.NewInitiator(realms, kerberos.Credentials(login))
	if err != nil {
		return err
	}
	return in.Verify(ctx, onlyKey)
}

func readStore(prefix string, c config.TLS) (*readiness.Store, error) {
	chain, trusted, err := tlsconf.Certificates(prefix, c)
	if err != nil {
		return nil, err
	}
	return &readiness.Store{File: c.KeyStore.Location, Chain: chain, Trusted: trusted}, nil
}

// namesHost reports whether other servers may accept a certificate for a host. They accept its name, its address, and with
// reverse the names of that address. This host may resolve names differently, so the result is true in case of doubt.
func namesHost(ctx context.Context, cert *x509.Certificate, host string, reverse bool) bool {
	valid := func(name string) bool { return certname.Check(cert, strings.TrimSuffix(name, ".")) == nil }
	if valid(host) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	return err != nil || slices.ContainsFunc(addresses, func(a string) bool {
		if ip := net.ParseIP(a); valid(a) || ip.IsUnspecified() || ip.IsLoopback() && a != host {
			return true
		}
		if !reverse {
			return false
		}
		names, _ := net.DefaultResolver.LookupAddr(ctx, a) // an address need not have a name
		return slices.ContainsFunc(names, valid)
	})
}
