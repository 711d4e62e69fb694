package login

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Credentials are a login with SASL, or what addauth takes. The zero value means none.
type Credentials struct {
	SASL *client.SASL
	Auth *client.Auth
}

// IsSet reports whether there are credentials.
func (c Credentials) IsSet() bool { return c.SASL != nil || c.Auth != nil }

// AddTo returns a configuration with these credentials.
func (c Credentials) AddTo(cfg client.Config) client.Config {
	if cfg.SASL = c.SASL; c.Auth != nil {
		cfg.Auth = []client.Auth{*c.Auth}
	}
	return cfg
}

// jaasSection matches the start of a section of a JAAS file, after any comments.
var jaasSection = regexp.MustCompile(`^(?s:\s|//[^\n]*\n|/\*.*?\*/)*"?[\w$.-]+"?(?s:\s|//[^\n]*\n|/\*.*?\*/)*\{`)

// Parse reads credentials in one of these forms. name tells in errors where they are from; errors never have a password.
//
//	sasl:USER:PASSWORD
//	kerberos[:PRINCIPAL[:KEYTAB]]
//	SCHEME:DATA, as for addauth
//	a JAAS file with the section Client
func Parse(name string, raw []byte) (Credentials, error) {
	text := strings.TrimRight(strings.TrimLeft(string(textfile.Decode(raw)), " \t\r\n"), "\r\n")
	if jaasSection.MatchString(text) {
		s, err := fromJAAS(name, raw)
		return Credentials{SASL: s}, err
	}
	scheme, data, ok := strings.Cut(text, ":")
	first, second, _ := strings.Cut(data, ":")
	switch scheme = strings.TrimSpace(scheme); {
	case (scheme == "sasl" || scheme == "kerberos") && strings.ContainsAny(data, "\r\n"):
		return Credentials{}, fmt.Errorf("%s has several lines", name)
	case scheme == "kerberos":
		return Credentials{SASL: &client.SASL{Kerberos: &client.Kerberos{Principal: strings.TrimSpace(first), Keytab: strings.TrimSpace(second)}}}, nil
	case scheme == "sasl" && (strings.TrimSpace(first) == "" || second == ""):
		return Credentials{}, fmt.Errorf("%s needs the form sasl:USER:PASSWORD", name)
	case scheme == "sasl":
		return Credentials{SASL: &client.SASL{User: strings.TrimSpace(first), Password: second}}, nil
	case !ok || scheme == "" || strings.ContainsAny(scheme, " \r\n\t"):
		return Credentials{}, fmt.Errorf("%s has no scheme and credentials", name)
	}
	return Credentials{Auth: &client.Auth{Scheme: scheme, Data: []byte(data)}}, nil
}

// fromJAAS returns the login in the section Client, which Apache's client uses.
func fromJAAS(name string, text []byte) (*client.SASL, error) {
	f, err := jaas.Parse(name, text)
	if err != nil {
		return nil, err
	}
	section, ok := f.Section("Client")
	if !ok {
		return nil, fmt.Errorf("%s has no section Client, only %s", name, strings.Join(f.Names(), ", "))
	}
	if section.Kerberos() {
		k, err := section.KerberosLogin()
		return &client.SASL{Kerberos: &client.Kerberos{Principal: k.Principal, Keytab: k.Keytab, Cache: k.Cache}}, err
	}
	user, password, err := section.Login()
	return &client.SASL{User: user, Password: password}, err
}

// FromServer returns the optional login of a super user in the JAAS file of a server on this host. It returns nil if there is
// none, or if this user may not read the file.
func FromServer(cfg *config.Config) *client.SASL {
	if cfg.SASL.JAASFile == "" {
		return nil
	}
	f, err := jaas.Load(cfg.SASL.JAASFile)
	if err != nil {
		return nil
	}
	section, _ := f.Section(cfg.SASL.ServerContext)
	users, err1 := section.Users()
	previous, err2 := section.Previous()
	if errors.Join(err1, err2) != nil {
		return nil // the server does not start with this file
	}
	for _, name := range cfg.SuperUsers {
		password, ok := users[name]
		if ok && name == "super" && cfg.SASL.SuperPassword != "" {
			password = cfg.SASL.SuperPassword
		}
		if ok {
			return &client.SASL{User: name, Password: password, PreviousPassword: previous[name], Optional: true}
		}
	}
	return nil
}
