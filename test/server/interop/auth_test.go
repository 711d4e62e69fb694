package interop

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/auth/digestmd5"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// loginFile is a JAAS file with the users for servers and the login of a
// client.
const loginFile = `
Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required
  user_bob="bob's secret" // the client below
  user_root="roots" user_super="supers";
};
Client {
  org.apache.zookeeper.server.auth.DigestLoginModule required username="bob" password="bob's secret";
};
`

// loginKey is the key of zoo.cfg, and the system property, that names a JAAS file.
const loginKey = "java.security.auth.login.config"

// saslSetup returns the setup of servers with SASL, and the flag with which a Java client logs in.
func saslSetup(t *testing.T) (s setup, login string) {
	t.Helper()
	file := testutil.TempFile(t, "jaas.conf", loginFile)
	s.config = settings{loginKey: file, "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider", "superUser": "root"}
	return s, "-D" + loginKey + "=" + file
}

// A dialogue is one connection and a transcript of its messages.
type dialogue struct {
	*raw
	transcript
}

// ask sends a request, records the header of the answer, and returns its body.
// The zxid is recorded only if it is not that of a transaction.
func (d *dialogue) ask(what string, op proto.Op, body []byte) []byte {
	d.t.Helper()
	frame, err := d.exchange(op, body)
	if err != nil {
		d.say("%s: closed", what)
		return nil
	}
	dec := jute.NewDecoder(frame)
	var h proto.ReplyHeader
	h.Decode(dec)
	zxid := "some"
	if h.Zxid <= 0 {
		zxid = fmt.Sprint(h.Zxid)
	}
	rest := dec.Rest()
	d.say("%s: xid %d, zxid %s, err %d, %d bytes", what, h.Xid, zxid, int32(h.Err), len(rest))
	if h.Err != proto.OK {
		if _, err := d.exchange(proto.OpPing, nil); err != nil {
			d.say("  and closed")
		}
	}
	return rest
}

// tell is like ask, but also records the body of the answer.
func (d *dialogue) tell(what string, op proto.Op, body []byte) {
	d.t.Helper()
	d.say("  % x", d.ask(what, op, body))
}

func (d *dialogue) auth(scheme string, data []byte) {
	d.t.Helper()
	d.ask("auth "+scheme, proto.OpAuth, proto.AuthPacket{Scheme: scheme, Auth: data}.Append(nil))
}

// login logs in with SASL. change can corrupt the response.
func (d *dialogue) login(user, password string, change func(string) string) {
	d.t.Helper()
	challenge := jute.NewDecoder(d.ask("challenge", proto.OpSasl, jute.AppendBuffer(nil, []byte{}))).Buffer()
	c := digestmd5.NewClient("zookeeper", "zk-sasl-md5", user, password)
	response, err := c.Step(challenge)
	if err != nil {
		d.say("no challenge")
		return
	}
	if change != nil {
		response = []byte(change(string(response)))
	}
	rspauth := jute.NewDecoder(d.ask("response of "+user, proto.OpSasl, jute.AppendBuffer(nil, response))).Buffer()
	if _, err := c.Step(rspauth); err == nil {
		d.say("  and the server knows the password")
	}
}

func aclBody(path string, acl ...proto.ACL) []byte {
	return proto.CreateRequest{Path: path, Data: []byte("x"), ACL: acl}.Append(nil, proto.OpCreate)
}

func entry(scheme, id string) proto.ACL {
	return proto.ACL{Perms: 31, ID: proto.ID{Scheme: scheme, ID: id}}
}

// A scene is a set of keys for the server, and dialogues with this server.
type scene struct {
	name      string
	config    map[string]string
	noSASL    bool
	dialogues []func(*dialogue)
}

func scenes() []scene {
	data := func(what string) func(d *dialogue) {
		return func(d *dialogue) { d.ask(what, proto.OpGetData, pathWatch("/", false)) }
	}
	wrong := func(d *dialogue) { d.login("bob", "wrong", nil); data("get")(d) }
	return []scene{
		{name: "default", noSASL: true, dialogues: []func(*dialogue){
			func(d *dialogue) { d.ask("sasl", proto.OpSasl, jute.AppendBuffer(nil, []byte("x"))) },
			func(d *dialogue) { d.ask("sasl without a token", proto.OpSasl, jute.AppendBuffer(nil, nil)) },
			func(d *dialogue) { d.auth("kerberos", []byte("x")) },
			func(d *dialogue) { d.auth("x509", nil) },
			func(d *dialogue) { d.auth("sasl", []byte("bob")) },
			func(d *dialogue) { d.auth("world", []byte("anyone")) },
			func(d *dialogue) { d.auth("digest", nil) },
			func(d *dialogue) { d.ask("half a packet", proto.OpAuth, []byte{0, 0, 0, 0, 0, 0}) },
			manyDigests,
			refusedACLs,
			shownACLs,
		}},
		{name: "SASL", dialogues: []func(*dialogue){
			saslOwner, wrong,
			func(d *dialogue) { d.login("eve", "", nil) },
			func(d *dialogue) {
				d.login("bob", "bob's secret", nil)
				d.ask("again", proto.OpSasl, jute.AppendBuffer(nil, []byte{}))
			},
			func(d *dialogue) {
				d.login("bob", "bob's secret", func(r string) string { return strings.Replace(r, "zookeeper/", "ldap/", 1) })
			},
			func(d *dialogue) {
				d.login("bob", "bob's secret", func(r string) string { return strings.Replace(r, ",qop=auth", "", 1) })
			},
			func(d *dialogue) { d.login("bob", "bob's secret", func(r string) string { return r + ",qop=auth" }) },
			func(d *dialogue) { d.login("bob", "bob's secret", func(string) string { return "" }) },
			func(d *dialogue) {
				d.login("root", "roots", nil)
				d.ask("the super user reads", proto.OpGetData, pathWatch("/bob", false))
			},
			func(d *dialogue) {
				d.login("super", "supers", nil)
				d.ask("the SASL user super reads", proto.OpGetData, pathWatch("/bob", false))
			},
			func(d *dialogue) { d.ask("a stranger reads", proto.OpGetData, pathWatch("/bob", false)) },
		}},
		{name: "SASL required", config: map[string]string{"sessionRequireClientSASLAuth": "true", "allowSaslFailedClients": "true"}, dialogues: []func(*dialogue){
			wrong, data("get"),
			func(d *dialogue) { d.ask("ping", proto.OpPing, nil) },
			func(d *dialogue) { d.ask("close", proto.OpCloseSession, nil) },
			func(d *dialogue) { d.ask("no such operation", proto.Op(77), nil) },
			func(d *dialogue) { d.auth("digest", []byte("u:p")); data("get")(d) },
			func(d *dialogue) { d.login("bob", "bob's secret", nil); data("get")(d) },
		}},
		{name: "failures allowed", config: map[string]string{"allowSaslFailedClients": "true"}, dialogues: []func(*dialogue){wrong}},
		{name: "digest enforced", noSASL: true, config: map[string]string{"enforce.auth.enabled": "true", "enforce.auth.schemes": "digest , digest"},
			dialogues: []func(*dialogue){data("get"), func(d *dialogue) { d.auth("digest", []byte("u:p")); data("get")(d) }}},
	}
}

