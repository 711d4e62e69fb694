package probe

import (
	"crypto/tls"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// Timeout limits a request to a server. DirectTimeout is used instead if the server can also be asked on its host.
const (
	Timeout       = 3 * time.Second
	DirectTimeout = time.Second
)

// LocalEndpoint returns the host:port at which a server is reached from its own machine.
func LocalEndpoint(v inventory.Server) string {
	port, _ := v.ClientPort()
	key, _ := ClientBinding(v)
	host, _ := v.Config.Get(key)
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// ClientBinding returns the key of zoo.cfg that binds the server's client port to an address, and that address. The
// address is "" if the inventory lets the server listen on all.
func ClientBinding(v inventory.Server) (key, address string) {
	key = "clientPortAddress"
	if port, _ := v.ClientPort(); port == v.Ports.SecureClient {
		key = "secureClientPortAddress"
	}
	if address, _ = v.Config.Get(key); address == "0.0.0.0" || address == "::" {
		address = ""
	}
	return key, address
}

// IsLoopback reports whether an address is one of the loopback interface.
func IsLoopback(address string) bool {
	a, err := netip.ParseAddr(address)
	return err == nil && a.IsLoopback()
}

// NamesLoopback is IsLoopback for a host that may also be a name.
func NamesLoopback(host string) bool { return IsLoopback(host) || strings.EqualFold(host, "localhost") }

// TLSFiles returns the TLS settings for requests to a server. The server's certificate must be valid for the address
// that clients use, even if the request comes from the server's own machine.
func TLSFiles(v inventory.Server) tlsconf.Files {
	t := v.TLS
	name := t.ServerName
	if name == "" {
		name = v.ClientAddress
	}
	return tlsconf.Files{
		CA: t.CA, Cert: t.Cert, Key: t.Key, KeyPasswordFile: t.KeyPasswordFile, ServerName: name, Insecure: t.Insecure(),
	}
}

// ClientTLS returns the TLS configuration for requests to a server, or nil if they do not use TLS.
func ClientTLS(v inventory.Server) (*tls.Config, error) {
	if _, secure := v.ClientPort(); !secure {
		return nil, nil
	}
	return TLSFiles(v).Config()
}

// Command returns the command that sends a four-letter word to a server on its own machine. With TLS, the command
// finds the certificates in the server's zoo.cfg.
func Command(v inventory.Server, word string) []string {
	if _, secure := v.ClientPort(); secure {
		return []string{v.Paths.Binary, "4lw", "--config", v.ConfigFile(), word}
	}
	return []string{v.Paths.Binary, "4lw", "--servers", LocalEndpoint(v), word}
}

func clientEndpoint(v inventory.Server) string {
	address, _ := v.ClientEndpoint()
	return address
}
