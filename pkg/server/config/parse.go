package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/spelling"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Load reads and checks the zoo.cfg at path and the dynamicConfigFile that it names. It does not
// read the file myid; a server calls [Config.ReadMyID] afterwards.
//
// If the configuration is invalid, the error is a [Faults] with all problems. The Config then has
// all valid settings, which is enough for a tool that only needs the data directory, for instance.
// It is nil if the file cannot be read, or is beyond the limits of docs/reference/limits.md.
//
// The sources set what Apache ZooKeeper reads from Java system properties; see [Source].
func Load(path string, sources ...Source) (*Config, []Warning, error) {
	f, err := input.Config.Open(path)
	if err != nil {
		return nil, nil, fmt.Errorf("read configuration: %w", err)
	}
	defer func() { _ = f.Close() }() // it is only read
	return Parse(path, f, sources...)
}

// Parse is [Load] for a reader. The name is used in messages. It reads a dynamicConfigFile from
// disk.
func Parse(name string, in io.Reader, sources ...Source) (*Config, []Warning, error) {
	text, err := limit.ReadAll(in, limit.Settings)
	if errors.Is(err, limit.ErrExceeded) {
		return nil, nil, Faults{{File: name, Problem: err.Error(), Do: limit.Advice}}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read configuration %s: %w", name, err)
	}
	r := newReader(name)
	r.addSources(sources)
	props, ok := r.properties(text, r.stripPrefix)
	if !ok {
		return nil, nil, r.faults
	}
	for _, p := range r.mergeSources(props) {
		r.key(p)
	}
	if r.cfg.DynamicConfigFile != "" {
		r.dynamicFile()
	}
	r.complete()
	r.validate()
	if r.unlisted > 0 {
		r.warnings = append(r.warnings, Warning{File: name, Problem: fmt.Sprintf("and %d more", r.unlisted)})
	}
	return r.cfg, r.warnings, r.faults.asError()
}

// reader collects a Config and its faults and warnings.
type reader struct {
	cfg           *Config
	file          string // the file being read
	fields        map[string]field
	serverLine    map[int64]int
	unreadServers bool              // a server's line could not be read, so the number of servers is unknown
	sourceKeys    []string          // keys that sources set, in order
	java          map[string]string // the properties of sources that set no key
	faults        Faults
	warnings      []Warning
	unlisted      int // further warnings
}

func newReader(name string) *reader {
	r := &reader{cfg: defaults(), file: name, serverLine: map[int64]int{}, java: map[string]string{}}
	r.cfg.File, r.fields = name, r.cfg.fields()
	return r
}

func (r *reader) fault(line int, key, problem, do string) {
	file, line := r.findPosition(line, key)
	r.faults = append(r.faults, Fault{file, line, key, r.masked(key, problem), r.masked(key, do)})
}

// omitWarning counts a warning instead, if the list is full.
func (r *reader) omitWarning() bool {
	full := len(r.warnings) >= limit.Listed
	if full {
		r.unlisted++
	}
	return full
}

func (r *reader) warn(line int, key, problem, do string) {
	if r.omitWarning() {
		return
	}
	file, line := r.findPosition(line, key)
	r.warnings = append(r.warnings, Warning{file, line, key, r.masked(key, problem), r.masked(key, do)})
}

// masked masks a message about a key whose value contains a secret setting, as it does after a missing line break.
func (r *reader) masked(key, message string) string {
	if value := r.cfg.Raw[key]; secret.Text(secret.Settings, value) != value {
		return secret.Text(secret.Prose, message)
	}
	return message
}

// maxKeys is the most different keys in a file.
const maxKeys = 5000

// properties returns the properties of a file with trimmed keys, after a conversion by named. Of a
// repeated key it returns only the last one. The result is false if there are too many keys.
func (r *reader) properties(text []byte, named func(Property) Property) ([]Property, bool) {
	props, bad := ParseProperties(text)
	for _, e := range bad {
		r.fault(e.Line, "", e.Problem, `write \\ for a backslash, or \u and four hexadecimal digits`)
	}
	last := map[string]int{}
	for i := range props {
		props[i] = named(Property{trim(props[i].Key), trim(props[i].Value), props[i].Line})
		if j, twice := last[props[i].Key]; twice {
			r.warn(props[j].Line, props[j].Key, fmt.Sprintf("is repeated in line %d, which wins", props[i].Line), "remove one of the two lines")
			props[j].Line = 0
		}
		if last[props[i].Key] = i; len(last) > maxKeys {
			r.faults = Faults{{File: r.file, Problem: fmt.Sprintf("too many keys: the limit is %d", maxKeys), Do: limit.Advice}}
			return nil, false
		}
	}
	return slices.DeleteFunc(props, func(p Property) bool { return p.Line == 0 }), true
}

