package kerberos

import (
	"bytes"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The beginnings of context tokens: the object identifier of Kerberos 5, and the kind of the message (RFC 4121, 4.1).
const (
	mechanism   = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	kindRequest = mechanism + "\x01\x00"
	kindReply   = mechanism + "\x02\x00"
)

// The checksum of an authenticator holds the flags of the context (RFC 4121, 4.1.1).
const (
	checksumSize  = 24
	checksumFlags = 20 // their offset
)

// noLayer is the bit for "no security layer" in the first of the four bytes that both sides wrap (RFC 4752, 3.3).
const noLayer = 1

// IsToken reports whether the first token of a SASL conversation is one of GSSAPI. That of DIGEST-MD5 is empty or text.
func IsToken(token []byte) bool { return len(token) > 0 && token[0] == 0x60 }

func frame(kind string, message []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(kind), message...)})
}

func unframe(kind string, token []byte) ([]byte, bool) {
	var value asn1.RawValue
	if _, err := asn1.Unmarshal(token, &value); err != nil || !IsToken(token) {
		return nil, false
	}
	return bytes.CutPrefix(value.Bytes, []byte(kind))
}

// sessionKeyTypes are the types of keys whose wrap tokens are those of RFC 4121.
func sessionKeyTypes() []int32 {
	return []int32{
		etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
	}
}

func checkSessionKey(k types.EncryptionKey) error {
	if !slices.Contains(sessionKeyTypes(), k.KeyType) {
		return fmt.Errorf("the session key has encryption type %d, but only AES is supported: enable AES for both principals", k.KeyType)
	}
	return nil
}

// A side is the sender of a wrap token.
type side struct {
	flags byte
	usage uint32
}

func initiatorSide() side { return side{0, keyusage.GSSAPI_INITIATOR_SEAL} }
func acceptorSide() side  { return side{1, keyusage.GSSAPI_ACCEPTOR_SEAL} }

// wrap signs a message, without encrypting it.
func (s side) wrap(k types.EncryptionKey, sequence uint32, message []byte) ([]byte, error) {
	t := gssapi.WrapToken{Flags: s.flags, SndSeqNum: uint64(sequence), Payload: message}
	if t.SetCheckSum(k, s.usage) != nil {
		return nil, errEncode
	}
	t.EC = uint16(len(t.CheckSum))
	return t.Marshal()
}

// unwrap checks the message about security layers, and returns what follows its four bytes.
func (s side) unwrap(k types.EncryptionKey, token []byte) ([]byte, error) {
	var t gssapi.WrapToken
	if t.Unmarshal(token, s == acceptorSide()) != nil {
		return nil, errors.New("the message about security layers is malformed")
	}
	if body := token[gssapi.HdrLen:]; t.RRC != 0 && len(body) > 0 { // Windows and Heimdal rotate the body to the right
		n := int(t.RRC) % len(body)
		body = slices.Concat(body[n:], body[:n])
		t.Payload, t.CheckSum = body[:len(t.Payload)], body[len(t.Payload):]
	}
	if ok, _ := t.Verify(k, s.usage); !ok {
		return nil, errors.New("the message about security layers has a wrong signature")
	}
	if len(t.Payload) < 4 || t.Payload[0]&noLayer == 0 {
		return nil, errors.New("the other side demands a SASL security layer, which ZooKeeper does not have: set its qop to auth")
	}
	return t.Payload[4:], nil
}
