package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/lists"
)

// complete sets the defaults that depend on other keys.
func (r *reader) complete() {
	c := r.cfg
	c.DataLogDir = cmp.Or(c.DataLogDir, c.DataDir)
	c.JuteExtraSize = cmp.Or(c.JuteExtraSize, c.JuteMaxBuffer)
	if c.MinSessionTimeout == unset {
		c.MinSessionTimeout = 2 * c.TickTime
	}
	if c.MaxSessionTimeout == unset {
		c.MaxSessionTimeout = 20 * c.TickTime
	}
	if c.PurgeRetainCount < minRetain {
		key := "autopurge.snapRetainCount"
		r.warn(c.lines[key], key, fmt.Sprintf("%d is too small; %d snapshots are kept", c.PurgeRetainCount, minRetain), fmt.Sprintf("write at least %d", minRetain))
		c.PurgeRetainCount = minRetain
	}
	c.PurgeInterval = max(c.PurgeInterval, 0)
	r.completeMetrics()
	r.emptyAddresses()
	c.Whitelist = lists.Add(c.Whitelist, "srvr")
	if c.ReadOnlyModeEnabled {
		c.Whitelist = append(c.Whitelist, "isro")
	}
	c.TLS.Enabled = c.SecureClientPort != 0 || c.TLS.PortUnification
	r.keepReverseLookup()
	r.keepSnapshotsReadable()
	c.collect()
}

// completeMetrics turns -1 into no port. Beside a port for HTTPS, one for HTTP must be asked for.
func (r *reader) completeMetrics() {
	c := r.cfg
	c.Metrics.Port, c.MetricsSecurePort = max(c.Metrics.Port, 0), max(c.MetricsSecurePort, 0)
	c.MetricsTLS.Enabled = c.Metrics.Prometheus() && c.MetricsSecurePort != 0
	if _, written := c.Raw["metricsProvider.httpPort"]; !written && c.MetricsSecurePort != 0 {
		c.Metrics.Port = 0
	}
}

// keepSnapshotsReadable turns off the compression of snapshots for a version in compatibleWith that cannot read them.
func (r *reader) keepSnapshotsReadable() {
	const key = "snapshot.compression.method"
	c := r.cfg
	if v, _ := apache.ParseVersion(c.CompatibleWith); v.Before(6, 0) && c.SnapshotCompression != "" {
		c.SnapshotCompression = ""
		r.warn(c.lines[key], key, "has no effect: Apache ZooKeeper "+c.CompatibleWith+" cannot read compressed snapshots", "remove this line, or compatibleWith")
	}
}

// keepReverseLookup keeps clients working whose certificates have only the name of their host. Apache ZooKeeper refuses them
// by default since 3.9.5.
func (r *reader) keepReverseLookup() {
	const key, by = "ssl.allowReverseDnsLookup", "ssl.clientHostnameVerification"
	c := r.cfg
	if _, written := c.Raw[key]; written || !c.TLS.HostnameVerification || !c.TLS.ClientHostnameVerification {
		return
	}
	c.TLS.AllowReverseDNSLookup = true
	if c.TLS.Enabled {
		r.warn(c.lines[by], by, "also accepts the names that the DNS has for a client's address, which Apache ZooKeeper 3.9.5 does not", "set "+key+" to true or false")
	}
}

// emptyAddresses replaces an empty address by the loopback address, like Java
// (InetAddress.getByName).
func (r *reader) emptyAddresses() {
	c := r.cfg
	for _, a := range []struct {
		key   string
		field *string
		port  int
	}{
		{"clientPortAddress", &c.ClientPortAddress, c.ClientPort}, {"secureClientPortAddress", &c.SecureClientPortAddress, c.SecureClientPort},
		{"metricsProvider.httpHost", &c.Metrics.Host, max(c.Metrics.Port, c.MetricsSecurePort)}, {"admin.serverAddress", &c.Admin.Address, c.Admin.Port},
	} {
		if value, written := c.Raw[a.key]; written && value == "" && a.port != 0 {
			*a.field = loopback
			r.warn(c.lines[a.key], a.key, "is empty, which stands for "+loopback+": other hosts cannot connect", "write 0.0.0.0 for all addresses of this host, or the one that is meant")
		}
	}
}

const loopback = "127.0.0.1"

// validate checks the rules between keys, in the order of QuorumPeerConfig.java.
func (r *reader) validate() {
	r.checkDirs()
	r.checkClient()
	r.checkMembers()
	r.checkGroups()
	r.checkAddressesUnique()
	r.checkLimits()
	r.checkMultiAddress()
	r.checkSecurity()
	r.checkTrust()
	r.checkUnused()
}

