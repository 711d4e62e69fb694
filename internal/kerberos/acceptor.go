package kerberos

import (
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// An Acceptor checks logins to a service. It reads its keytab for each, so the file can be replaced at any time. It is safe
// for concurrent use.
type Acceptor struct {
	service principal
	keytab  string
	skew    time.Duration
	replays *Replays

	last atomic.Pointer[keys] // serve while the file cannot be read
}

// NewAcceptor checks that the keytab has a key for the service. All acceptors of a process should share replays.
func NewAcceptor(c *Config, service, keytab string, replays *Replays) (*Acceptor, error) {
	name, err := parsePrincipal(service, c.DefaultRealm())
	if err != nil {
		return nil, err
	}
	own, err := readKeys(keytab, name)
	if err != nil {
		return nil, err
	}
	a := &Acceptor{service: name, keytab: keytab, skew: c.skew, replays: replays}
	a.last.Store(&own)
	return a, nil
}

// Principal returns the name of the service.
func (a *Acceptor) Principal() string { return a.service.String() }

// open decrypts the ticket of a request.
func (a *Acceptor) open(t *messages.Ticket) error {
	if wanted := named(t.SName, t.Realm); !strings.EqualFold(wanted.String(), a.service.String()) {
		return fmt.Errorf("the ticket is for %.200q, but this server is %s: the client must use that name", wanted, a.service)
	}
	own, unreadable := readKeys(a.keytab, a.service)
	if unreadable == nil {
		a.last.Store(&own)
	} else {
		own = *a.last.Load()
	}
	plain, ok := own.decrypt(t.EncPart, keyusage.KDC_REP_TICKET)
	switch {
	case !ok && unreadable != nil:
		return unreadable
	case !ok:
		return fmt.Errorf("wrong keytab or outdated ticket: no key in %s decrypts the ticket for %s, which needs key version %d and encryption type %d; "+
			"the keytab has the versions %v: export the keytab again, or get a new ticket", a.keytab, a.service, t.EncPart.KVNO, t.EncPart.EType, own.versions())
	}
	// The sender can fill in this field, so nothing of it may remain.
	t.DecryptedEncPart = messages.EncTicketPart{}
	if t.DecryptedEncPart.Unmarshal(plain) != nil {
		return errors.New("the ticket is malformed")
	}
	return nil
}

// verify checks an AP-REQ and decrypts its parts (RFC 4120, 3.2.3).
func (a *Acceptor) verify(request *messages.APReq, now time.Time) error {
	if err := a.open(&request.Ticket); err != nil {
		return err
	}
	t := &request.Ticket.DecryptedEncPart
	client := named(t.CName, t.CRealm)
	seen := fingerprint(request.EncryptedAuthenticator.Cipher)
	if request.DecryptAuthenticator(t.Key) != nil || named(request.Authenticator.CName, request.Authenticator.CRealm) != client {
		return fmt.Errorf("the client has a ticket of %q, but not its key", client)
	}
	sent, sum := request.Authenticator.CTime, request.Authenticator.Cksum
	switch {
	case slices.ContainsFunc(t.CName.NameString, func(s string) bool { return strings.ContainsAny(s, "/@") }):
		return fmt.Errorf("a component of the principal %q contains / or @", client)
	case now.Sub(t.EndTime) > a.skew:
		return fmt.Errorf("the ticket of %q expired at %s: the client must get a new one", client, stamp(t.EndTime))
	case now.Sub(sent).Abs() > a.skew:
		return fmt.Errorf("clock skew: the token of %q is dated %s, and it is %s here; %s are allowed: synchronize the clocks", client, stamp(sent), stamp(now), a.skew)
	case t.StartTime.Sub(now) > a.skew || t.Flags.At(flags.Invalid) == 1:
		return fmt.Errorf("the ticket of %q is not valid yet: it begins at %s", client, stamp(t.StartTime))
	case sum.CksumType != chksumtype.GSSAPI || len(sum.Checksum) < checksumSize:
		return fmt.Errorf("the token of %q was not made for GSSAPI", client)
	case !a.replays.add(seen, sent.Add(a.skew), now):
		return fmt.Errorf("replayed token: this token of %q has been used before", client)
	}
	return nil
}

// The states of a Conversation, named for what it waits for.
const (
	wantRequest = iota
	wantEmpty   // the answer to the AP-REP
	wantChoice  // of the security layer
	accepted
	failed
)

// A Conversation is the server's side of one login. It is not safe for concurrent use.
type Conversation struct {
	a        *Acceptor
	state    int
	key      types.EncryptionKey
	sequence uint32

	client string
	actsAs string // the name that the client has asked for (authzid); nothing vouches for it
}

// Begin starts a conversation.
func (a *Acceptor) Begin() *Conversation { return &Conversation{a: a} }

// Done reports whether the client is authenticated.
func (c *Conversation) Done() bool { return c.state == accepted }

// Username returns the principal of the client, once it is authenticated.
func (c *Conversation) Username() string {
	if !c.Done() {
		return ""
	}
	return c.client
}

// Step handles a token of the client. The answer to the last one is nil. After an error, all steps fail.
func (c *Conversation) Step(token []byte) (answer []byte, err error) {
	defer contain(&err, "the Kerberos token")
	state := c.state
	c.state = failed
	switch state {
	case wantRequest:
		return c.accept(token)
	case wantEmpty:
		return c.offer()
	case wantChoice:
		name, err := initiatorSide().unwrap(c.key, token)
		if err == nil {
			c.state, c.actsAs = accepted, string(name)
		}
		return nil, err
	}
	return nil, errors.New("a token after the end of the Kerberos login")
}

func (c *Conversation) accept(token []byte) ([]byte, error) {
	var request messages.APReq
	if message, ok := unframe(kindRequest, token); !ok || request.Unmarshal(message) != nil {
		return nil, errors.New("the token is not a request of Kerberos 5")
	}
	if err := c.a.verify(&request, time.Now()); err != nil {
		return nil, err
	}
	t, sent := request.Ticket.DecryptedEncPart, request.Authenticator
	c.client, c.key, c.sequence = named(t.CName, t.CRealm).String(), t.Key, uint32(sent.SeqNumber)
	if len(sent.SubKey.KeyValue) > 0 {
		c.key = sent.SubKey
	}
	if err := checkSessionKey(c.key); err != nil {
		return nil, err
	}
	mutual := binary.LittleEndian.Uint32(sent.Cksum.Checksum[checksumFlags:])&gssapi.ContextFlagMutual != 0
	if !mutual && request.APOptions.At(flags.APOptionMutualRequired) == 0 {
		return c.offer()
	}
	answer, err := reply(t.Key, messages.EncAPRepPart{CTime: sent.CTime.UTC(), Cusec: sent.Cusec, SequenceNumber: 1})
	if err == nil {
		c.state, c.sequence = wantEmpty, 1
	}
	return answer, err
}

// offer returns the message that offers no security layer.
func (c *Conversation) offer() ([]byte, error) {
	answer, err := acceptorSide().wrap(c.key, c.sequence, []byte{noLayer, 0, 0, 0})
	if err == nil {
		c.state = wantChoice
	}
	return answer, err
}

// reply returns the AP-REP (RFC 4120, 5.5.2).
func reply(k types.EncryptionKey, part messages.EncAPRepPart) ([]byte, error) {
	plain, err := asn1.MarshalWithParams(part, "application,explicit,tag:27")
	if err != nil {
		return nil, errEncode
	}
	encrypted, err := crypto.GetEncryptedData(plain, k, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, errEncode
	}
	message, err := asn1.MarshalWithParams(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: encrypted}, "application,explicit,tag:15")
	if err != nil {
		return nil, errEncode
	}
	return frame(kindReply, message)
}