// key applies a key of zoo.cfg.
func (r *reader) key(p Property) {
	r.cfg.Raw[p.Key] = p.Value
	r.cfg.lines[p.Key] = p.Line
	k := apache.KeyOf(p.Key)
	switch f, bound := r.fields[p.Key]; {
	case bound:
		r.apply(k, f, p)
	case isMemberKey(p.Key):
		r.member(p)
	case k.NoEffect != "":
		r.warn(p.Line, p.Key, "has no effect: "+k.NoEffect, "")
	case k.Name == "":
		r.unknown(p)
	}
}

func (r *reader) apply(k apache.Key, f field, p Property) {
	if bad := f.store(k, p.Value); bad != nil {
		scratch := defaults().fields()[p.Key]
		*bad = addCause(p, *bad, func(value string) *complaint { return scratch.store(k, value) })
		if k.Invalid == apache.Refuse {
			r.fault(p.Line, p.Key, bad.problem, bad.do)
			return
		}
		r.warn(p.Line, p.Key, bad.problem, bad.do)
	} else if f.text {
		r.checkText(p)
	}
	if k.NoEffect != "" && f.get() != defaults().fields()[p.Key].get() {
		r.warn(p.Line, p.Key, "has no effect: "+k.NoEffect, "")
	}
}

func (r *reader) unknown(p Property) {
	const problem = "is not a key of zoo.cfg and is ignored"
	if r.omitWarning() { // the search for a similar key is slow
		return
	}
	typed := asTyped(p.Key)
	if sign, odd := textfile.Lookalike(typed); odd {
		key, value, joined := strings.Cut(trim(textfile.Plain(typed)), "=")
		if !joined {
			key, value, joined = strings.Cut(key, ":")
		}
		if key = trim(key); known(key) || isMemberKey(key) {
			if !joined {
				value = asTyped(p.Value)
			}
			if Secret(key) {
				typed, value = key, "..."
			}
			r.warn(p.Line, typed, problem+": it has "+sign.String(), "write "+key+"="+trim(value))
			return
		}
	}
	bare := strings.TrimPrefix(typed, javaPrefix)
	r.warn(p.Line, typed, problem, didYouMean(bare, "remove the line, or look for the name in the Administrator's Guide"))
}

// didYouMean suggests the known key that is most similar to a word. If there is none, it returns
// otherwise.
func didYouMean(word, otherwise string) string {
	_, number, _ := strings.Cut(word, ".")
	if _, err := parseID(number); err != nil {
		number = "1"
	}
	names := []string{"server." + number, "group." + number, "weight." + number}
	var ineffective []string
	for k := range apache.Keys() {
		switch {
		case k.IsFamily():
		case k.NoEffect == "":
			names = append(names, k.Name)
		default:
			ineffective = append(ineffective, k.Name)
		}
	}
	slices.Sort(names)
	if guess := spelling.Nearest(word, append(names, ineffective...), max(1, len(word)/4)); guess != "" {
		return fmt.Sprintf("did you mean %s?", guess)
	}
	return otherwise
}

// dynamicFile reads the member list from its own file, which must not have other keys.
func (r *reader) dynamicFile() {
	name := r.cfg.DynamicConfigFile
	text, err := limit.ReadFile(name, limit.Settings)
	if err != nil {
		do := "name a file that this user can read, or move the server lines into zoo.cfg and remove this key"
		if errors.Is(err, limit.ErrExceeded) {
			do = ""
		}
		r.unreadServers = true
		r.fault(r.cfg.lines["dynamicConfigFile"], "dynamicConfigFile", err.Error(), do)
		return
	}
	r.refuseStaticMembers()
	r.file = name
	defer func() { r.file = r.cfg.File }()
	asIs := func(p Property) Property { return p }
	props, ok := r.properties(text, asIs)
	r.unreadServers = r.unreadServers || !ok
	for _, p := range props {
		switch {
		case isMemberKey(p.Key):
			r.member(p)
		case p.Key == "version":
			r.fault(p.Line, p.Key, "the version of a dynamic file is the end of its name", "remove the line")
		case isMemberKey(strings.ToLower(p.Key)):
			r.unreadServers = true
			r.fault(p.Line, p.Key, "is not a key of a dynamic file: the letter case counts", "write "+strings.ToLower(p.Key))
		default:
			r.fault(p.Line, p.Key, "a dynamic file holds only server, group and weight keys", "move the line to "+r.cfg.File)
		}
	}
	suffix := strings.TrimPrefix(filepath.Ext(name), ".")
	if version, err := strconv.ParseInt(suffix, 16, 64); err == nil {
		r.cfg.Version = version
	}
}