// checkSecurity holds the rules between keys of authentication
// (QuorumPeerConfig.parseProperties, AuthenticationHelper.java).
func (r *reader) checkSecurity() {
	c := r.cfg
	needs := func(key string, on bool, needed string, has bool) {
		if on && !has && !r.faulty(key) {
			r.fault(c.lines[key], key, fmt.Sprintf("needs %s=true", needed), "add that line, or remove this one")
		}
	}
	q := c.QuorumAuth
	needs("quorum.auth.learnerRequireSasl", q.LearnerRequireSasl, "quorum.auth.enableSasl", q.EnableSasl)
	needs("quorum.auth.serverRequireSasl", q.ServerRequireSasl, "quorum.auth.enableSasl", q.EnableSasl)
	needs("quorum.auth.serverRequireSasl", q.ServerRequireSasl, "quorum.auth.learnerRequireSasl", q.LearnerRequireSasl)
	if key := "enforce.auth.enabled"; c.EnforceAuthEnabled && len(c.EnforceAuthSchemes) == 0 && !r.faulty(key) {
		r.fault(c.lines[key], key, "is true, and enforce.auth.schemes names no scheme", "add for instance enforce.auth.schemes=digest")
	}
}

func (r *reader) checkDirs() {
	c := r.cfg
	if c.DataDir == "" {
		r.fault(c.lines["dataDir"], "dataDir", "is not set", "add a line such as dataDir=/var/lib/zookeeper")
		return
	}
	for _, key := range []string{"dataDir", "dataLogDir"} {
		if dir := c.Raw[key]; dir != "" && !filepath.IsAbs(dir) {
			r.warn(c.lines[key], key, fmt.Sprintf("%q depends on the directory the server is started in", dir), "write an absolute path")
		}
	}
}

func (r *reader) checkClient() {
	c := r.cfg
	if c.ClientPort == 0 && c.ClientPortAddress != "" && !r.faulty("clientPort") {
		r.fault(c.lines["clientPortAddress"], "clientPortAddress", "is set but clientPort is not", "add clientPort=2181, or remove the line")
	}
	if c.SecureClientPort == 0 && c.SecureClientPortAddress != "" && !r.faulty("secureClientPort") {
		key := "secureClientPortAddress"
		r.fault(c.lines[key], key, "is set but secureClientPort is not", "add secureClientPort=2281, or remove the line")
	}
	if c.SecureClientPort != 0 && c.SecureClientPort == c.ClientPort && c.SecureClientPortAddress == c.ClientPortAddress {
		r.fault(c.lines["secureClientPort"], "secureClientPort", "is clientPort too", "choose two different ports, or set client.portUnification=true and remove this line")
	}
	if c.ClientPort == 0 && c.SecureClientPort == 0 && !c.listsClientPorts() && !r.faulty("clientPort") && !r.faulty("secureClientPort") && !r.unreadServers {
		r.warn(c.lines["clientPort"], "clientPort", "is not set, so no client can connect", "add clientPort=2181")
	}
	if c.MinSessionTimeout > c.MaxSessionTimeout {
		key := "maxSessionTimeout"
		if c.lines[key] == 0 {
			key = "minSessionTimeout"
		}
		r.fault(c.lines[key], key, fmt.Sprintf("minSessionTimeout (%d ms) is larger than maxSessionTimeout (%d ms)",
			c.MinSessionTimeout/time.Millisecond, c.MaxSessionTimeout/time.Millisecond), "change one of the two")
	}
}

// checkMembers holds the rules of QuorumPeerConfig.parseDynamicConfig.
func (r *reader) checkMembers() {
	c, voters := r.cfg, len(r.cfg.Voters())
	observers := len(c.Servers) - voters
	line := r.firstServerLine()
	if r.unreadServers {
		return
	}
	switch {
	case voters == 0 && !c.StandaloneEnabled:
		r.fault(c.lines["standaloneEnabled"], "standaloneEnabled", "is false, and no participant is listed", "add server.N lines, or remove this one")
	case observers > 0 && voters == 0:
		r.memberFault(line, "there are observers but no participant", "make at least one server a participant")
	case observers > 0 && voters == 1 && c.StandaloneEnabled:
		r.memberFault(line, "there are observers but only one participant, which runs standalone", "list more participants, or set standaloneEnabled=false")
	case voters == 1 && c.StandaloneEnabled:
		unused := "the list is not used"
		if c.listsClientPorts() {
			unused = "of the list only the port for clients is used"
		}
		r.memberWarn(line, "only one server is listed, so it runs standalone and "+unused, "list three servers, or remove the line")
	case voters == 2:
		r.memberWarn(line, "two participants survive no failure", "list three")
	case voters > 2 && voters%2 == 0:
		r.memberWarn(line, fmt.Sprintf("%d participants survive no more failures (%d) than %d would", voters, (voters-1)/2, voters-1), "choose an odd number")
	}
}

