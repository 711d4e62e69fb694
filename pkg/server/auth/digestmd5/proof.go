package digestmd5

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
)

const (
	firstUse = "00000001" // the nonce count; a nonce is used only once
	qopAuth  = "auth"
)

// newNonce returns 240 random bits in base64.
func newNonce() string {
	var raw [30]byte
	_, _ = rand.Read(raw[:]) // does not fail
	return base64.StdEncoding.EncodeToString(raw[:])
}

// A proof has the data from which both sides compute their responses.
type proof struct {
	username, realm, password string
	nonce, cnonce, uri        string
	authzid                   []byte // nil if the client sends none
	utf8                      bool   // the names and the password are hashed in UTF-8, as kazoo does against the RFC
}

// response returns the response of one side. method is AUTHENTICATE for the client, and
// empty for the server (RFC 2831, 2.1.2.1 and 2.1.3).
func (p *proof) response(method string) []byte {
	encode := latin1
	if p.utf8 {
		encode = func(s string) []byte { return []byte(s) }
	}
	secret := md5.New()
	secret.Write(encode(p.username))
	secret.Write([]byte{':'})
	secret.Write(encode(p.realm))
	secret.Write([]byte{':'})
	secret.Write(encode(p.password))
	a1 := append(secret.Sum(nil), ":"+p.nonce+":"+p.cnonce...)
	if p.authzid != nil {
		a1 = append(append(a1, ':'), p.authzid...)
	}
	ha1, ha2 := md5.Sum(a1), md5.Sum([]byte(method+":"+p.uri))
	kd := md5.Sum([]byte(hex.EncodeToString(ha1[:]) + ":" + p.nonce + ":" + firstUse + ":" + p.cnonce + ":" + qopAuth + ":" + hex.EncodeToString(ha2[:])))
	return hex.AppendEncode(nil, kd[:])
}

// matches reports whether a client's response is right in one of the two encodings, and keeps that one for the answer.
func (p *proof) matches(response []byte) bool {
	p.utf8 = false
	asRFC := subtle.ConstantTimeCompare(p.response("AUTHENTICATE"), response) == 1
	p.utf8 = true
	asUTF8 := subtle.ConstantTimeCompare(p.response("AUTHENTICATE"), response) == 1
	p.utf8 = !asRFC
	return asRFC || asUTF8
}

// latin1 returns s in ISO 8859-1 if that has all its characters, and otherwise in UTF-8
// (RFC 2831, 2.1.2.1).
func latin1(s string) []byte {
	out := make([]byte, 0, len(s))
	for _, r := range s {
		if r > 0xff {
			return []byte(s)
		}
		out = append(out, byte(r))
	}
	return out
}
