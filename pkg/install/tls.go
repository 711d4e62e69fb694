package install

import (
	"path"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// plainPort returns the client port without TLS, or 0 if there is none.
func plainPort(v inventory.Server) int {
	if v.Ports.OnlySecure() {
		return 0
	}
	return v.Ports.Client
}

// TLSFiles returns the TLS settings for requests to a server. The server's certificate must be valid for the address
// that clients use, even if the request comes from the server's own machine.
func TLSFiles(v inventory.Server) tlsconf.Files { return probe.TLSFiles(v) }

// certificates checks that the files named by ssl.* keys exist on the machine. The user has to copy them there.
func (i *inspector) certificates() {
	for _, v := range i.m.servers {
		before, named := len(i.out), 0
		for _, c := range v.Config {
			if !strings.HasPrefix(c.Key, "ssl.") || !strings.HasSuffix(c.Key, "Store.location") && !strings.HasSuffix(c.Key, ".passwordPath") || isManagedFile(v, c.Value) {
				continue
			}
			named++
			info := i.m.stat(c.Value)
			if info == nil {
				i.find(v.Name, Fail, "copy it there, readable by "+orLogin(v.Service.User), "%s=%s is not there", c.Key, c.Value)
			}
		}
		if named > 0 && len(i.out) == before {
			i.pass(v.Name, "the %d files named by ssl.* keys exist", named)
		}
	}
}

// isManagedFile reports whether zkctl creates a file that zoo.cfg names.
func isManagedFile(v inventory.Server, file string) bool {
	return v.TLS.ByZkctl() && path.Dir(file) == v.ManagedTLSDir()
}

// orLogin returns user for messages, or a description if the server runs as the login user.
func orLogin(user string) string {
	if user == "" {
		return "the user that runs the server"
	}
	return user
}
