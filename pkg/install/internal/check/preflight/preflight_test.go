package preflight

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

func TestSecretFiles(t *testing.T) {
	apart := inventory.Server{TLS: inventory.TLS{CA: "ca.pem", Cert: "me.pem", Key: "me.key", KeyPasswordFile: "me.password",
		Servers: inventory.ServerCertificates{Cert: "zk1.pem", Key: "zk1.key", KeyPasswordFile: "zk1.password", Authorities: "ca.pem"}}}
	apart.Auth.Login.Password.File = "login"
	together := inventory.Server{TLS: inventory.TLS{Cert: "you.pem", Servers: inventory.ServerCertificates{Cert: "zk2.pem"}}}
	want := []string{"login", "me.key", "me.password", "you.pem", "zk1.key", "zk1.password", "zk2.pem"}
	if got := secretFiles([]inventory.Server{apart, together}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
