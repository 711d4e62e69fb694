package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
)

// newPolicy returns the policy for the configuration, and warns about settings that
// probably do not have the intended effect.
func (s *Server) newPolicy() (*auth.Policy, error) {
	users, previous, err := s.saslUsers()
	if err != nil {
		return nil, err
	}
	c := s.cfg
	cfg := auth.Config{
		SkipACL: c.SkipACL, SuperDigest: c.SuperDigest, DigestAlg: c.DigestAlg, NoDigest: !c.DigestAuthEnabled,
		TLS: c.TLS.Enabled, TLSProvider: c.TLS.AuthProvider, X509SuperUser: c.X509SuperUser,
		Previous: previous, AcceptDigestLogin: c.SASL.AcceptDigestLogin,
		Users: users, SuperPassword: c.SASL.SuperPassword, SASLSuperUsers: c.SuperUsers, AnySASLUser: c.SASL.AnyUser,
		RemoveHost: c.SASL.RemoveHost, RemoveRealm: c.SASL.RemoveRealm, AllowFailedSASL: c.SASL.AllowFailedClients,
		Enforced: c.EnforceAuthEnabled, EnforcedSchemes: c.EnforceAuthSchemes, RequireSASL: c.SASL.RequireClientAuth,
	}
	for _, p := range c.AuthProviders {
		cfg.Providers = append(cfg.Providers, auth.Provider{Key: p.Key, Class: p.Value})
	}
	if c.EnsembleAuthName != "" {
		for name := range strings.SplitSeq(c.EnsembleAuthName, ",") {
			cfg.EnsembleNames = append(cfg.EnsembleNames, strings.TrimSpace(name))
		}
	}
	policy, err := auth.New(cfg)
	if err != nil {
		return nil, err
	}
	for _, p := range policy.Missing() {
		s.log.Warn("a Java class cannot be loaded here: its scheme is unknown, and ACLs with it match no client; supported are SASL, X509, Digest, IP and EnsembleAuthenticationProvider of org.apache.zookeeper.server.auth",
			"key", p.Key, "class", p.Class)
	}
	s.warnAboutSASL(policy, users)
	return policy, nil
}

func (s *Server) warnAboutSASL(policy *auth.Policy, users map[string]string) {
	switch offered := policy.Offers("sasl"); {
	case users != nil && !offered:
		s.log.Warn("SASL users can log in, but ACLs of scheme sasl are refused and match no client: add authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
			"file", s.cfg.SASL.JAASFile)
	case users == nil && offered:
		s.log.Warn("ACLs may name SASL users, but nobody can log in as one: name a file with a section for the server (java.security.auth.login.config)",
			"section", s.cfg.SASL.ServerContext)
	}
}

// warnAboutModules warns about login modules with which Apache's server would not start.
func (s *Server) warnAboutModules(section jaas.Section) {
	for _, w := range section.Warnings() {
		s.log.Warn("a login module is not one of ZooKeeper: this server uses its users and passwords nevertheless, but Apache's does not start with it", "section", section.Name, "reason", w)
	}
}

// saslUsers reads the users and passwords of the server's login context. It returns nil if
// there is none: like Apache, the server then runs without SASL (ServerCnxnFactory.java,
// configureSaslLogin).
func (s *Server) saslUsers() (users, previous map[string]string, err error) {
	location, context := s.cfg.SASL.JAASFile, s.cfg.SASL.ServerContext
	if location == "" {
		return nil, nil, nil
	}
	file, err := jaas.Load(location)
	if err != nil {
		return nil, nil, err
	}
	section, ok := file.Section(context)
	if !ok && s.cfg.QuorumAuth.EnableSasl {
		return nil, nil, nil // the file is for servers
	}
	if !ok {
		s.log.Warn("the login configuration has no section for clients of this server, so SASL is not offered (sasl.serverconfig)",
			"file", file.Name, "wanted", context, "sections", file.Names())
		return nil, nil, nil
	}
	if section.Kerberos() {
		return nil, nil, fmt.Errorf("%s: section %s logs in with Kerberos, which is not offered here: list users with org.apache.zookeeper.server.auth.DigestLoginModule, or let sasl.serverconfig name another section",
			file.Name, context)
	}
	if info, err := os.Stat(file.Name); err == nil && info.Mode().Perm()&0o004 != 0 {
		s.log.Warn("every account on this host can read the passwords of SASL users: chmod o-r", "file", file.Name)
	}
	s.warnAboutModules(section)
	for _, w := range file.Warnings() {
		s.log.Warn("a user may be unable to log in", "reason", w)
	}
	if users, err = section.Users(); err != nil {
		return nil, nil, err
	}
	previous, err = section.Previous()
	return users, previous, err
}
