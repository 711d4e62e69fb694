package discover

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
)

var property = regexp.MustCompile(`\$\{[^{}]+\}`)

// expand fills in the system properties that a value of a JAAS file names. Unknown ones stay, and zkctl's server refuses them.
func (in Installation) expand(value string) string {
	own := map[string]string{"/": "/", "file.separator": "/", "user.dir": in.WorkDir, "user.name": in.User, "user.home": in.Home}
	return property.ReplaceAllStringFunc(value, func(ref string) string {
		name := ref[2 : len(ref)-1]
		return cmp.Or(in.Flag(name), own[name], ref)
	})
}

// option returns the value of an option as Java reads it, or "".
func (in Installation) option(m jaas.Module, key string) string {
	return in.expand(lists.Last(m.Options, func(o jaas.Option) bool { return o.Key == key }).Value)
}

func (in Installation) usesDefaultKeytab(m jaas.Module) bool {
	return in.option(m, "keyTab") == "" && strings.EqualFold(in.option(m, "useKeyTab"), "true")
}

// keytabOf returns the absolute path of a module's keytab, or "".
func (in Installation) keytabOf(m jaas.Module) string {
	file := strings.TrimPrefix(strings.TrimPrefix(in.option(m, "keyTab"), "FILE:"), "file:")
	if in.usesDefaultKeytab(m) {
		file = in.DefaultKeytab
	}
	if file == "" {
		return ""
	}
	if !path.IsAbs(file) {
		file = in.WorkDir + "/" + file
	}
	return path.Clean(file)
}

// readLogins reads the principal and the keytabs of a JAAS file.
func (i *inspection) readLogins(file string) {
	in, text := &i.in, i.raw("file", file)
	f, err := jaas.Parse(file, []byte(text))
	if err != nil {
		return // the check of zkctl's server reports it
	}
	if strings.Contains(text, "${user.home}") {
		in.Home = i.home()
	}
	for _, name := range f.Names() {
		section, _ := f.Section(name)
		for _, m := range section.Modules {
			if in.usesDefaultKeytab(m) {
				in.DefaultKeytab = cmp.Or(i.krb5().DefaultKeytab(), i.home()+"/krb5.keytab")
			}
			keytab := File{"keyTab", in.keytabOf(m)}
			if keytab.Path != "" {
				in.Files = lists.Add(in.Files, keytab)
			}
			if principal := in.option(m, "principal"); principal != "" && in.Principal == "" && name == cmp.Or(in.Setting("sasl.serverconfig"), "Server") {
				in.Principal = principal
				i.checkEncryption(keytab.Path)
			}
		}
	}
}

func (i *inspection) home() string { return cmp.Or(i.in.Flag("user.home"), i.get("home", i.in.User)) }

func (i *inspection) krb5File() string {
	return i.abs(cmp.Or(i.in.Flag("java.security.krb5.conf"), "/etc/krb5.conf"))
}

// krb5 returns the server's krb5.conf. It is empty if it has a fault, which the check of zkctl's server reports.
func (i *inspection) krb5() *kerberos.Config {
	c, err := kerberos.ReadConfig(i.krb5File(), func(file string) string { return i.raw("file", file) }, func(dir string) []string { return i.lines("list", dir) })
	if err != nil {
		return &kerberos.Config{}
	}
	return c
}

// checkEncryption looks for signs that clients have session keys which zkctl's server refuses.
func (i *inspection) checkEncryption(keytab string) {
	var cause string
	if kerberos.LacksAES([]byte(i.raw("file", keytab))) {
		cause = keytab + " has no key for AES"
	}
	if setting := i.krb5().AvoidsAES(); setting != "" {
		cause = i.krb5File() + " has " + setting
	}
	if cause != "" {
		i.doubt("kerberos-encryption", "enable and prefer AES in the KDC, the keytabs and the krb5.conf of servers and clients",
			"%s; clients with session keys for RC4 or DES could no longer log in, because zkctl's server needs AES", cause)
	}
}

// WithKeytabs returns a JAAS file that needs neither Java's properties nor its default keytab, and in which each keytab that is
// a key of paths is replaced by its value. A file that needs no change, or has a fault, is returned as it is.
func (in Installation) WithKeytabs(text string, paths map[string]string) string {
	f, err := jaas.Parse("", []byte(text))
	if err != nil {
		return text
	}
	var b strings.Builder
	changed := false
	for _, name := range f.Names() {
		section, _ := f.Section(name)
		fmt.Fprintf(&b, "%s {\n", authplan.Word(name))
		for _, m := range section.Modules {
			fmt.Fprintf(&b, "  %s %s", authplan.Word(m.Class), m.Flag)
			copied := paths[in.keytabOf(m)]
			for _, o := range m.Options {
				if value := in.expand(o.Value); o.Key != "keyTab" || copied == "" {
					b.WriteString("\n  " + authplan.Option(o.Key, value))
					changed = changed || value != o.Value
				}
			}
			if copied != "" {
				b.WriteString("\n  " + authplan.Option("keyTab", copied))
				changed = true
			}
			b.WriteString(";\n")
		}
		b.WriteString("};\n")
	}
	if !changed {
		return text
	}
	return b.String()
}

// PortableLogins returns the path of the JAAS file, or "" if there is none or it has keytabs, which belong to one host.
func (in Installation) PortableLogins() (file string) {
	for _, f := range in.Files {
		switch f.Key {
		case "keyTab":
			return ""
		case "java.security.auth.login.config":
			file = f.Path
		}
	}
	return file
}