// manyDigests records the order in which a server stores identities.
func manyDigests(d *dialogue) {
	for _, user := range []string{"a:p", "b:p", "c:p", "d:p", "a:p", ":", "", "x"} {
		d.auth("digest", []byte(user))
	}
	d.auth("ip", nil)
	d.tell("whoAmI", proto.OpWhoAmI, nil)
	d.ask("create", proto.OpCreate, aclBody("/many", entry("auth", ""), entry("auth", "x"), entry("auth", ""), entry("world", "anyone")))
	d.say("  %v", proto.DecodeACLs(jute.NewDecoder(d.ask("getACL", proto.OpGetACL, pathText("/many")))))
}

// refusedACLs records which ids a server accepts.
func refusedACLs(d *dialogue) {
	for i, id := range []proto.ACL{
		entry("auth", ""), entry("sasl", "bob"), entry("x509", "CN=a"), entry("super", ""), entry("world", "x"), entry("digest", "a"), entry("digest", "a:b:"),
		entry("digest", ":b"), entry("ip", "1.2.3.4/33"), entry("ip", "1.2.3.4/"), entry("ip", "01.2.3.4/08"), entry("ip", "1.2.3"), entry("ip", "+1.2.3.4"),
	} {
		d.say("%v: %d", id, int32(d.raw.ask(proto.OpCreate, aclBody(fmt.Sprintf("/acl-%d", i), id)).Err))
	}
}

// shownACLs records the answers to getACL for different users, and for the
// reserved znodes.
func shownACLs(d *dialogue) {
	const hash = "u:Jq7wMyA/w2Vd5WIDAKdu4OIIFEQ=" // of u:p
	readers := proto.ACL{Perms: proto.PermRead, ID: proto.ID{Scheme: "world", ID: "anyone"}}
	creators := proto.ACL{Perms: proto.PermCreate, ID: proto.ID{Scheme: "world", ID: "anyone"}}
	d.ask("create", proto.OpCreate, aclBody("/shown", entry("digest", hash), entry("digest", ":x"), readers))
	d.ask("create", proto.OpCreate, aclBody("/hidden", entry("digest", hash), creators))
	show := func() {
		for _, path := range []string{"/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config", "/shown", "/hidden", "/none", "bad"} {
			d.say("  %v", proto.DecodeACLs(jute.NewDecoder(d.ask("getACL "+path, proto.OpGetACL, pathText(path)))))
		}
	}
	show()
	d.ask("write what is reserved", proto.OpSetData, setBody("/zookeeper/config", nil))
	d.auth("digest", []byte("u:p"))
	show()
}

// saslOwner creates a znode that belongs to bob.
func saslOwner(d *dialogue) {
	d.login("bob", "bob's secret", func(r string) string { return "  ," + strings.ReplaceAll(r, ",", " ,\t") })
	d.tell("whoAmI", proto.OpWhoAmI, nil)
	d.ask("create", proto.OpCreate, aclBody("/bob", entry("auth", "")))
	d.ask("half a request", proto.OpGetData, nil)
}

// play runs a scene with one server and returns the transcript.
func (s scene) play(t *testing.T, e *ensemble.Ensemble) string {
	t.Helper()
	var b strings.Builder
	for i, play := range s.dialogues {
		d := &dialogue{raw: openRaw(t, e.Addr(1), rawTimeout)}
		play(d)
		_ = d.conn.Close()
		fmt.Fprintf(&b, "-- %s %d\n%s", s.name, i, d.String())
	}
	return b.String()
}

// TestAuthentication runs the same dialogues with zkctl and with Apache's
// server, and compares them.
func TestAuthentication(t *testing.T) {
	for _, s := range scenes() {
		t.Run(s.name, func(t *testing.T) {
			servers, _ := saslSetup(t)
			maps.Copy(servers.config, s.config)
			if s.noSASL {
				delete(servers.config, loginKey)
				delete(servers.config, "authProvider.1")
			}
			servers.likeApache(t, 1, s.play)
		})
	}
}
