// Package hosttoken defines the file with which root and a server's own account prove themselves to its AdminServer.
//
// A server makes a new token whenever it has opened that port, and the file names the address that it holds. So a process
// that has taken the port can only receive a token that no server accepts any more.
package hosttoken

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

const (
	// FileName is the file in dataDir.
	FileName = "zkctl.token"
	// Scheme precedes the token in the header Authorization.
	Scheme = "token"
)

// A File is the content of [FileName]. Its lines are HTTP headers, so that curl can send it with -H @FILE.
type File struct {
	Token    string
	Commands url.URL // such as http://127.0.0.1:8080/commands, seen from the server's host
}

const format = "Authorization: " + Scheme + " %s\nZkctl-Commands: %s\n"

// Text returns the content of the file.
func (f File) Text() string { return fmt.Sprintf(format, f.Token, &f.Commands) }

// Authorization returns the value of that header.
func (f File) Authorization() string { return Scheme + " " + f.Token }

// Parse is the inverse of [File.Text]. Its error quotes nothing of the text.
func Parse(text []byte) (File, error) {
	var token, commands string
	_, incomplete := fmt.Sscanf(string(text), format, &token, &commands)
	u, invalid := url.Parse(commands)
	if incomplete != nil || invalid != nil || u.Port() == "" || !strings.HasSuffix(string(text), "\n") {
		return File{}, errors.New("it does not hold a token and an address")
	}
	return File{token, *u}, nil
}