// firstServerLine returns 0 if there is no server.
func (r *reader) firstServerLine() int {
	first := 0
	for _, line := range r.serverLine {
		if first == 0 || line < first {
			first = line
		}
	}
	return first
}

func (r *reader) memberFault(line int, problem, do string) {
	r.faults = append(r.faults, Fault{r.cfg.memberFile(), line, "server", problem, do})
}

func (r *reader) memberWarn(line int, problem, do string) {
	r.warnAt(r.cfg.memberFile(), line, "server", problem, do)
}

func (r *reader) warnAt(file string, line int, key, problem, do string) {
	if !r.omitWarning() {
		r.warnings = append(r.warnings, Warning{file, line, key, problem, do})
	}
}

// checkGroups holds the rules of QuorumHierarchical.java.
func (r *reader) checkGroups() {
	for _, f := range r.cfg.Membership().groupFaults() {
		r.memberFault(r.serverLine[f.server], f.Error(), f.do)
	}
}

// checkAddressesUnique reports servers that share a host and port.
func (r *reader) checkAddressesUnique() {
	taken := addressBook{}
	for _, s := range r.cfg.Servers {
		for _, at := range s.listeners() {
			other, clash := taken[at]
			if !clash {
				taken[at] = s.ID
				continue
			}
			who := fmt.Sprintf("servers %d and %d both use", other, s.ID)
			if other == s.ID {
				who = fmt.Sprintf("server %d twice uses", s.ID)
			}
			r.memberFault(r.serverLine[s.ID], fmt.Sprintf("%s %s", who, at), "give each its own host or port")
		}
	}
}

// checkLimits: an ensemble needs both limits (QuorumPeerConfig.checkValidity).
func (r *reader) checkLimits() {
	c := r.cfg
	if !c.Distributed() {
		return
	}
	limits := map[string]int{"initLimit": c.InitLimit, "syncLimit": c.SyncLimit}
	advice := map[string]string{"initLimit": "add initLimit=10 (ticks)", "syncLimit": "add syncLimit=5 (ticks)"}
	for _, key := range []string{"initLimit", "syncLimit"} {
		if limits[key] == 0 && !r.faulty(key) {
			r.fault(c.lines[key], key, "is not set, and an ensemble needs it", advice[key])
		}
	}
}

// faulty reports whether there is a fault about the key.
func (r *reader) faulty(key string) bool {
	return slices.ContainsFunc(r.faults, func(f Fault) bool { return f.Key == key })
}

func (r *reader) checkMultiAddress() {
	for _, s := range r.cfg.Servers {
		if len(s.Addresses) > 1 && !r.cfg.MultiAddressEnabled {
			r.memberFault(r.serverLine[s.ID], fmt.Sprintf("server %d has %d addresses, and multiAddress.enabled is false", s.ID, len(s.Addresses)),
				"set multiAddress.enabled=true, or leave one address")
		}
	}
}

// setClientPort sets the client address from the member list. zoo.cfg must not have a different
// one.
func (r *reader) setClientPort(self Server) {
	c := r.cfg
	r.setSecurePort(self)
	if self.ClientPort == 0 {
		if c.ClientPort == 0 && c.SecureClientPort == 0 && self.SecureClientPort == 0 && c.listsClientPorts() {
			key := fmt.Sprintf("server.%d", self.ID)
			r.warnAt(c.memberFile(), c.member[key].Line, key, "has no port for clients, and "+c.File+" has none, so no client can connect", "add ;2181 to the line, as others have it")
		}
		return
	}
	if c.contradicts(self) {
		r.fault(c.lines["clientPort"], "clientPort", fmt.Sprintf("says %s, but server.%d says %s",
			net.JoinHostPort(c.ClientPortAddress, strconv.Itoa(c.ClientPort)), self.ID,
			net.JoinHostPort(self.ClientHost, strconv.Itoa(self.ClientPort))), "remove one of the two")
		return
	}
	c.ClientPort, c.ClientPortAddress = self.ClientPort, self.ClientHost
	r.setDerived(self, "clientPort", "clientPortAddress")
}

