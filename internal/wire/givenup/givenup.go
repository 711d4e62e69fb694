// Package givenup lists the servers that zkctl recover has given up. It writes them beside the zoo.cfg of the servers that stay,
// which tell them so, and which name them in envi.
package givenup

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The names of the files, and the key in the answer to envi.
const (
	FileName = "zkctl-recovery.json" // beside zoo.cfg
	IDName   = ".zkctl.ensemble"     // in dataDir; it has the id of the ensemble
	Key      = "zkctl.givenup"       // its value is a list of [Server] in JSON
)

// A Server was a member until a recovery.
type Server struct {
	Name   string `json:"name"`
	ID     int    `json:"id"`
	Host   string `json:"host"`
	Port   int    `json:"electionPort"`
	Client string `json:"client"` // host:port
}

// Address returns the host:port of its election port.
func (s Server) Address() string { return net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) }

// Is reports whether a member with this host and election port is the server.
func (s Server) Is(host string, port int) bool {
	return port == s.Port && (strings.EqualFold(host, s.Host) || net.ParseIP(host) != nil && net.ParseIP(host).Equal(net.ParseIP(s.Host)))
}

// An Entry is a server with the recovery that gave it up.
type Entry struct {
	Server
	Ensemble string    `json:"ensemble"`
	History  uint64    `json:"history,string"` // the number from before the recovery
	At       time.Time `json:"at"`             // by the clock of the host that has the file
	// Source is the id of the server whose data the recovery took. It was stopped before At. 0.5.0 does not record it.
	Source *int `json:"source,omitempty"`
}

// File is the content of [FileName].
type File struct {
	Note    string  `json:"note"`
	Listen  string  `json:"listen"` // host:port at which the given-up servers look for this one
	GivenUp []Entry `json:"givenUp"`
}

// ParseFile parses the content of [FileName]. nil is an empty file.
func ParseFile(text []byte) (f File, err error) {
	if text == nil {
		return f, nil
	}
	if err := json.Unmarshal(text, &f); err != nil {
		return File{}, fmt.Errorf("%s is damaged: %w", FileName, err)
	}
	return f, nil
}

// Add adds an entry, in the place of one for the same server and history.
func (f *File) Add(e Entry) {
	f.GivenUp = append(slices.DeleteFunc(f.GivenUp, func(o Entry) bool { return o.Is(e.Host, e.Port) && o.History == e.History }), e)
}

// Text returns the content of the file.
func (f File) Text() []byte {
	f.Note = "Written by zkctl recover. The server tells these former members to stop serving. Delete the file once they are wiped."
	text, _ := json.MarshalIndent(f, "", "  ") // its types always have a JSON form
	return append(text, '\n')
}

// Pair returns servers as a key and a value for envi.
func Pair(servers []Server) (key, value string) {
	text, _ := json.Marshal(servers) // likewise
	return Key, string(text)
}

// Parse parses the value of [Key]. It returns nil if that is not a list of servers.
func Parse(value string) (servers []Server) {
	if json.Unmarshal([]byte(value), &servers) != nil {
		return nil
	}
	return servers
}
