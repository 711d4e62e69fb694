package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/zkctl/zkctl/internal/lists"
)

var (
	errWrongKey = errors.New("wrong keytab: the KDC has another key for this principal: export the keytab again")
	errAnswer   = errors.New("the answer of the KDC does not belong to the request")
	errEncode   = errors.New("cannot encode the Kerberos message: a key is damaged, or its type is not supported")
)

// A ticket lets a client log in to a service. It does not change.
type ticket struct {
	client, service        principal
	wire                   messages.Ticket
	key                    types.EncryptionKey
	start, end, renewUntil time.Time
}

// valid reports whether there is a ticket, and it has not expired.
func (t *ticket) valid() bool { return t != nil && time.Now().Before(t.end) }

// fresh reports whether there is a ticket, and less than 1/n of its life has passed.
func (t *ticket) fresh(n time.Duration) bool {
	return t.valid() && time.Since(t.start) < t.end.Sub(t.start)/n
}

// requestOptions returns what gokrb5 needs to make a request.
func (c *Config) requestOptions(keyTypes []int32) *config.Config {
	return &config.Config{LibDefaults: config.LibDefaults{
		NoAddresses: true, TicketLifetime: c.lifetime, KDCDefaultOptions: types.NewKrbFlags(),
		DefaultTktEnctypeIDs: keyTypes, DefaultTGSEnctypeIDs: keyTypes,
	}}
}

// logIn gets a ticket-granting ticket with the keys of a principal (RFC 4120, 3.1).
func (c *Config) logIn(ctx context.Context, own keys) (*ticket, error) {
	client := own[0].owner
	var keyTypes []int32
	for _, k := range own {
		if k.version == own[0].version {
			keyTypes = append(keyTypes, k.secret.KeyType)
		}
	}
	for _, kind := range sessionKeyTypes() { // the list is also for the key of the ticket
		keyTypes = lists.Add(keyTypes, kind)
	}
	request, err := messages.NewASReqForTGT(client.realm, c.requestOptions(keyTypes), client.wire())
	if err != nil {
		return nil, errEncode
	}
	ask := func() ([]byte, error) {
		encoded, err := request.Marshal()
		if err != nil {
			return nil, errEncode
		}
		return c.ask(ctx, client.realm, encoded)
	}
	answer, err := ask()
	if r, ok := errors.AsType[*refusal](err); ok && r.code == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		if request.PAData, err = proof(own, r.data); err == nil {
			answer, err = ask()
		}
	}
	if r, ok := errors.AsType[*refusal](err); ok && r.code == errorcode.KDC_ERR_PREAUTH_FAILED && len(own.former()) > 0 {
		return c.logIn(ctx, own.former()) // the newest keys may be wrong, or not at this KDC yet
	}
	if err != nil {
		return nil, err
	}
	var reply messages.ASRep
	if reply.Unmarshal(answer) != nil {
		return nil, errAnswer
	}
	plain, ok := own.decrypt(reply.EncPart, keyusage.AS_REP_ENCPART)
	if !ok {
		return nil, errWrongKey
	}
	return issued(client, request.ReqBody, reply.Ticket, plain)
}

// former returns the second key of each type. Older ones are left out, because failed logins may lock an account.
func (list keys) former() (second keys) {
	seen := make(map[int32]int)
	for _, k := range list {
		if seen[k.secret.KeyType]++; seen[k.secret.KeyType] == 2 {
			second = append(second, k)
		}
	}
	return second
}

// proof returns the encrypted time, with a key of a type that the KDC has named in its hints.
func proof(own keys, hints []byte) (types.PADataSequence, error) {
	var list types.PADataSequence
	_ = list.Unmarshal(hints) // without hints, the first key is tried
	chosen := own[0]
	for _, hint := range list {
		if hint.PADataType != patype.PA_ETYPE_INFO2 {
			continue
		}
		wanted, _ := hint.GetETypeInfo2()
		for _, w := range slices.Backward(wanted) {
			if i := slices.IndexFunc(own, func(k key) bool { return k.secret.KeyType == w.EType }); i >= 0 {
				chosen = own[i]
			}
		}
	}
	now, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return nil, errEncode
	}
	encrypted, err := crypto.GetEncryptedData(now, chosen.secret, keyusage.AS_REQ_PA_ENC_TIMESTAMP, 0)
	if err != nil {
		return nil, errEncode
	}
	value, err := encrypted.Marshal()
	if err != nil {
		return nil, errEncode
	}
	return types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value}}, nil
}

// exchange gets a ticket for a service from the KDC that accepts granting, or renews granting (RFC 4120, 3.3).
func (c *Config) exchange(ctx context.Context, granting *ticket, service principal, renew bool) (*ticket, error) {
	request, err := messages.NewTGSReq(granting.client.wire(), service.realm, c.requestOptions(sessionKeyTypes()),
		granting.wire, granting.key, service.wire(), renew)
	if err != nil {
		return nil, errEncode
	}
	encoded, err := request.Marshal()
	if err != nil {
		return nil, errEncode
	}
	answer, err := c.ask(ctx, service.realm, encoded)
	if err != nil {
		return nil, err
	}
	var reply messages.TGSRep
	if reply.Unmarshal(answer) != nil {
		return nil, errAnswer
	}
	plain, err := crypto.DecryptEncPart(reply.EncPart, granting.key, keyusage.TGS_REP_ENCPART_SESSION_KEY)
	if err != nil {
		return nil, errAnswer
	}
	return issued(granting.client, request.ReqBody, reply.Ticket, plain)
}

// issued returns the ticket in an answer, whose decrypted part is plain.
func issued(client principal, request messages.KDCReqBody, wire messages.Ticket, plain []byte) (*ticket, error) {
	var part messages.EncKDCRepPart
	if part.Unmarshal(plain) != nil || part.Nonce != request.Nonce {
		return nil, errAnswer
	}
	service := named(part.SName, part.SRealm)
	if !strings.EqualFold(service.String(), named(request.SName, request.Realm).String()) {
		return nil, fmt.Errorf("the KDC has answered with a ticket for %q: name the realm of the service", service)
	}
	return &ticket{
		client: client, service: service, wire: wire, key: part.Key,
		start: cmp.Or(part.StartTime, part.AuthTime), end: part.EndTime, renewUntil: part.RenewTill,
	}, nil
}

// serviceTicket gets a ticket for a service in the realm of the client, or in one that trusts it directly.
func (c *Config) serviceTicket(ctx context.Context, granting *ticket, service principal) (t *ticket, err error) {
	if home := granting.client.realm; service.realm != home {
		if granting, err = c.exchange(ctx, granting, ticketService(service.realm, home), false); err != nil {
			return nil, fmt.Errorf("the realm %s must trust %s: %w", service.realm, home, err)
		}
	}
	return c.exchange(ctx, granting, service, false)
}
