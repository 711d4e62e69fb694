package record

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
)

// A Topic is a kind of setting that must not be undone by accident.
type Topic string

// The topics. Other settings have none.
const (
	Members        Topic = "members"
	TLS            Topic = "TLS"
	Authentication Topic = "authentication"
)

// Keys with rules of their own.
const (
	memberKey  = "member" // set for each host of the inventory
	addressKey = "address"
	managedKey = "tls.managed"
	// sourcesKey tells where the passwords and keytabs are. A change is a new revision, so that zkctl inventory pull has it. It
	// undoes nothing: the places differ between operators, and a previous password is meant to go again.
	sourcesKey = "auth.sources"
	// engineKey undoes nothing either: commands compare it with what runs on the hosts.
	engineKey = "engine"
	// versionKey does not tell from which revision a file was made, because any file may get the same pin.
	versionKey = "version"
	copyKey    = "backup.copy" // a secret
	// noBackupKey is only set if it turns the default off.
	noBackupKey = "backup.enabled"
)

// setting names one value of one host.
type setting struct{ host, key string }

// settings has the values of an inventory that affect the hosts. Those for SSH and for zkctl's own connections are left
// out, because they differ between operators.
type settings map[setting]string

// settingsOf returns the settings of r, for a comparison with those of next.
func settingsOf(r, next Revision) (settings, error) {
	all, err := r.values()
	out, unknown := make(settings), slices.Concat(r.unknown, next.unknown)
	for host, values := range all {
		for key, value := range values {
			if name, ok := strings.CutPrefix(key, "config."); ok {
				value = cmp.Or(next.hashes[inventory.Setting{Key: name, Value: value}], value)
			}
			if !slices.Contains(unknown, key) {
				out[setting{host, key}] = value
			}
		}
	}
	return out, err
}

// valuesOf returns the settings of a server. TestNoKeyIsForgotten fails for a field that it lacks. The defaults of the
// jobs are left out, so that a file has the same settings in all releases.
func valuesOf(v inventory.Server) map[string]string {
	v = v.WithoutDefaults()
	ifSet := func(on bool) string { return map[bool]string{true: "true"}[on] }
	values := map[string]string{
		memberKey: "true", addressKey: strings.ToLower(v.Address), "clientAddress": v.ClientAddress, "role": string(v.Role),
		"ports.client": strconv.Itoa(v.Ports.Client), "ports.quorum": strconv.Itoa(v.Ports.Quorum),
		"ports.election": strconv.Itoa(v.Ports.Election), "ports.secureOnly": ifSet(v.Ports.OnlySecure()), managedKey: ifSet(v.TLS.ByZkctl()),
		"paths.binary": v.Paths.Binary, "paths.confDir": v.Paths.ConfDir, "paths.dataDir": v.Paths.DataDir,
		"paths.dataLogDir": v.Paths.DataLogDir, "paths.logDir": v.Paths.LogDir,
		"service.user": v.Service.User, "service.group": v.Service.Group, "service.name": v.Service.Name,
		"service.manager": string(v.Service.Manager), "service.atBoot": strconv.FormatBool(*v.Service.AtBoot),
		"service.profile": strconv.FormatBool(*v.Service.Profile), "service.maxOpenFiles": strconv.Itoa(v.Service.MaxOpenFiles),
		"purge.enabled": strconv.FormatBool(*v.Purge.Enabled), "purge.keep": strconv.Itoa(v.Purge.Keep),
		"purge.schedule": string(v.Purge.Schedule), "purge.randomDelay": time.Duration(v.Purge.RandomDelay).String(),
		"purge.keepFor": v.Purge.KeepFor.String(), versionKey: v.Version,
	}
	if a := v.Apache; a.IsSet() {
		maps.Copy(values, map[string]string{
			engineKey: string(v.Engine), "apache.version": a.Version, "apache.config": a.Config, "apache.dataDir": a.DataDir,
			"apache.dataLogDir": a.DataLogDir, "apache.user": a.User, "apache.group": a.Group, "apache.unit": a.Unit,
			"apache.start": a.Start, "apache.control": a.Control, "apache.log": a.Log,
		})
	}
	for _, c := range v.Config {
		if !strings.HasPrefix(c.Value, v.ManagedTLSDir()+"/") { // these follow from tls.managed and paths.confDir
			values["config."+strings.TrimPrefix(c.Key, "zookeeper.")] = c.Value
		}
	}
	if v.Choices.KeepFor == inventory.TurnedOff {
		values["purge.keepFor"] = inventory.NoAge.String()
	}
	if v.Backup.IsEnabled() {
		maps.Copy(values, backupValues(v.Backup))
	} else if v.Choices.Backup == inventory.TurnedOff {
		values[noBackupKey] = "false"
	}
	maps.Copy(values, authValues(v.Auth))
	return values
}

