package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
	"github.com/zkctl/zkctl/pkg/server/internal/names"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// loadQuorumSecurity reads the users, passwords and certificates for the ports between
// servers.
func (s *Server) loadQuorumSecurity() error {
	if !s.cfg.Distributed() {
		return nil
	}
	return s.loadPeerSecurity()
}

// loadPeerSecurity does the same for any server.
func (s *Server) loadPeerSecurity() (err error) {
	if s.quorumSASL, err = s.newQuorumSASL(); err != nil {
		return fmt.Errorf("SASL between servers: %w", err)
	}
	c := s.cfg.QuorumTLS
	if !c.Enabled && !c.PortUnification {
		return nil
	}
	if s.quorumKeys, err = tlsconf.New(tlsconf.Options{Prefix: "ssl.quorum.", TLS: c, Logger: s.log, LookupAddr: names.Of}); err != nil {
		return fmt.Errorf("TLS between servers: %w", err)
	}
	return nil
}

// quorumTLS returns the TLS settings for the ports between servers; nil without TLS.
func (s *Server) quorumTLS() *quorum.TLS {
	if s.quorumKeys == nil {
		return nil
	}
	c := s.cfg.QuorumTLS
	return &quorum.TLS{
		Accept: s.quorumKeys.Accept, Connect: s.quorumKeys.ConnectPeer,
		Dial: c.Enabled, Plain: c.PortUnification, DetectTimeout: c.HandshakeDetectionTimeout,
	}
}

// newQuorumSASL reads the login contexts for servers. Both are required, as in Apache
// (SaslQuorumAuthServer.java, SaslQuorumAuthLearner.java).
func (s *Server) newQuorumSASL() (*quorum.SASL, error) {
	q := s.cfg.QuorumAuth
	if !q.EnableSasl {
		return nil, nil //nolint:nilnil // nil disables SASL
	}
	location := cmp.Or(q.JAASFile, s.cfg.SASL.JAASFile)
	if location == "" {
		return nil, errors.New("quorum.auth.enableSasl=true, and java.security.auth.login.config names no file with users and passwords")
	}
	file, err := jaas.Load(location)
	if err != nil {
		return nil, err
	}
	learner, err := quorumSection(file, q.LearnerContext, "quorum.auth.learner.saslLoginContext")
	if err != nil {
		return nil, err
	}
	server, err := quorumSection(file, q.ServerContext, "quorum.auth.server.saslLoginContext")
	if err != nil {
		return nil, err
	}
	out := &quorum.SASL{Login: q.LearnerRequireSasl, Require: q.ServerRequireSasl}
	if out.Users, out.Previous, err = usersIn(server); err != nil {
		return nil, err
	}
	if out.Kerberos, err = s.quorumKerberos(learner, server); err != nil {
		return nil, err
	}
	if out.Login && !learner.Kerberos() {
		if out.User, out.Password, err = learner.Login(); err != nil {
			return nil, err
		}
	}
	for _, section := range []jaas.Section{learner, server} {
		s.warnAboutModules(section)
	}
	for _, w := range file.Warnings() {
		s.log.Warn("a server may be unable to log in", "reason", w)
	}
	s.warnAboutQuorumSASL(file.Name, out)
	return out, nil
}

// quorumSection returns the login context that key configures.
func quorumSection(file *jaas.File, name, key string) (jaas.Section, error) {
	section, ok := file.Section(name)
	if !ok {
		return section, fmt.Errorf("%s has no section %s, only %q: add it, or name another with %s", file.Name, name, file.Names(), key)
	}
	return section, nil
}

func (s *Server) warnAboutQuorumSASL(file string, q *quorum.SASL) {
	if !q.Require {
		s.log.Warn("servers are accepted without authentication: set quorum.auth.serverRequireSasl=true once all of them authenticate")
	}
	if q.Kerberos.Initiator != nil && q.Kerberos.Acceptor == nil {
		s.log.Warn("this server would refuse itself: it logs in with Kerberos, but does not accept it", "file", file, "section", s.cfg.QuorumAuth.ServerContext)
	}
	if len(q.Users) == 0 && q.Kerberos.Acceptor == nil {
		s.log.Warn("no server can authenticate: the section lists no user_NAME=password", "file", file, "section", s.cfg.QuorumAuth.ServerContext)
	}
	previous, hasPrevious := q.Previous[q.User]
	if password, ok := q.Users[q.User]; q.Login && q.Kerberos.Initiator == nil && (!ok || password != q.Password && (!hasPrevious || previous != q.Password)) {
		s.log.Warn("this server would refuse itself: its own user and password are not among those that it accepts",
			"file", file, "user", q.User, "sections", []string{s.cfg.QuorumAuth.LearnerContext, s.cfg.QuorumAuth.ServerContext})
	}
	if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o004 != 0 && (len(q.Users) > 0 || q.Password != "") {
		s.log.Warn("every account on this host can read the passwords of servers: chmod o-r", "file", file)
	}
}
