package interop

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

const saslPackages = "python3-kazoo python3-pure-sasl"

// compareSASL is like compare, and also runs the program with servers of both kinds.
func (p program) compareSASL(t *testing.T) {
	c := comparison{play: p.play}
	p.everywhere(t, c.with)
	t.Run("mixed", func(t *testing.T) { // each kind of server leads in turn, and trusts what the others report about clients
		sample.Omit(t)
		c.mixed(t, p.setup, ours, apache, ours)
	})
}

func TestKazooSASL(t *testing.T) {
	need.Python(t, "kazoo, puresasl", saslPackages)
	p := kazoo(t, "sasl")
	p.setup, _ = saslSetup(t)
	p.compareSASL(t)
}

func TestJavaClientSASL(t *testing.T) {
	p := javaClient(t, "SaslClient")
	s, login := saslSetup(t)
	p.setup, p.args = s, slices.Insert(p.args, 1, login)
	p.compareSASL(t)
}

// zkCli.sh logs in with the JAAS file in its JVMFLAGS.
func TestZkCliSASL(t *testing.T) {
	const commands = "whoami\ncreate /bob mine sasl:bob:cdrwa\ncreate /auth x auth::r\ngetAcl /bob\ngetAcl /auth\nget /bob\n" +
		"create /bad x sasl:a@b@c:r\naddauth digest u:p\nwhoami\ncreate /two x auth::cdrwa\ngetAcl /two\nquit\n"
	s, login := saslSetup(t)
	s.likeApache(t, 3, func(t *testing.T, e *ensemble.Ensemble) string {
		return zkCli(t, e, commands, login) + "-- without a login\n" + zkCli(t, e, "whoami\nget /bob\ngetAcl /two\nquit\n")
	})
}