// backupValues returns the settings of the section backup.
func backupValues(b inventory.Backup) map[string]string {
	return map[string]string{
		noBackupKey: "", "backup.dir": b.Dir, "backup.schedule": string(b.Schedule), "backup.stagger": time.Duration(b.Stagger).String(),
		"backup.keep": strconv.Itoa(b.Keep), "backup.keepFor": b.KeepFor.String(), copyKey: b.Copy, "backup.copyTimeout": time.Duration(b.CopyTimeout).String(),
	}
}

// authValues returns the settings of the section auth. The passwords are not known here.
func authValues(a inventory.Auth) map[string]string {
	values := map[string]string{"auth.superUser": a.SuperUser, "auth.kerberos.principal": a.Kerberos.Principal}
	if a.IsRequired() {
		values["auth.required"] = "true"
	}
	if a.Servers.UsesKerberos() {
		values["auth.servers"] = "kerberos"
	} else if a.Servers.IsSet() {
		values["auth.servers"] = "password"
	} else if a.Servers.IsOpen() {
		values["auth.servers"] = "open"
	}
	for _, subtree := range a.ACLs {
		values["auth.acls["+subtree.Path+"]"] = strings.Join(slices.Sorted(slices.Values(subtree.ACL)), ",")
	}
	sources := []string{a.Kerberos.Keytab, a.Kerberos.Config, source(a.Servers.Password)}
	for _, u := range a.Users {
		values["auth.users["+u.Name+"]"] = "a user"
		sources = append(sources, u.Name+" "+source(u.Password)+" "+source(u.PreviousPassword))
	}
	if slices.Sort(sources[3:]); a.IsSet() {
		values[sourcesKey] = strings.Join(sources, "\n")
	}
	return values
}

func source(s inventory.Secret) string { return fmt.Sprintf("%q", []string{s.File, s.Env, s.Command}) }

func (s settings) has(host string) bool { return s[setting{host, memberKey}] != "" }

// topicOf returns the topic of a key, or "".
func topicOf(key string) Topic {
	contains := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(strings.ToLower(key), w) })
	}
	switch {
	case strings.HasPrefix(key, "auth."):
		return Authentication
	case slices.Contains([]string{memberKey, addressKey, "role", "ports.quorum", "ports.election", "config.reconfigEnabled"}, key),
		contains("config.group.", "config.weight."):
		return Members
	case contains("config.ssl", "tls.", "secure", "portunification", "certreload", "https", "fips"):
		return TLS
	case contains("auth", "sasl", "super", "kerberos", "acl"):
		return Authentication
	}
	return ""
}

// Same reports whether two revisions have the same settings.
func Same(a, b Revision) (bool, error) {
	if a.Inventory == b.Inventory && maps.Equal(a.Secrets, b.Secrets) { // the usual case needs no parsing
		return true, nil
	}
	first, err1 := settingsOf(a, b)
	second, err2 := settingsOf(b, a)
	return maps.Equal(first, second), cmp.Or(err1, err2)
}

// An Undo is a revision whose changes an inventory lacks.
type Undo struct {
	Revision Revision
	Changes  []string // what the inventory would do, such as "zk3: address 10.0.0.4 would be 10.0.0.3 again"
	Topics   []Topic
	Pin      string // the pinned version, if the inventory would replace or remove it
}

// Undone returns the revisions that next would undo, the oldest first.
//
// Each setting is compared on its own, so that an old file is also recognized after it was edited. A setting undoes a
// change if it has a value that an earlier revision had. That is taken as intended if next also has a value that was new
// in the same or a later revision, because then it was made from such a revision. This does not apply to an address, to
// a host that returns, to version and to tls.managed: commands change these, and two files may get the same edit. A host
// returns on purpose only in the files from which it was removed.
func Undone(list []Revision, next Revision) ([]Undo, error) {
	if len(list) == 0 {
		return nil, nil
	}
	if same, err := Same(list[len(list)-1], next); same || err != nil {
		return nil, err
	}
	c := comparison{list: lists.Filter(withoutAbandoned(list, next.Author), func(r Revision) bool {
		_, err := r.values() // a newer release may have used a key once, and an older one has written the record since
		return err == nil
	})}
	if len(c.list) == 0 {
		return nil, nil
	}
	for _, r := range append(slices.Clone(c.list), next) {
		s, err := settingsOf(r, next)
		if err != nil {
			return nil, err
		}
		c.past = append(c.past, s)
	}
	c.past, c.next = c.past[:len(c.list)], c.past[len(c.list)]
	return c.undone(next), nil
}

