// Package jaas parses Java's login configurations (JAAS), in which ZooKeeper keeps the
// users and passwords for SASL:
//
//	Server {
//	    org.apache.zookeeper.server.auth.DigestLoginModule required
//	    user_super="adminsecret"
//	    user_bob="bobsecret";
//	};
//	QuorumLearner {
//	    org.apache.zookeeper.server.auth.DigestLoginModule required
//	    username="learner"
//	    password="learnersecret";
//	};
//
// A section is a name and its modules in braces. A module is a class, a flag and options,
// and ends with a semicolon. Text with characters other than letters, digits and $_-*. must
// be quoted. Comments are those of Java.
//
// Source: sun.security.provider.ConfigFile and java.io.StreamTokenizer of the JDK;
// DigestLoginModule.java and ServerCnxnFactory.java (getDigestMd5Credentials).
package jaas

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/spelling"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// A File is a login configuration.
type File struct {
	// Name is the name of the file.
	Name string

	sections map[string]Section
}

// A Section is one login context.
type Section struct {
	// Name is the name of the login context.
	Name string
	// Modules are its login modules, in order; there may be none.
	Modules []Module

	file string
}

// A Module is one way to log in.
type Module struct {
	// Class is the Java class, Flag required, requisite, sufficient or optional,
	// in lower case.
	Class, Flag string
	// Line and Column are the position of the class in the file, from 1.
	Line, Column int
	// Options are in the order of the file. If a key is repeated, the last one counts.
	Options []Option
}

// An Option is key=value, with its position in the file; Line and Column start at 1.
type Option struct {
	Key, Value   string
	Line, Column int
}

// Load reads the file in the Java property java.security.auth.login.config: a path or a
// file: URL, optionally with another equals sign before it.
func Load(location string) (*File, error) {
	path := strings.TrimPrefix(location, "=")
	if strings.HasPrefix(path, "file:") {
		u, err := url.Parse(path)
		if err != nil || u.Path == "" {
			return nil, fmt.Errorf("java.security.auth.login.config=%s is not the URL of a file: write the path", location)
		}
		path = u.Path
	}
	text, err := limit.ReadFile(path, limit.Keys)
	if err != nil {
		return nil, fmt.Errorf("login configuration (java.security.auth.login.config): %w", err)
	}
	return Parse(path, text)
}

// Section returns the login context with the given name.
func (f *File) Section(name string) (Section, bool) {
	s, ok := f.sections[name]
	return s, ok
}

// Names returns the names of the sections, sorted.
func (f *File) Names() []string { return slices.Sorted(maps.Keys(f.sections)) }

// Warnings describes options that are valid but probably wrong: with typographic quotes,
// unusual spaces, or text that is not UTF-8. They do not contain values.
func (f *File) Warnings() []string {
	var out []string
	for _, name := range f.Names() {
		for _, m := range f.sections[name].Modules {
			for _, o := range m.Options {
				if problem := o.odd(); problem != "" {
					out = append(out, fmt.Sprintf("%s:%d:%d: option %s: %s", f.Name, o.Line, o.Column, o.Key, problem))
				}
			}
		}
	}
	return limit.List(out)
}

// odd checks the first and the last character of a value, as a password may contain
// anything in between.
func (o Option) odd() string {
	if !utf8.ValidString(o.Key + o.Value) {
		return "the text is not UTF-8: save the file as UTF-8"
	}
	first, size := utf8.DecodeRuneInString(o.Value)
	last, _ := utf8.DecodeLastRuneInString(o.Value[min(size, len(o.Value)):])
	if sign, found := textfile.Lookalike(o.Key + string([]rune{first, last})); found {
		return "it has " + sign.String()
	}
	return ""
}

// userPrefix marks options that define users (ServerCnxnFactory.java).
const userPrefix = "user_"

// Users returns the users and passwords in a server's section.
func (s Section) Users() (map[string]string, error) { return s.passwords(userPrefix) }

// Previous returns the passwords in the options previous_NAME, which the user NAME may use too. Apache ignores these options.
func (s Section) Previous() (map[string]string, error) { return s.passwords("previous_") }

// passwords returns the options that begin with prefix, by the rest of their keys.
func (s Section) passwords(prefix string) (map[string]string, error) {
	users := make(map[string]string)
	for _, m := range s.Modules {
		for _, o := range m.Options {
			user, ok := strings.CutPrefix(o.Key, prefix)
			if !ok {
				continue
			}
			if err := s.plain(o); err != nil {
				return nil, err
			}
			users[user] = o.Value
		}
	}
	return users, nil
}

// ErrNoLogin means that a section has no username and password.
var ErrNoLogin = errors.New("no username and password")

// Login returns the user and password in the section of a client or learner. Its error is
// [ErrNoLogin] if there are none.
func (s Section) Login() (user, password string, err error) {
	var hasUser, hasPassword bool
	for _, m := range s.Modules {
		for _, o := range m.Options {
			switch o.Key {
			case "username":
				user, hasUser = o.Value, true
			case "password":
				password, hasPassword = o.Value, true
			default:
				continue
			}
			if err := s.plain(o); err != nil {
				return "", "", err
			}
		}
	}
	if !hasUser || !hasPassword {
		return "", "", fmt.Errorf("%s: section %s: %w", s.file, s.Name, ErrNoLogin)
	}
	return user, password, nil
}

// loginModules are the login modules with which Apache's server works: that for users and passwords, and that for Kerberos.
func loginModules() []string {
	return []string{"org.apache.zookeeper.server.auth.DigestLoginModule", "com.sun.security.auth.module.Krb5LoginModule"}
}

// Warnings describes login modules that are unknown, or misspelled. Apache's servers do not start with them. Here the
// options count, whatever the class.
func (s Section) Warnings() []string {
	var out []string
	for _, m := range s.Modules {
		if slices.Contains(loginModules(), m.Class) {
			continue
		}
		problem := "unknown login module " + m.Class
		for _, known := range loginModules() { // the package is often wrong or missing, so only the name of the class is compared
			if spelling.Nearest(className(m.Class), []string{className(known)}, 4) != "" {
				problem += "; did you mean " + known + "?"
			}
		}
		out = append(out, fmt.Sprintf("%s:%d:%d: %s", s.file, m.Line, m.Column, problem))
	}
	return limit.List(out)
}

// className returns the name of a class without its package.
func className(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

// plain refuses values that Java would expand.
func (s Section) plain(o Option) error {
	if !strings.Contains(o.Value, "${") {
		return nil
	}
	return fmt.Errorf("%s:%d:%d: option %s contains ${, but Java's properties are not supported: write the value itself", s.file, o.Line, o.Column, o.Key)
}
