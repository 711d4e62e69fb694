package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Config is the content of krb5.conf. Keys that have no use here are ignored.
type Config struct {
	name string
	// values are by section, subsections and key, joined by spaces: "realms EXAMPLE.COM kdc".
	values map[string][]string

	skew, lifetime time.Duration
}

// maxFiles limits the files of a configuration, which may include each other.
const maxFiles = 200

// maxLevels limits how deep subsections are nested.
const maxLevels = 64

// LoadConfig reads a krb5.conf. For "", it reads the files in $KRB5_CONFIG or else /etc/krb5.conf, which need not exist.
func LoadConfig(path string) (*Config, error) {
	paths := []string{path}
	if path == "" {
		paths = filepath.SplitList(cmp.Or(os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf"))
	}
	r := newConfigReader(strings.Join(paths, ", "))
	for _, p := range paths {
		if _, err := os.Stat(p); path == "" && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := r.file(p); err != nil {
			return nil, fmt.Errorf("read the Kerberos configuration: %w", err)
		}
	}
	return r.finish()
}

// DefaultRealm returns default_realm, or "".
func (c *Config) DefaultRealm() string { return c.first("libdefaults default_realm") }

func (c *Config) first(key string) string {
	if list := c.values[key]; len(list) > 0 {
		return list[0]
	}
	return ""
}

// realmOf returns the realm that [domain_realm] gives a host, or "".
func (c *Config) realmOf(host string) string {
	for host = strings.ToLower(host); host != ""; {
		if realm := c.first("domain_realm " + host); realm != "" {
			return realm
		}
		if rest, ok := strings.CutPrefix(host, "."); ok {
			host = rest
		} else if i := strings.IndexByte(host, '.'); i >= 0 {
			host = host[i:]
		} else {
			break
		}
	}
	return ""
}

// usesDNS reports whether KDCs that are not listed are looked up in the DNS.
func (c *Config) usesDNS() bool {
	value := cmp.Or(c.first("libdefaults dns_lookup_kdc"), c.first("libdefaults dns_fallback"))
	return !slices.Contains([]string{"false", "no", "n", "off", "0", "nil"}, strings.ToLower(value))
}

type configReader struct {
	c     *Config
	files int
	// include reads the file or directory of an include or includedir line.
	include func(directive, path string) error
}

func newConfigReader(name string) *configReader {
	r := &configReader{c: &Config{name: name, values: make(map[string][]string)}}
	r.include = func(directive, path string) error {
		if directive == "include" {
			return r.file(path)
		}
		return r.directory(path)
	}
	return r
}

func (r *configReader) file(path string) error {
	if r.files++; r.files > maxFiles {
		return fmt.Errorf("%s: the files include each other: remove an include line", path)
	}
	data, err := limit.ReadFile(path, limit.Settings)
	if err != nil {
		return err
	}
	return r.parse(path, data)
}

// includedName matches the files that includedir reads.
var includedName = regexp.MustCompile(`^([\w-]+|[^.].*\.conf)$`)

// directory reads an included directory. It may be missing, since a file is often copied to hosts without Kerberos' packages.
func (r *configReader) directory(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.IsDir() || !includedName.MatchString(e.Name()) {
			continue
		}
		if err := r.file(filepath.Join(path, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (r *configReader) parse(name string, data []byte) error {
	var path []string // the section and the open subsections
	var last string   // the previous key, whose brace may be on the next line
	for i, line := range strings.Split(string(textfile.Decode(data)), "\n") {
		line = strings.TrimSpace(line)
		words := strings.Fields(line)
		key, value, assigns := strings.Cut(line, "=")
		key, value = strings.Trim(key, " \t*\""), strings.TrimSpace(value)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case len(words) > 1 && words[1][0] != '=' && (words[0] == "include" || words[0] == "includedir"):
			if err := r.include(words[0], strings.TrimSpace(line[len(words[0]):])); err != nil {
				return err
			}
		case line[0] == '[' && strings.Contains(line, "]"):
			path = []string{strings.ToLower(strings.TrimSpace(line[1:strings.IndexByte(line, ']')]))}
		case len(path) > maxLevels:
			return fmt.Errorf("%s:%d: subsections are more than %d levels deep: close each with }", name, i+1, maxLevels)
		case path == nil: // text before the first section is a comment
		case line[0] == '}' && len(path) > 1:
			path = path[:len(path)-1]
		case line == "{":
			path = append(path, last)
		case !assigns:
			return fmt.Errorf("%s:%d: want [section], key = value, or the } of a subsection", name, i+1)
		case strings.HasPrefix(value, "{"):
			path = append(path, key)
		default:
			last = key
			r.set(strings.Join(path, " ")+" "+key, value)
		}
	}
	return nil
}

// trailingComment matches a comment after a value.
var trailingComment = regexp.MustCompile(`\s+[#;].*`)

func (r *configReader) set(key, value string) {
	if value = strings.Trim(trailingComment.ReplaceAllString(value, ""), `"`); value != "" {
		r.c.values[key] = append(r.c.values[key], value)
	}
}

func (r *configReader) finish() (c *Config, err error) {
	c = r.c
	if c.skew, err = c.duration("clockskew", 5*time.Minute); err != nil {
		return nil, err
	}
	if c.lifetime, err = c.duration("ticket_lifetime", 24*time.Hour); err != nil {
		return nil, err
	}
	return c, nil
}

// The forms of a duration. The groups are days, hours, minutes and seconds.
var (
	durationUnits = regexp.MustCompile(`^(?:(\d{1,4})d)?(?:(\d{1,5})h)?(?:(\d{1,7})m)?(?:(\d{1,9})s?)?$`)
	durationClock = regexp.MustCompile(`^(?:(\d{1,4})-)?(\d{1,5}):(\d\d?)(?::(\d\d?))?$`)
)

func (c *Config) duration(key string, standard time.Duration) (time.Duration, error) {
	text := strings.Join(strings.Fields(c.first("libdefaults "+key)), "")
	if text == "" {
		return standard, nil
	}
	parts := durationUnits.FindStringSubmatch(text)
	if parts == nil {
		parts = durationClock.FindStringSubmatch(text)
	}
	if parts == nil {
		return 0, fmt.Errorf("%s: %s = %s is not a duration: write seconds, 10h30m or 10:30", c.name, key, text)
	}
	var sum time.Duration
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.Atoi(parts[i+1]) // 0 for a part that is left out
		sum += time.Duration(n) * unit
	}
	return cmp.Or(sum, standard), nil
}
