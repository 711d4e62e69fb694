package jaas

import (
	"fmt"
	"slices"
	"strings"
)

// KerberosLogin has the options of a Krb5LoginModule that say where its keys are.
type KerberosLogin struct {
	// Principal is the option principal.
	Principal string
	// Keytab is the option keyTab, if useKeyTab is true. Otherwise it is empty, and useTicketCache is true.
	Keytab string
	// Cache is the option ticketCache.
	Cache string
}

func (m Module) kerberos() bool { return strings.HasSuffix(m.Class, "Krb5LoginModule") }

// Kerberos reports whether the section has a login module for Kerberos.
func (s Section) Kerberos() bool { return slices.ContainsFunc(s.Modules, Module.kerberos) }

// KerberosLogin returns the options of the first login module for Kerberos.
func (s Section) KerberosLogin() (KerberosLogin, error) {
	i := slices.IndexFunc(s.Modules, Module.kerberos)
	if i < 0 {
		return KerberosLogin{}, fmt.Errorf("%s: section %s has no Krb5LoginModule", s.file, s.Name)
	}
	m := s.Modules[i]
	var login KerberosLogin
	var useKeytab, useCache string
	values := map[string]*string{
		"principal": &login.Principal, "keyTab": &login.Keytab, "ticketCache": &login.Cache, "useKeyTab": &useKeytab, "useTicketCache": &useCache,
	}
	for _, o := range m.Options {
		if value, ok := values[o.Key]; ok {
			if err := s.plain(o); err != nil {
				return KerberosLogin{}, err
			}
			*value = o.Value
		}
	}
	switch usesKeytab := strings.EqualFold(useKeytab, "true"); {
	case usesKeytab && login.Keytab != "" && login.Principal != "":
		return login, nil
	case !usesKeytab && strings.EqualFold(useCache, "true"):
		login.Keytab = ""
		return login, nil
	}
	return KerberosLogin{}, fmt.Errorf(`%s:%d:%d: section %s logs in with Kerberos, and needs useKeyTab=true keyTab="FILE" principal="SERVICE/HOST@REALM", in this spelling`,
		s.file, m.Line, m.Column, s.Name)
}
