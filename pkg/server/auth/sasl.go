package auth

import (
	"strings"

	"github.com/zkctl/zkctl/pkg/server/auth/digestmd5"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// The names of a ZooKeeper server in DIGEST-MD5 (ZooKeeperSaslServer.java).
const (
	saslService = "zookeeper"
	saslHost    = "zk-sasl-md5"
)

// An Exchange is the SASL conversation of a connection, which has only one. It is not safe
// for concurrent use.
type Exchange struct {
	p      *Policy
	server *digestmd5.Server
}

// SASL begins a conversation. It returns nil if SASL is disabled.
func (p *Policy) SASL() *Exchange {
	if p.cfg.Users == nil {
		return nil
	}
	return &Exchange{p: p, server: digestmd5.NewServer(saslService, saslHost, p.password).WithPrevious(p.previousPassword)}
}

// password returns the password of a user (SaslServerCallbackHandler.java).
func (p *Policy) password(user string) (string, bool) {
	password, ok := p.cfg.Users[user]
	if ok && user == "super" && p.cfg.SuperPassword != "" {
		return p.cfg.SuperPassword, true
	}
	return password, ok
}

// Step handles the client's token and returns the answer. After the last token it also
// returns the identities of the client. Its errors wrap [digestmd5.ErrFailed].
func (e *Exchange) Step(token []byte) (answer []byte, ids []proto.ID, err error) {
	answer, err = e.server.Step(token)
	if err != nil || !e.server.Done() {
		return answer, nil, err
	}
	return answer, e.p.saslIDs(e.server.Username()), nil
}

// KeepsFailedSASL reports whether a client stays connected after its SASL authentication
// failed.
func (p *Policy) KeepsFailedSASL() bool { return p.cfg.AllowFailedSASL && !p.requiresSASL() }

// FailedSASL returns the code for a client whose SASL authentication failed.
func (p *Policy) FailedSASL() proto.Code {
	if p.requiresSASL() {
		return proto.ErrRequireSASL
	}
	return proto.ErrAuthFailed
}

// principal returns the identity of a user: the name without the parts that the
// configuration removes. Another name that the client requests (authzid) is ignored.
func (p *Policy) principal(user string) string {
	name, realm, ok := strings.Cut(user, "@")
	if !ok || strings.Contains(realm, "@") || !validPrincipal(user) {
		return user
	}
	if p.cfg.RemoveHost {
		name, _, _ = strings.Cut(name, "/")
	}
	if !p.cfg.RemoveRealm {
		name += "@" + realm
	}
	return name
}

// validPrincipal accepts user[/host]@REALM, and every name without @ (KerberosName.java).
func validPrincipal(id string) bool {
	name, realm, ok := strings.Cut(id, "@")
	return !ok || strings.Count(name, "/") <= 1 && !strings.ContainsAny(realm, "/@")
}
