package target

import (
	"cmp"
	"crypto/tls"
	"net"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// TLSFlags are the flags for connections with TLS.
type TLSFlags struct {
	use      *bool // nil: not given
	files    tlsconf.Files
	insecure *bool // nil: not given
}

func (f *TLSFlags) Flags() []cli.Flag {
	truth := func(to **bool) func(*cli.Context, bool) error {
		return func(_ *cli.Context, v bool) error {
			*to = &v
			return nil
		}
	}
	return []cli.Flag{
		&cli.BoolFlag{Category: cmdutil.FlagGroupTLS, Name: "tls", Usage: "use TLS (implied by the other TLS flags)", EnvVars: []string{"ZKCTL_TLS"}, Action: truth(&f.use)},
		&cli.StringFlag{Category: cmdutil.FlagGroupTLS, Name: "tls-ca", Usage: "`FILE` CA certificates (default the system's)", EnvVars: []string{"ZKCTL_TLS_CA"}, Destination: &f.files.CA, TakesFile: true},
		&cli.StringFlag{Category: cmdutil.FlagGroupTLS, Name: "tls-cert", Usage: "`FILE` client certificate", EnvVars: []string{"ZKCTL_TLS_CERT"}, Destination: &f.files.Cert, TakesFile: true},
		&cli.StringFlag{Category: cmdutil.FlagGroupTLS, Name: "tls-key", Usage: "`FILE` its private key (default in --tls-cert)", EnvVars: []string{"ZKCTL_TLS_KEY"}, Destination: &f.files.Key, TakesFile: true},
		&cli.StringFlag{Category: cmdutil.FlagGroupTLS, Name: "tls-key-password-file", Usage: "`FILE` password of the private key", EnvVars: []string{"ZKCTL_TLS_KEY_PASSWORD_FILE"}, Destination: &f.files.KeyPasswordFile, TakesFile: true},
		&cli.StringFlag{Category: cmdutil.FlagGroupTLS, Name: "tls-server-name", Usage: "`NAME` name to expect in the certificate", EnvVars: []string{"ZKCTL_TLS_SERVER_NAME"}, Destination: &f.files.ServerName},
		&cli.BoolFlag{Category: cmdutil.FlagGroupTLS, Name: "tls-insecure-skip-verify", Usage: "do not verify the server's certificate", EnvVars: []string{"ZKCTL_TLS_INSECURE_SKIP_VERIFY"}, Action: truth(&f.insecure)},
	}
}

// wanted reports whether the flags ask for TLS, and whether there are any.
func (f *TLSFlags) wanted() (yes, given bool) {
	if f.use != nil {
		return *f.use, true
	}
	given = f.files != tlsconf.Files{} || f.insecure != nil && *f.insecure
	return given, given
}

// merge returns the files of an inventory, replaced by those of the flags.
func (f *TLSFlags) merge(base tlsconf.Files) tlsconf.Files {
	base.CA, base.ServerName = cmp.Or(f.files.CA, base.CA), cmp.Or(f.files.ServerName, base.ServerName)
	if f.files.Cert != "" {
		base.Cert, base.Key, base.KeyPasswordFile = f.files.Cert, f.files.Key, f.files.KeyPasswordFile
	}
	if f.insecure != nil {
		base.Insecure = *f.insecure
	}
	return base
}

// config reads the files.
func (f *TLSFlags) config(base tlsconf.Files) (*tls.Config, error) {
	files := f.merge(base)
	if files.Cert == "" && f.files.Key != "" {
		files.Key = f.files.Key // Config reports that its certificate is missing
	}
	conf, err := files.Config()
	if err != nil {
		return nil, &problem.Problem{Op: "read the files for TLS", Err: err, Do: "name PEM files with --tls-ca, --tls-cert and --tls-key, or below tls: in the inventory"}
	}
	return conf, nil
}

// apply adds TLS to the servers of --servers.
func (f *TLSFlags) apply(targets []Target) error {
	if yes, _ := f.wanted(); !yes {
		return nil
	}
	conf, err := f.config(tlsconf.Files{})
	if err != nil {
		return err
	}
	for i := range targets {
		targets[i].TLS = conf
	}
	return nil
}

// Endpoint returns the address of a server of an inventory, and its TLS settings.
func (f *TLSFlags) Endpoint(s *inventory.Server) (address string, conf *tls.Config, err error) {
	port, secure := s.ClientPort()
	if yes, given := f.wanted(); given {
		secure = yes
		switch {
		case yes && s.Ports.SecureClient != 0:
			port = s.Ports.SecureClient
		case !s.Ports.OnlySecure():
			port = s.Ports.Client
		}
	}
	address = net.JoinHostPort(s.ClientAddress, strconv.Itoa(port))
	if secure {
		conf, err = f.config(install.TLSFiles(*s))
	}
	return address, conf, err
}

// Local returns the server of a zoo.cfg on this host. If it has only a port for TLS and no
// flags are given, the connection uses the certificates of the server.
func (f *TLSFlags) Local(cfg *config.Config) (Target, error) {
	port, host := cfg.ClientPort, cfg.ClientPortAddress
	secure, given := f.wanted()
	if !given {
		secure = port == 0 && cfg.SecureClientPort != 0
	}
	if secure && cfg.SecureClientPort != 0 {
		port, host = cfg.SecureClientPort, cfg.SecureClientPortAddress
	}
	if host == "" || host == "0.0.0.0" || host == "::" {
		host = "localhost"
	}
	t := Target{Address: net.JoinHostPort(host, strconv.Itoa(port))}
	t.Name = t.Address
	var err error
	switch {
	case secure && f.files != tlsconf.Files{}, secure && f.insecure != nil:
		t.TLS, err = f.config(tlsconf.Files{})
	case secure:
		if t.TLS, err = tlsconf.Self("ssl.", cfg.TLS); err != nil {
			err = &problem.Problem{Op: "read the server's certificates", Err: err, Do: "run the command as a user that can read them, or name others with --tls-ca, --tls-cert and --tls-key"}
		}
	}
	return t, err
}