// setSecurePort sets the address for clients with TLS from the member list. A dynamic file overrides zoo.cfg, because a
// change of the members leaves secureClientPort there. A change must not keep a server from starting, so without a key store
// the port stays closed.
func (r *reader) setSecurePort(self Server) {
	c, key := r.cfg, fmt.Sprintf("server.%d", self.ID)
	if self.SecureClientPort == 0 {
		return
	}
	sameHost := isWildcard(c.SecureClientPortAddress) || c.SecureClientPortAddress == self.SecureClientHost
	switch listed := net.JoinHostPort(self.SecureClientHost, strconv.Itoa(self.SecureClientPort)); {
	case c.TLS.KeyStore.Location == "":
		r.warnAt(c.memberFile(), c.member[key].Line, key, "has a port for TLS, which stays closed without a certificate", "set ssl.keyStore.location in "+c.File)
		return
	case c.SecureClientPort == 0 || c.SecureClientPort == self.SecureClientPort && sameHost:
	case c.DynamicConfigFile == "":
		r.fault(c.lines["secureClientPort"], "secureClientPort", fmt.Sprintf("differs from %s in %s", listed, key), "remove one of the two")
		return
	default:
		r.warn(c.lines["secureClientPort"], "secureClientPort", fmt.Sprintf("differs from %s in %s, which wins; Apache ZooKeeper does not start", listed, key), "remove this line")
	}
	c.SecureClientPort, c.SecureClientPortAddress, c.TLS.Enabled = self.SecureClientPort, self.SecureClientHost, true
	r.setDerived(self, "secureClientPort", "secureClientPortAddress")
}

// listsClientPorts reports whether any line of the member list has a port for clients.
func (c *Config) listsClientPorts() bool {
	return slices.ContainsFunc(c.Servers, func(s Server) bool { return s.ClientPort != 0 || s.SecureClientPort != 0 })
}

// contradicts reports whether zoo.cfg and this server's line have different client addresses.
func (c *Config) contradicts(self Server) bool {
	sameHost := isWildcard(c.ClientPortAddress) || c.ClientPortAddress == self.ClientHost || c.Raw["clientPortAddress"] == ""
	return c.ClientPort != 0 && (c.ClientPort != self.ClientPort || !sameHost)
}

// setStandalonePort sets the client port of a standalone server from its line in the member list.
// Apache ZooKeeper needs a file myid for that; here the file may be missing or invalid, because
// such a server does not need it otherwise. If zoo.cfg has another port, Apache ZooKeeper does not
// start; this server uses the port of zoo.cfg.
func (r *reader) setStandalonePort() {
	c := r.cfg
	if len(c.Servers) == 0 {
		return
	}
	self, key := c.Servers[0], fmt.Sprintf("server.%d", c.Servers[0].ID)
	if self.ClientPort == 0 && self.SecureClientPort == 0 {
		return
	}
	line := c.member[key].Line
	aside := &reader{cfg: c, file: r.file} // discards the faults, which do not concern a standalone server
	if id, ok := aside.readMyID(); ok && id != self.ID {
		r.warnAt(c.memberFile(), line, key, fmt.Sprintf("%s says %d, so the port for clients of this line is not opened", r.file, id),
			fmt.Sprintf("write %d to that file, or clientPort=%d to %s", self.ID, self.ClientPort, c.File))
		return
	}
	if self.ClientPort != 0 && c.contradicts(self) {
		r.warnAt(c.memberFile(), line, key, fmt.Sprintf("its port for clients is not that of clientPort=%d, which wins; Apache ZooKeeper does not start", c.ClientPort), "remove one of the two")
		return
	}
	r.file = c.File
	r.setClientPort(self)
}

func (r *reader) setPeerType(self Server) {
	c := r.cfg
	if _, written := c.Raw["peerType"]; written && c.PeerType != self.Role {
		r.warn(c.lines["peerType"], "peerType", fmt.Sprintf("%s is the role here, but server.%d says %s, which wins", c.PeerType, self.ID, self.Role),
			"make the two agree")
	}
	c.PeerType = self.Role
	r.setDerived(self, "peerType")
}

// setDerived records that the values of keys come from the member list.
func (r *reader) setDerived(self Server, keys ...string) {
	for _, key := range keys {
		r.cfg.derived[key] = r.cfg.member[fmt.Sprintf("server.%d", self.ID)]
	}
}

// checkOwnPorts: the client port must be free of this server's other ports.
func (r *reader) checkOwnPorts(self Server) {
	c := r.cfg
	for _, a := range self.Addresses {
		if c.ClientPort == a.QuorumPort || c.ClientPort == a.ElectionPort {
			r.fault(c.lines["clientPort"], "clientPort", fmt.Sprintf("%d is a port of server.%d=%s too", c.ClientPort, self.ID, self),
				"choose three different ports")
		}
	}
}

// isWildcard reports whether a bind address means all addresses of the host.
func isWildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}