// comparison compares an inventory with the revisions of an ensemble.
type comparison struct {
	list []Revision
	past []settings // of list
	next settings
}

func (c comparison) undone(next Revision) []Undo {
	now, base := c.past[len(c.past)-1], c.base()
	all := maps.Clone(now)
	maps.Copy(all, c.next)
	lost := make([][]setting, len(c.list))
	for s := range all {
		if now[s] == c.next[s] || s.key == sourcesKey || s.key == engineKey || s.key != memberKey && !(now.has(s.host) && c.next.has(s.host)) {
			continue
		}
		returns := s.key == memberKey && c.next.has(s.host)
		always := slices.Contains([]string{addressKey, managedKey, versionKey}, s.key) || returns
		if at := c.changedIn(s); at >= 0 && (always || at > base) && !(returns && c.list[at].Done && c.list[at].sameFiles(next)) {
			lost[at] = append(lost[at], s)
		}
	}
	var out []Undo
	for at, list := range lost {
		if len(list) > 0 {
			out = append(out, c.describe(c.list[at], list))
		}
	}
	return out
}

// base returns the index of the last revision from which next has a new value, or -1.
func (c comparison) base() int {
	base := -1
	for s, value := range c.next {
		first := slices.IndexFunc(c.past, func(p settings) bool { return p[s] == value })
		if first > 0 && s.key != sourcesKey && s.key != versionKey && (s.key == memberKey || c.past[first-1].has(s.host)) {
			base = max(base, first)
		}
	}
	return base
}

// changedIn returns the index of the revision that replaced the value which next has, or -1 if no revision had it. An
// inventory from before the first revision is assumed to lack the settings for TLS and authentication.
func (c comparison) changedIn(s setting) int {
	for i := len(c.past) - 2; i >= 0; i-- {
		if c.past[i][s] == c.next[s] && (s.key == memberKey || c.past[i].has(s.host)) {
			return i + 1
		}
	}
	if s.key == versionKey && c.next[s] == "" { // it was pinned from the start
		return 0
	}
	if topic := topicOf(s.key); c.list[0].EarlierUnknown && c.next[s] == "" && (topic == TLS || topic == Authentication) {
		return 0
	}
	return -1
}

// describe lists the undone settings of a revision. Hosts with the same change share a line.
func (c comparison) describe(r Revision, lost []setting) Undo {
	slices.SortFunc(lost, func(a, b setting) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.host, b.host)) })
	u := Undo{Revision: r}
	var hosts lists.Groups
	for _, s := range lost {
		topic := topicOf(s.key)
		if s.key == versionKey {
			u.Pin = c.past[len(c.past)-1][s]
		}
		if topic != "" && !slices.Contains(u.Topics, topic) {
			u.Topics = append(u.Topics, topic)
		}
		follows := topic == TLS && s.key != managedKey && slices.Contains(lost, setting{s.host, managedKey}) ||
			s.key == "clientAddress" && slices.Contains(lost, setting{s.host, addressKey})
		if !follows {
			hosts.Add(s.host, change(s.key, c.past[len(c.past)-1][s], c.next[s]))
		}
	}
	u.Changes = lists.Map(hosts.Keys, hosts.Line)
	return u
}

func change(key, now, next string) string {
	switch {
	case key == memberKey && next == "":
		return "would be removed"
	case key == memberKey:
		return "would be a member again"
	case key == managedKey && next == "":
		return "TLS would be switched off"
	case key == managedKey:
		return "TLS would be switched on again"
	case next == "":
		return key + " would be removed"
	case key == copyKey, secret.In(key, now), secret.In(key, next), strings.Contains(now+next, "digest:"):
		return key + " would have its former value again"
	case now == "":
		return fmt.Sprintf("%s would be %s again", key, next)
	}
	return fmt.Sprintf("%s would be %s again, instead of %s", key, next, now)
}
