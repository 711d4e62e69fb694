package install

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// usageStatus is the exit status of a zkctl that does not know a command.
const usageStatus = 2

// readReadiness lets the host check the files of a server, and sets c.report. Keys and passwords do not leave the host.
func (m *machine) readReadiness(c *candidate) {
	if now := m.installed(c.v); now.IsApache() {
		c.report.Fault = m.apacheFault(now)
		return
	}
	m.readOwnReadiness(c)
}

// readOwnReadiness is readReadiness for zkctl's server, even if the host still runs Apache's.
func (m *machine) readOwnReadiness(c *candidate) {
	now := m.installed(c.v)
	argv := []string{c.program, "server", "check", "-o", "json", "--config", now.ConfigFile()}
	if c.config != nil {
		argv = append(argv[:len(argv)-1], c.v.ConfigFile(), "--stdin")
	}
	c.report = readiness.Report{}
	m.during("check the files of", c.v.Name, func() {
		switch res := m.resultAs(c.v, c.config, argv...); {
		case json.Unmarshal(res.Stdout, &c.report) == nil:
		case res.ExitCode == usageStatus:
			m.readEarlierReadiness(c)
		case !c.replaced:
			c.report.Fault = c.program + " does not run: " + cmp.Or(strings.TrimSpace(string(res.Stderr)), "it prints nothing")
		}
		if c.report.Fault == "" && !c.newUnit {
			c.report.Fault = m.unitFault(now)
		}
	})
}

// unitFault returns why systemd could not start a server, or "".
func (m *machine) unitFault(v inventory.Server) string {
	if !m.systemd(v) || !m.facts.Systemd {
		return ""
	}
	file := driver.UnitFile(v.Service.Name + ".service")
	text := m.read(file)
	if bytes.Contains(text, []byte("ExecStart=")) {
		return ""
	}
	return file + " is missing or starts nothing"
}

// readEarlierReadiness is readReadiness for a release without `zkctl server check`. It checks zoo.cfg, myid, and key
// stores in PEM without a password.
func (m *machine) readEarlierReadiness(c *candidate) {
	now := m.installed(c.v)
	conf := m.readHostConfig(now.ConfigFile())
	if c.config != nil {
		props, _ := config.ParseProperties(c.config) // preflight has checked it
		conf.settings = settingsOf(props)
	} else if c.report.Fault = m.configFault(c.program, now, conf); c.report.Fault != "" {
		return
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
		found := m.readStore(now, path.Join("/", keys), trust)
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
}

// configFault returns why a program would not start with the zoo.cfg and the myid on the host, or "".
func (m *machine) configFault(program string, v inventory.Server, conf hostConfig) string {
	if res := m.resultAs(v, nil, program, "server", "config", "--config", v.ConfigFile()); res.ExitCode != 0 {
		return cmp.Or(driver.LastError(string(res.Stderr)), fmt.Sprintf("%s ends with status %d: %s", program, res.ExitCode, bytes.TrimSpace(res.Stderr)))
	}
	if len(conf.members) > 1 && m.myID(v) == 0 {
		return path.Join(v.Paths.DataDir, "myid") + " is missing"
	}
	return ""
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
func (m *machine) readStore(v inventory.Server, keys, trust string) foundStore {
	found := foundStore{Store: readiness.Store{File: keys}}
	out := m.script(storeScript, v.Paths.Binary, keys, trust, probe.LocalEndpoint(v))
	first, rest, _ := strings.Cut(out, "\n")
	seconds, invalid := strconv.ParseInt(first, 10, 64)
	if invalid != nil {
		m.fail(fmt.Errorf("date prints %.40q instead of the time", first))
	}
	found.now, found.Chain = time.Unix(seconds, 0), certificatesIn([]byte(rest))
	if fault, ok := strings.CutPrefix(rest, "fault "); ok {
		fault, _, _ = strings.Cut(fault, "\n")
		_, found.fault, _ = strings.Cut(fault, ": ") // the first words name a flag
	} else if found.Leaf() == nil {
		found.fault = keys + " has no certificate"
	}
	if trust != "" && found.fault == "" {
		found.Trusted = certificatesIn(m.read(trust))
	}
	return found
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
