package kerberos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/need"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

var check = testutil.Must

// module returns a login module as Apache's guide writes it.
func module(principal, keytab string) string {
	return fmt.Sprintf("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=%q storeKey=true useTicketCache=false principal=%q;", keytab, principal)
}

// A site is a KDC and servers that require Kerberos from clients and from each other.
type site struct {
	*ensemble.Ensemble
	t   *testing.T
	kdc *kdc.KDC
}

// newSite starts a KDC and prepares servers, of which those in apache are Apache's. It does not start them.
// The test runs in parallel with the others.
func newSite(t *testing.T, servers int, apache ...int) *site {
	t.Helper()
	t.Parallel()
	k := kdc.Start(t, kdc.Options{})
	o := ensemble.Options{Servers: servers, Direct: servers > 1, Idle: true, Config: map[string]string{
		"authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider", "sessionRequireClientSASLAuth": "true",
		"maxSessionTimeout": "60000", "syncLimit": "25", "fastFailover": "false",
	}}
	if servers > 1 {
		for _, key := range []string{"enableSasl", "learnerRequireSasl", "serverRequireSasl"} {
			o.Config["quorum.auth."+key] = "true"
		}
		o.Config["quorum.auth.kerberos.servicePrincipal"] = "zookeeper/_HOST"
	}
	o.Launch = func(sid int) ensemble.Launcher {
		if !slices.Contains(apache, sid) {
			return nil
		}
		java := ensemble.Java(t)
		return func(config string) *exec.Cmd {
			cmd := java(config)
			cmd.Args = slices.Insert(cmd.Args, 1, "-Djava.security.krb5.conf="+k.Config,
				"-Djava.security.auth.login.config="+filepath.Join(filepath.Dir(config), "jaas.conf"))
			return cmd
		}
	}
	s := &site{ensemble.Start(t, o), t, k}
	for sid := 1; sid <= servers; sid++ {
		check(t, os.Rename(k.Keytab(s.principal(sid)), s.keytab(sid)))
		testutil.WriteFile(t, filepath.Join(s.Dir(sid), "zkdata", "initialize"), "", 0o600) // a majority may found the ensemble
		own := s.module(sid)
		s.configure(sid, "java.security.krb5.conf="+k.Config, "java.security.auth.login.config="+s.sections(sid, own, own))
	}
	return s
}

func (s *site) principal(sid int) string {
	host, _, _ := net.SplitHostPort(s.Addr(sid))
	return "zookeeper/" + host + "@" + s.kdc.Realm
}

func (s *site) keytab(sid int) string { return filepath.Join(s.Dir(sid), "keytab") }
func (s *site) module(sid int) string { return module(s.principal(sid), s.keytab(sid)) }

// sections writes the login configuration of a server, with the modules that accept logins and those that log in.
func (s *site) sections(sid int, accept, login string) string {
	return testutil.WriteFile(s.t, filepath.Join(s.Dir(sid), "jaas.conf"), fmt.Sprintf("Server { %s };\nQuorumServer { %[1]s };\nQuorumLearner { %s };\n", accept, login), 0o600)
}

// configure adds lines to zoo.cfg.
func (s *site) configure(sid int, lines ...string) {
	testutil.AppendFile(s.t, filepath.Join(s.Dir(sid), "zoo.cfg"), strings.Join(lines, "\n")+"\n")
}

func (s *site) waitLog(sid int, text string) {
	s.t.Helper()
	ensemble.Eventually(s.t, fmt.Sprintf("server %d to log %q", sid, text), func() bool { return strings.Contains(s.Log(sid), text) })
}

// user creates a principal, and returns its login.
func (s *site) user(name string) *client.SASL {
	return &client.SASL{Kerberos: &client.Kerberos{Keytab: s.kdc.Keytab(name), Config: s.kdc.Config}}
}

func (s *site) try(login *client.SASL, servers ...string) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), ensemble.Patience)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Servers: servers, SASL: login, Timeout: ensemble.Patience})
	if err == nil {
		s.t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

func (s *site) open(login *client.SASL, servers ...string) *client.Client {
	s.t.Helper()
	c, err := s.try(login, servers...)
	check(s.t, err)
	return c
}

// wantID waits until the client can create a znode for itself, and checks the id in the ACL.
func (s *site) wantID(c *client.Client, want string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), ensemble.Patience)
	defer cancel()
	for {
		var acl []client.ACL
		path, err := c.Create(ctx, "/own-", nil, client.Sequential, client.WithACL(client.ACL{Perms: client.PermAll, ID: client.ID{Scheme: "auth"}}))
		if err == nil {
			acl, _, err = c.ACL(ctx, path)
		}
		if errors.Is(err, client.ErrConnectionLost) {
			continue
		}
		check(s.t, err)
		if len(acl) != 1 || acl[0].ID != (client.ID{Scheme: "sasl", ID: want}) {
			s.t.Errorf("the ACL is %v, want sasl:%s", acl, want)
		}
		return
	}
}

// java runs a program in testdata with Apache's classes, and returns its output.
func java(t *testing.T, k *kdc.KDC, input string, args ...string) string {
	t.Helper()
	need.Program(t, "javac", "default-jdk-headless")
	cmd := exec.CommandContext(t.Context(), "java", append([]string{
		"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", ensemble.ClassPath(t), "-Djava.security.krb5.conf=" + k.Config,
	}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	return strings.TrimSpace(string(testutil.Output(t, cmd)))
}
