package server

import (
	"errors"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/internal/wire/hosttoken"
)

func (s *Server) tokenFile() string { return filepath.Join(s.cfg.DataDir, hosttoken.FileName) }

// writeToken publishes the token of this run for the AdminServer that listens at an address. The server also serves
// without the file.
func (s *Server) writeToken(listens net.Addr) {
	content := hosttoken.File{Token: s.report.Token(), Commands: url.URL{Scheme: "http", Host: listens.String(), Path: s.cfg.Admin.CommandURL}}
	if at, ok := listens.(*net.TCPAddr); ok && at.IP.IsUnspecified() {
		content.Commands.Host = hostPort("127.0.0.1", at.Port)
	}
	if s.cfg.Admin.ForceHTTPS {
		content.Commands.Scheme = "https"
	}
	f, err := os.OpenFile(s.tokenFile(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_, err = f.WriteString(content.Text())
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		s.log.Warn("no token for the AdminServer, so root needs a login to close sessions and connections: make the file writable, and restart the server", "err", err)
	}
}

// removeToken removes the file of a run that has ended.
func (s *Server) removeToken() {
	if err := os.Remove(s.tokenFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Debug("a token that is no longer valid remains", "err", err)
	}
}
