package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// usageStatus is the exit status of a zkctl that does not know a command.
const usageStatus = 2

// readReadiness lets the host check the files of a server, and sets c.report. Keys and passwords do not leave the host.
func (m *machine) readReadiness(ctx context.Context, c *candidate) (err error) {
	if now := m.installed(c.v); now.IsApache() {
		c.report.Fault, err = m.apacheFault(ctx, now)
		return err
	}
	return m.readOwnReadiness(ctx, c)
}

// readOwnReadiness is readReadiness for zkctl's server, even if the host still runs Apache's.
func (m *machine) readOwnReadiness(ctx context.Context, c *candidate) error {
	now := m.installed(c.v)
	argv := []string{c.program, "server", "check", "-o", "json", "--config", now.ConfigFile()}
	if c.config != nil {
		argv = append(argv[:len(argv)-1], c.v.ConfigFile(), "--stdin")
	}
	res, err := m.host.Run(ctx, transport.Command{Argv: m.as(c.v, argv), Dir: "/", Stdin: bytes.NewReader(c.config), Reads: true})
	var exit *transport.ExitError
	switch {
	case err != nil && !errors.As(err, &exit):
	case json.Unmarshal(res.Stdout, &c.report) == nil:
		err = nil
	case exit != nil && exit.Code == usageStatus:
		err = m.readEarlierReadiness(ctx, c)
	default:
		if err = nil; !c.replaced {
			c.report.Fault = c.program + " does not run: " + cmp.Or(strings.TrimSpace(string(res.Stderr)), "it prints nothing")
		}
	}
	if err == nil && c.report.Fault == "" && !c.newUnit {
		c.report.Fault, err = m.unitFault(ctx, now)
	}
	if err != nil {
		return &problem.Problem{Op: "check the files of", On: c.v.Name, Err: err}
	}
	return nil
}

// unitFault returns why systemd could not start a server, or "".
func (m *machine) unitFault(ctx context.Context, v inventory.Server) (string, error) {
	if !m.systemd(v) || !m.facts.Systemd {
		return "", nil
	}
	file := driver.UnitFile(v.Service.Name + ".service")
	text, err := hostfile.Read(ctx, m.host, file)
	if err != nil || bytes.Contains(text, []byte("ExecStart=")) {
		return "", err
	}
	return file + " is missing or starts nothing", nil
}

// readEarlierReadiness is readReadiness for a release without `zkctl server check`. It checks zoo.cfg, myid, and key
// stores in PEM without a password.
func (m *machine) readEarlierReadiness(ctx context.Context, c *candidate) error {
	now := m.installed(c.v)
	conf, err := m.readHostConfig(ctx, now.ConfigFile())
	if err != nil {
		return err
	}
	if c.config != nil {
		props, _ := config.ParseProperties(c.config) // preflight has checked it
		conf.settings = settingsOf(props)
	} else if c.report.Fault, err = m.configFault(ctx, c.program, now, conf); err != nil || c.report.Fault != "" {
		return err
	}
	get := func(key string) string {
		value, _ := conf.settings.Get(key)
		return value
	}
	between := strings.EqualFold(get("sslQuorum"), "true") && len(conf.members) > 1
	for _, prefix := range []string{"ssl.", "ssl.quorum."} {
		used := map[string]bool{"ssl.": get("secureClientPort") != "", "ssl.quorum.": between}[prefix]
		keys, trust := get(prefix+"keyStore.location"), get(prefix+"trustStore.location")
		if !used || path.Ext(keys) != ".pem" || get(prefix+"keyStore.password")+get(prefix+"keyStore.passwordPath") != "" {
			continue
		}
		if path.Ext(trust) != ".pem" {
			trust = ""
		}
		found, err := m.readStore(ctx, now, path.Join("/", keys), trust)
		if err != nil {
			return err
		}
		c.report.Now, c.report.Fault = found.now, found.fault
		if prefix == "ssl." {
			c.report.Clients = &found.Store
		} else {
			c.report.Servers, c.report.Fault = &found.Store, cmp.Or(found.fault, found.Outdated(found.now))
		}
		if c.report.TLS = c.report.Fault != ""; c.report.TLS {
			break
		}
	}
	return nil
}

// configFault returns why a program would not start with the zoo.cfg and the myid on the host, or "".
func (m *machine) configFault(ctx context.Context, program string, v inventory.Server, conf hostConfig) (string, error) {
	_, err := m.host.Run(ctx, transport.Command{Argv: m.as(v, []string{program, "server", "config", "--config", v.ConfigFile()}), Dir: "/", Reads: true})
	var exit *transport.ExitError
	if errors.As(err, &exit) {
		return cmp.Or(driver.LastError(string(exit.Stderr)), exit.Error()), nil
	}
	if err != nil || len(conf.members) < 2 {
		return "", err
	}
	id, err := readID(ctx, m.host, v)
	if err == nil && id == 0 {
		return path.Join(v.Paths.DataDir, "myid") + " is missing", nil
	}
	return "", err
}

// storeScript prints the time, why the program $1 cannot use the key store $2 and the trust store $3, and the complete
// certificates in $2. It never prints a key. Every release reads the files when it is told to ask the server at $4 with them; the
// time limit ends the command before it connects.
const storeScript = `date +%s
"$1" 4lw --servers "$4" --timeout 1ns --tls-cert "$2" ${3:+--tls-ca "$3"} ruok 2>&1 | sed -n 's/^zkctl: read the files for TLS: /fault /p'
awk '/-----BEGIN/ {b = ""; on = /^-----BEGIN CERTIFICATE-----/} on {b = b $0 "\n"} /-----END/ {if (on && /^-----END CERTIFICATE-----/) printf "%s", b; on = 0}' "$2" 2>/dev/null; :`

// foundStore is a key store on a host.
type foundStore struct {
	readiness.Store
	fault string    // why a server cannot read it; "" if it can
	now   time.Time // by the clock of the host
}

// readStore checks a key store in PEM on the host, and reads its certificates. trust may be "".
func (m *machine) readStore(ctx context.Context, v inventory.Server, keys, trust string) (foundStore, error) {
	found := foundStore{Store: readiness.Store{File: keys}}
	out, err := m.output(ctx, "/bin/sh", "-c", storeScript, "sh", v.Paths.Binary, keys, trust, probe.LocalEndpoint(v))
	if err != nil {
		return found, err
	}
	first, rest, _ := strings.Cut(out, "\n")
	seconds, err := strconv.ParseInt(first, 10, 64)
	if err != nil {
		return found, fmt.Errorf("date prints %.40q instead of the time", first)
	}
	found.now, found.Chain = time.Unix(seconds, 0), certificatesIn([]byte(rest))
	if fault, ok := strings.CutPrefix(rest, "fault "); ok {
		fault, _, _ = strings.Cut(fault, "\n")
		_, found.fault, _ = strings.Cut(fault, ": ") // the first words name a flag
	} else if found.Leaf() == nil {
		found.fault = keys + " has no certificate"
	}
	if trust != "" && found.fault == "" {
		text, err := hostfile.Read(ctx, m.host, trust)
		found.Trusted = certificatesIn(text)
		return found, err
	}
	return found, nil
}

// certificatesIn returns the certificates of a PEM file in DER.
func certificatesIn(text []byte) (certs [][]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certs = append(certs, block.Bytes)
		}
	}
	return certs
}
