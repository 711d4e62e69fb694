package server

import (
	"errors"
	"fmt"
	"os"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
)

// kerberosLogin reads the options of a section with Kerberos, and krb5.conf.
func (s *Server) kerberosLogin(section jaas.Section) (jaas.KerberosLogin, *kerberos.Config, error) {
	login, err := section.KerberosLogin()
	if err != nil {
		return login, nil, err
	}
	config, err := kerberos.LoadConfig(s.cfg.SASL.KerberosFile)
	if err != nil {
		return login, nil, fmt.Errorf("%w (java.security.krb5.conf)", err)
	}
	if s.cfg.SASL.RequireKerberosConfig && config.DefaultRealm() == "" {
		return login, nil, errors.New("requireKerberosConfig=true, but krb5.conf has no default_realm: add it, or name another file with java.security.krb5.conf")
	}
	if info, err := os.Stat(login.Keytab); err == nil && info.Mode().Perm()&0o004 != 0 {
		s.log.Warn("every account on this host can read a keytab: chmod o-r", "file", login.Keytab)
	}
	return login, config, nil
}

// acceptor returns the acceptor of a section with Kerberos, and the default realm.
func (s *Server) acceptor(section jaas.Section) (*kerberos.Acceptor, string, error) {
	login, config, err := s.kerberosLogin(section)
	if err != nil {
		return nil, "", err
	}
	var a *kerberos.Acceptor
	if login.Keytab == "" {
		err = errors.New("a ticket cache cannot accept logins with Kerberos: set useKeyTab=true, keyTab and principal")
	} else {
		a, err = kerberos.NewAcceptor(config, login.Principal, login.Keytab, &s.replays)
	}
	if err != nil {
		return nil, "", s.inSection(section, err)
	}
	s.log.Info("accepting logins with Kerberos", "section", section.Name, "principal", a.Principal(), "keytab", login.Keytab)
	return a, config.DefaultRealm(), nil
}

func (s *Server) inSection(section jaas.Section, err error) error {
	return fmt.Errorf("%s: section %s: %w", s.cfg.SASL.JAASFile, section.Name, err)
}

// clientKerberos lets clients log in with Kerberos, if the section has it.
func (s *Server) clientKerberos(section jaas.Section, cfg *auth.Config) (err error) {
	if !section.Kerberos() {
		return nil
	}
	var realm string
	if cfg.Kerberos, realm, err = s.acceptor(section); err != nil {
		return err
	}
	if cfg.KerberosRules, err = kerberos.ParseRules(s.cfg.SASL.AuthToLocal, realm); err != nil {
		return fmt.Errorf("security.auth_to_local: %w", err)
	}
	cfg.KerberosRules.RemoveHost, cfg.KerberosRules.RemoveRealm = cfg.RemoveHost, cfg.RemoveRealm
	return nil
}

// quorumKerberos returns Kerberos between servers, with the sides that the sections have.
func (s *Server) quorumKerberos(learner, server jaas.Section) (peers *kerberos.Peers, err error) {
	peers = &kerberos.Peers{Service: s.cfg.QuorumAuth.ServicePrincipal, Canonical: s.cfg.SASL.CanonicalizeHostNames}
	if server.Kerberos() {
		if peers.Acceptor, _, err = s.acceptor(server); err != nil {
			return nil, err
		}
	}
	if !learner.Kerberos() || !s.cfg.QuorumAuth.LearnerRequireSasl {
		return peers, nil
	}
	login, config, err := s.kerberosLogin(learner)
	if err != nil {
		return nil, err
	}
	if peers.Initiator, err = kerberos.NewInitiator(config, kerberos.Credentials(login)); err != nil {
		return nil, s.inSection(learner, err)
	}
	return peers, nil
}
