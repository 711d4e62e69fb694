package fourletter

import (
	"bytes"
	"encoding/json"
	"io"
)

// Logn asks how the clients of a server have logged in. Only zkctl's servers know this word, so it is not one of [Words].
// A server answers it if cons is in its whitelist.
const Logn = "logn"

// A Login says whether and as whom a connection has logged in. It has names only. The zero Login is that of a client that
// has not tried.
type Login struct {
	// SASL is the id in the scheme sasl. The server has checked the password or the ticket.
	SASL string `json:"sasl,omitempty"`
	// Digest are the users in the scheme digest, separated by commas. That scheme accepts every name and password.
	Digest string `json:"digest,omitempty"`
	// X509 is the subject of the client's certificate.
	X509 string `json:"x509,omitempty"`
	// TriedSASL means that the client began a SASL login, and the server does not offer SASL.
	TriedSASL bool `json:"tried_sasl,omitempty"`
	// PreviousPassword means that the client used the previous password of its user.
	PreviousPassword bool `json:"previous_password,omitempty"`
}

// A ConnectionLogin is the login of a connection that has a session.
type ConnectionLogin struct {
	Address string `json:"remote_socket_address"` // ip:port
	Session int64  `json:"session_id"`
	Secure  bool   `json:"secure,omitempty"` // it uses TLS; releases up to 0.3.0 do not tell
	Login
}

// LognAnswer has the logins of all connections with a session.
type LognAnswer struct {
	Logins []ConnectionLogin `json:"logins"`
}

// Write prints the answer to logn, which is JSON.
func (a LognAnswer) Write(w io.Writer) error { return json.NewEncoder(w).Encode(a) }

// ParseLogn reads the answer to logn.
func ParseLogn(answer []byte) (a LognAnswer, err error) {
	if err := refusal(string(answer)); err != nil {
		return a, err
	}
	if err := json.Unmarshal(bytes.TrimSpace(answer), &a); err != nil {
		return LognAnswer{}, badFormat(Logn, "%v", err)
	}
	return a, nil
}