func (r *reader) refuseStaticMembers() {
	for _, key := range r.cfg.sortedKeys() {
		if isMemberKey(key) {
			r.fault(r.cfg.lines[key], key, "dynamicConfigFile is set, so it must be in that file", "move the line to "+r.cfg.DynamicConfigFile)
		}
	}
	r.cfg.Servers, r.cfg.Groups = nil, nil
	clear(r.cfg.Weights)
	clear(r.cfg.member)
	clear(r.serverLine)
}

// ReadMyID reads DataDir/myid, the number of this server. It then sets ClientPort,
// ClientPortAddress and PeerType, which may also be in the member list. A standalone server needs
// no number: MyID stays 0, and only its client port is taken from a list of one server. With
// reconfigEnabled a former member need not be in the list. It then follows without a vote, with the
// line that it stored (see [ActivateMembership]). Source: QuorumPeerConfig.java, setupMyId,
// setupClientPort, setupPeerType.
func (c *Config) ReadMyID() ([]Warning, error) {
	r := &reader{cfg: c, file: filepath.Join(c.DataDir, "myid")}
	if !c.Distributed() {
		r.setStandalonePort()
		return r.warnings, r.faults.asError()
	}
	id, ok := r.readMyID()
	if !ok {
		return nil, r.faults
	}
	self, ok := r.ownLine(id)
	if !ok {
		return nil, r.faults
	}
	c.MyID, c.self = id, self
	r.file = c.File
	r.setClientPort(self)
	r.setPeerType(self)
	r.checkOwnPorts(self)
	return r.warnings, r.faults.asError()
}

// ownLine returns the line of this server from the member list, or the line that
// [ActivateMembership] stored.
func (r *reader) ownLine(id int64) (Server, bool) {
	c := r.cfg
	self, found := c.Server(id)
	if !found && c.ReconfigEnabled {
		var err error
		if self, found, err = readSelf(c.File, id); err != nil {
			r.fault(1, "", fmt.Sprintf("server %d is not in the member list (%s), and its own line cannot be read: %v", id, c.ids(), err),
				"fix that file")
			return Server{}, false
		}
	}
	if !found {
		do := fmt.Sprintf("write one of these numbers, or add server.%d to %s", id, c.memberFile())
		if c.ReconfigEnabled { // the list is the ensemble's
			do = fmt.Sprintf("write one of these numbers; or, if it is to join, give it a zoo.cfg with server.%d and some members, as zkctl install does, and add it by a reconfiguration", id)
		}
		r.fault(1, "", fmt.Sprintf("server %d is not in the member list (%s)", id, c.ids()), do)
	}
	return self, found
}

func (r *reader) readMyID() (id int64, ok bool) {
	text, err := limit.ReadFile(r.file, limit.Settings)
	if errors.Is(err, limit.ErrExceeded) {
		r.fault(0, "", limit.Exceeded(limit.Settings).Error(), "write the number of this server, one of "+r.cfg.ids())
		return 0, false
	}
	if errors.Is(err, fs.ErrNotExist) {
		r.fault(0, "", "the file is missing; it holds the number of this server", fmt.Sprintf("create it with one of %s, the one whose line names this host", r.cfg.ids()))
		return 0, false
	}
	if err != nil {
		r.fault(0, "", err.Error(), "make it a file that this user can read")
		return 0, false
	}
	line, _, _ := strings.Cut(string(textfile.Decode(text)), "\n")
	line = strings.TrimSuffix(line, "\r")
	id, err = strconv.ParseInt(line, 10, 64)
	switch {
	case trim(line) == "":
		r.fault(1, "", "the first line is blank", "write the number of this server, one of "+r.cfg.ids())
	case err != nil && trim(line) != line:
		r.fault(1, "", fmt.Sprintf("%q has blanks around it, which Apache ZooKeeper refuses as well", line), "write the number alone")
	case err != nil:
		r.fault(1, "", fmt.Sprintf("%q is not a number", line), "write the number of this server, one of "+r.cfg.ids())
	default:
		return id, true
	}
	return 0, false
}

func (c *Config) ids() string {
	return strings.Join(lists.Map(c.Servers, func(s Server) string { return strconv.FormatInt(s.ID, 10) }), ", ")
}

func (c *Config) memberFile() string {
	return cmp.Or(c.DynamicConfigFile, c.File)
}
