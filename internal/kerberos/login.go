package kerberos

import (
	"encoding/binary"
	"errors"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// A Login is the client's side of one conversation. Like Java's client, it asks for no AP-REP: the server proves who it is
// by signing its message with the key that is made for this login.
type Login struct {
	from    *Initiator
	service principal
	ticket  *ticket
	old     bool // the ticket was not fetched for this login

	sent *types.Authenticator
	done bool
}

// Done reports whether the client has made its last token. The server has yet to accept it.
func (l *Login) Done() bool { return l.done }

// Refused records that the server has refused the login, so that the next one gets a new ticket. It reports whether that
// may help, as it does after the server has got a new key.
func (l *Login) Refused() bool {
	in := l.from
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.tickets[l.service] == l.ticket {
		in.refused[l.ticket] = true
	}
	return l.old
}

// Step returns the next token for the server. The first call ignores its argument.
func (l *Login) Step(token []byte) (answer []byte, err error) {
	defer contain(&err, "the ticket or the token of the server")
	switch {
	case l.sent == nil:
		return l.request()
	case l.done:
		return nil, errors.New("the server sends a token after the end of the login")
	case len(token) == 0:
		return nil, errors.New("the server does not offer Kerberos")
	}
	if _, err := acceptorSide().unwrap(l.sent.SubKey, token); err != nil {
		return nil, err
	}
	l.done = true
	return initiatorSide().wrap(l.sent.SubKey, uint32(l.sent.SeqNumber), append([]byte{noLayer, 0, 0, 0}, l.ticket.client.String()...))
}

// request returns the AP-REQ.
func (l *Login) request() ([]byte, error) {
	t := l.ticket
	if err := checkSessionKey(t.key); err != nil {
		return nil, err
	}
	a, err := types.NewAuthenticator(t.client.realm, t.client.wire())
	if err != nil || a.GenerateSeqNumberAndSubKey(t.key.KeyType, len(t.key.KeyValue)) != nil {
		return nil, errEncode
	}
	sum := make([]byte, checksumSize)
	sum[0] = 16 // the length of the channel bindings, which are zero
	binary.LittleEndian.PutUint32(sum[checksumFlags:], gssapi.ContextFlagInteg)
	a.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: sum}
	request, err := messages.NewAPReq(t.wire, t.key, a)
	if err != nil {
		return nil, errEncode
	}
	encoded, err := request.Marshal()
	if err != nil {
		return nil, errEncode
	}
	l.sent = &a
	return frame(kindRequest, encoded)
}
