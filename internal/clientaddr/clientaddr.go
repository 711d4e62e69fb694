// Package clientaddr finds the addresses at which the members of an ensemble serve clients, for programs that have only
// the zoo.cfg of one member. Its member list may leave out the client ports. So zkctl install records them beside
// zoo.cfg if they differ between the servers.
package clientaddr

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/config"
)

// RecordName is the file beside zoo.cfg that holds a [Record].
const RecordName = "zkctl.json"

// A Listener says where a server listens for clients. A port that it does not have is 0.
type Listener struct {
	Host       string `json:"host"`
	Port       int    `json:"port,omitempty"`
	SecureHost string `json:"secureHost"`
	SecurePort int    `json:"securePort,omitempty"`
}

// A Book has the listeners of the members by their ids.
type Book map[int64]Listener

// A Record is what zkctl install tells a server about its ensemble.
type Record struct {
	Ensemble string           `json:"ensemble"`
	Server   string           `json:"server"` // the own name
	Names    map[int64]string `json:"names"`  // of the members, by their ids; 0.5 and earlier wrote none
	Clients  Book             `json:"clients"`
	Moves    Moves            `json:"moves"`
}

// Moves has the new addresses of members by their ids, as in a line server.N. A running server admits these members there
// before its own list has changed.
type Moves map[int64]string

// Of returns a member with its new address, and whether it has one.
func (m Moves) Of(id int64) (config.Server, bool) {
	member, err := config.ParseServer(id, m[id])
	return member, err == nil
}

// ReadRecord returns the record beside a zoo.cfg. It is empty if there is none, or if it cannot be read.
func ReadRecord(zooCfg string) Record {
	var record Record
	text, err := os.ReadFile(filepath.Join(filepath.Dir(zooCfg), RecordName))
	if err != nil || json.Unmarshal(text, &record) != nil {
		return Record{}
	}
	return record
}

// Read returns the book of [ReadRecord].
func Read(zooCfg string) Book { return ReadRecord(zooCfg).Clients }

// An Endpoint is where to ask a member.
type Endpoint struct {
	Host    string
	Port    int // 0 if it is unknown
	TLS     bool
	Guessed bool // the port is that of the own server
}

// String returns host:port, or only the host if the port is unknown.
func (e Endpoint) String() string {
	if e.Port == 0 {
		return e.Host
	}
	return net.JoinHostPort(e.Host, strconv.Itoa(e.Port))
}

// Find returns the endpoint of m, which is one of members. It prefers the kind of port that own, the endpoint of the own
// server, has. If neither the member list nor the book has a port, it assumes that of own. It does not assume so for a
// member that shares its host with another one.
func (b Book) Find(m config.Server, members []config.Server, own Endpoint) Endpoint {
	l := b[m.ID]
	if m.ClientPort != 0 {
		l.Host, l.Port = m.ClientHost, m.ClientPort
	}
	if m.SecureClientPort != 0 {
		l.SecureHost, l.SecurePort = m.SecureClientHost, m.SecureClientPort
	}
	shares := slices.ContainsFunc(members, func(o config.Server) bool { return o.ID != m.ID && hostOf(o) == hostOf(m) })
	var e Endpoint
	switch {
	case l.SecurePort != 0 && (own.TLS || l.Port == 0):
		e = Endpoint{Host: l.SecureHost, Port: l.SecurePort, TLS: true}
	case l.Port != 0:
		e = Endpoint{Host: l.Host, Port: l.Port}
	case !shares:
		e = Endpoint{Port: own.Port, TLS: own.TLS, Guessed: true}
	}
	if e.Host = strings.Trim(e.Host, "[]"); IsWildcard(e.Host) {
		e.Host = hostOf(m)
	}
	return e
}

// hostOf returns the host at which the other members reach m.
func hostOf(m config.Server) string {
	if len(m.Addresses) == 0 {
		return ""
	}
	return strings.Trim(m.Addresses[0].Host, "[]")
}

// IsWildcard reports whether a server that binds to host listens on all addresses.
func IsWildcard(host string) bool {
	return host == "" || net.ParseIP(strings.Trim(host, "[]")).IsUnspecified()
}
