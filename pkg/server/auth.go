package server

import (
	"os"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
)

// newPolicy returns the policy for the configuration, and warns about settings that
// probably do not have the intended effect.
func (s *Server) newPolicy() (*auth.Policy, error) {
	c := s.cfg
	cfg := auth.Config{
		SkipACL: c.SkipACL, SuperDigest: c.SuperDigest, DigestAlg: c.DigestAlg, NoDigest: !c.DigestAuthEnabled,
		TLS: c.TLS.Enabled, TLSProvider: c.TLS.AuthProvider, X509SuperUser: c.X509SuperUser,
		AcceptDigestLogin: c.SASL.AcceptDigestLogin,
		SuperPassword:     c.SASL.SuperPassword, SASLSuperUsers: c.SuperUsers, AnySASLUser: c.SASL.AnyUser,
		RemoveHost: c.SASL.RemoveHost, RemoveRealm: c.SASL.RemoveRealm, AllowFailedSASL: c.SASL.AllowFailedClients,
		Enforced: c.EnforceAuthEnabled, EnforcedSchemes: c.EnforceAuthSchemes, RequireSASL: c.SASL.RequireClientAuth,
	}
	if err := s.loadSASL(&cfg); err != nil {
		return nil, err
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
	s.warnAboutSASL(policy, cfg.Users)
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

// loadSASL adds the users and the keytab of the server's login context to cfg. There may be
// no such context: like Apache, the server then runs without SASL (ServerCnxnFactory.java,
// configureSaslLogin).
func (s *Server) loadSASL(cfg *auth.Config) error {
	location, context := s.cfg.SASL.JAASFile, s.cfg.SASL.ServerContext
	if location == "" {
		return nil
	}
	file, err := jaas.Load(location)
	if err != nil {
		return err
	}
	section, ok := file.Section(context)
	if !ok && s.cfg.QuorumAuth.EnableSasl && s.cfg.QuorumAuth.JAASFile == "" {
		return nil // the file is for servers
	}
	if !ok {
		s.log.Warn("the login configuration has no section for clients of this server, so SASL is not offered (sasl.serverconfig)",
			"file", file.Name, "wanted", context, "sections", file.Names())
		return nil
	}
	if cfg.Users, cfg.Previous, err = usersIn(section); err != nil {
		return err
	}
	if info, err := os.Stat(file.Name); err == nil && info.Mode().Perm()&0o004 != 0 && len(cfg.Users) > 0 {
		s.log.Warn("every account on this host can read the passwords of SASL users: chmod o-r", "file", file.Name)
	}
	s.warnAboutModules(section)
	for _, w := range file.Warnings() {
		s.log.Warn("a user may be unable to log in", "reason", w)
	}
	return s.clientKerberos(section, cfg)
}
