package record

import (
	"bytes"
	"cmp"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/internal/wire/preference"
	"github.com/zkctl/zkctl/inventory"
)

// A Revision is an inventory that was applied to an ensemble.
type Revision struct {
	Number  int       `json:"number"` // from 1
	Time    time.Time `json:"time"`   // UTC
	Author  string    `json:"author"` // user@machine
	Command string    `json:"command,omitempty"`
	Files   []string  `json:"files,omitempty"` // of the inventory, on the author's machine; nil if unknown
	Done    bool      `json:"done"`            // false while the run lasts, and after it failed
	// EarlierUnknown means that the ensemble had inventories before this one that are not recorded.
	EarlierUnknown bool `json:"earlierUnknown,omitempty"`

	Inventory string `json:"inventory"` // YAML; each secret is replaced by an environment variable
	// Secrets has a salted hash for each of these variables, which shows whether the secret changed.
	Secrets map[string]string `json:"secrets,omitempty"`
	// Values has the settings that are compared, by host and key: see [Revision.values]. Earlier releases leave it out.
	Values map[string]map[string]string `json:"values,omitempty"`

	// hashes has the hashes of the secrets of a new revision. It is not stored. Earlier releases took fewer keys for
	// secrets, so their revisions may have a value where this one has its hash.
	hashes map[inventory.Setting]string
	// unknown has the keys whose values a new revision lacks, because their variables are not set. Comparisons leave them out.
	unknown []string
}

// keep is the number of revisions that a host keeps.
const keep = 100

// hashRounds makes it expensive to guess a password from its hash.
const hashRounds = 100_000

// NewRevision returns a revision with only Inventory, Secrets and Values set. servers are those of the inventory.
func NewRevision(ensembleID string, inv *inventory.Inventory, servers []inventory.Server) (Revision, error) {
	var root yaml.Node
	if err := root.Encode(portable(inv, servers)); err != nil {
		return Revision{}, err
	}
	r := Revision{Secrets: make(map[string]string), hashes: make(map[inventory.Setting]string)}
	for _, key := range inv.UnsetKeys() {
		r.unknown = append(r.unknown, strings.Replace(key, "config.zookeeper.", "config.", 1))
		if strings.HasPrefix(key, "auth.") {
			r.unknown = append(r.unknown, sourcesKey)
		}
		if strings.HasPrefix(key, "backup.") { // the other keys depend on it
			r.unknown = append(r.unknown, slices.Collect(maps.Keys(backupValues(inventory.Backup{})))...)
		}
	}
	escapeVariables(&root)
	if err := r.hideSecrets(&root, "", ensembleID); err != nil {
		return Revision{}, err
	}
	for i, host := range value(&root, "hosts").Content {
		if err := r.hideSecrets(host, fmt.Sprintf("_%d", i+1), ensembleID); err != nil {
			return Revision{}, err
		}
	}
	var text bytes.Buffer
	enc := yaml.NewEncoder(&text)
	enc.SetIndent(2)
	if err := enc.Encode(&root); err != nil {
		return Revision{}, err
	}
	r.Inventory = text.String()
	if values, err := r.values(); err == nil { // otherwise a comparison reports that
		r.Values = withShared(values)
	}
	return r, nil
}

var versionLine = regexp.MustCompile(`(?m)^version: .*\n`)

// Pinned returns a revision with the settings of r, but with another pinned version. It is done if r is.
func (r Revision) Pinned(version string) (Revision, error) {
	version = strings.TrimLeft(version, "vV")
	if !inventory.IsVersion(version) { // the first releases have no number
		return r, nil
	}
	values, err := r.values()
	for _, own := range values {
		own[versionKey] = version
	}
	text := "version: " + version + "\n" + versionLine.ReplaceAllString(r.Inventory, "")
	return Revision{Inventory: text, Secrets: r.Secrets, Values: withShared(values), Done: r.Done}, err
}

// portable returns a copy of an inventory that means the same in any directory. It lacks the operator's own passwords.
func portable(inv *inventory.Inventory, servers []inventory.Server) inventory.Inventory {
	out := *inv
	out.Hosts = slices.Clone(inv.Hosts)
	out.SSH.Password, out.SSH.SudoPassword, out.SSH.Client = inventory.Secret{}, inventory.Secret{}, "" // earlier releases refuse that key
	for i := range out.Hosts {
		h := &out.Hosts[i]
		h.SSH.Password, h.SSH.SudoPassword, h.SSH.Client = inventory.Secret{}, inventory.Secret{}, ""
		if h.LeaderPriority != nil { // earlier releases refuse an unknown key of a host, but not one of zoo.cfg
			h.Config, h.LeaderPriority = h.Config.With(inventory.Config{{Key: preference.Setting, Value: strconv.Itoa(*h.LeaderPriority)}}), nil
		}
	}
	if isRelative(out.Paths) || slices.ContainsFunc(out.Hosts, func(h inventory.Host) bool { return isRelative(h.Paths) }) {
		out.Paths = inventory.Paths{}
		for i := range out.Hosts {
			out.Hosts[i].Paths = servers[i].Paths
		}
	}
	out.Paths.AllowVolatile = false // earlier releases refuse that key, and servers that are installed do not need it
	for i, h := range inv.Hosts {
		out.Hosts[i].Paths.AllowVolatile = false
		if isRelative(inventory.Paths{BaseDir: cmp.Or(h.Backup.Dir, inv.Backup.Dir)}) && servers[i].Backup.IsEnabled() {
			out.Hosts[i].Backup.Dir = servers[i].Backup.Dir
		}
	}
	return out
}

func isRelative(p inventory.Paths) bool {
	return slices.ContainsFunc([]string{p.BaseDir, p.Binary, p.ConfDir, p.DataDir, p.DataLogDir, p.LogDir}, func(dir string) bool {
		return dir != "" && dir[0] != '/' && dir[0] != '~'
	})
}

// value returns the value of a key in a mapping, or an empty node.
func value(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return &yaml.Node{}
}

// escapeVariables keeps values from being expanded a second time. The command for a password is never expanded.
func escapeVariables(n *yaml.Node) {
	n.Value = strings.ReplaceAll(n.Value, "${", "$${")
	for i, child := range n.Content {
		key := ""
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			key = n.Content[i-1].Value
		}
		if key != "password" && key != "previousPassword" || value(child, "command").Value == "" {
			escapeVariables(child)
		}
	}
}

// hideSecrets replaces the secrets under the key config of a mapping, and its backup.copy, by variables whose names end with
// suffix.
func (r *Revision) hideSecrets(mapping *yaml.Node, suffix, ensembleID string) error {
	settings := value(mapping, "config").Content
	for i := 0; i+1 < len(settings); i += 2 {
		if key, node := settings[i].Value, settings[i+1]; secret.In(key, node.Value) {
			if err := r.hide(key, node, suffix, ensembleID); err != nil {
				return err
			}
		}
	}
	if node := value(value(mapping, "backup"), "copy"); node.Value != "" {
		node.Value = strings.TrimSpace(node.Value)
		return r.hide(copyKey, node, suffix, ensembleID)
	}
	return nil
}

func (r *Revision) hide(key string, node *yaml.Node, suffix, ensembleID string) error {
	hash, err := Hash(ensembleID, key, node.Value)
	if err != nil {
		return err
	}
	name := variable(key) + suffix
	r.Secrets[name] = hash
	r.hashes[inventory.Setting{Key: strings.TrimPrefix(key, "zookeeper."), Value: strings.ReplaceAll(node.Value, "$${", "${")}] = r.Secrets[name]
	*node = yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: "${" + name + "}"}
	return nil
}

// Hash returns the salted hash by which a record recognizes the secret value of a key.
func Hash(ensembleID, key, value string) (string, error) {
	sum, err := pbkdf2.Key(sha256.New, value, []byte(ensembleID+key), hashRounds, 16)
	return hex.EncodeToString(sum), err
}

// variable returns the name of the environment variable for a key of zoo.cfg.
func variable(key string) string { return "ZKCTL_" + unfit.ReplaceAllString(strings.ToUpper(key), "_") }

var unfit = regexp.MustCompile(`[^A-Z0-9]`)

// resolved has the results of [Revision.Servers], because a run compares the same revisions many times.
var resolved sync.Map

// Servers returns the servers of the revision, which must not be changed. The value of each secret is its hash.
func (r Revision) Servers() ([]inventory.Server, error) {
	once, _ := resolved.LoadOrStore(fmt.Sprint(r.Number, r.Secrets, r.Inventory), sync.OnceValues(func() ([]inventory.Server, error) {
		inv, err := r.Parse()
		if err != nil {
			return nil, err
		}
		return inv.Resolve(nil)
	}))
	return once.(func() ([]inventory.Server, error))()
}

// Parse returns the inventory of the revision. The value of each secret under config is its hash.
func (r Revision) Parse() (*inventory.Inventory, error) {
	lookup := func(name string) (string, bool) {
		hash, ok := r.Secrets[name]
		return hash, ok
	}
	return inventory.Parse(inventory.Options{LookupEnv: lookup, Home: "/~"},
		inventory.Source{Name: fmt.Sprintf("revision %d", r.Number), Dir: "/", Text: []byte(r.Inventory)})
}

// Newest returns the most recent of the lists that several hosts have. A host that was away has an older one. Hosts that a
// recovery has given up may have gone on with revisions of their own, so the later recovery counts before the numbers.
func Newest(all ...[]Revision) []Revision {
	var best []Revision
	for _, list := range all {
		if len(list) > 0 && (len(best) == 0 || newer(list, best)) {
			best = list
		}
	}
	return best
}

func newer(a, b []Revision) bool {
	if order := missedRecovery(a, b).Compare(missedRecovery(b, a)); order != 0 {
		return order > 0
	}
	return a[len(a)-1].after(b[len(b)-1])
}

// missedRecovery returns the time of the last recovery in list if other lacks it, or else zero. other may have dropped it only
// because it keeps no revision of that age.
func missedRecovery(list, other []Revision) time.Time {
	r := lists.Last(list, Revision.recovers)
	if r.Number < other[0].Number && len(other) >= keep || slices.ContainsFunc(other, func(o Revision) bool { return o.Number == r.Number && o.Time.Equal(r.Time) && o.recovers() }) {
		return time.Time{}
	}
	return r.Time
}

func (r Revision) recovers() bool { return strings.HasPrefix(r.Command+" ", "zkctl recover ") }

func (r Revision) sameFiles(o Revision) bool {
	return r.Files != nil && r.Author == o.Author && slices.Equal(r.Files, o.Files)
}

func (r Revision) after(o Revision) bool {
	order := cmp.Or(cmp.Compare(r.Number, o.Number), r.Time.Compare(o.Time))
	return order > 0 || order == 0 && r.Done && !o.Done
}

// Add returns the list with next as its last revision. If that has the same settings already, it is only marked as done
// if next is. A revision that its author did not finish is replaced by the author's next one.
func Add(list []Revision, next Revision) ([]Revision, error) {
	if len(list) == 0 {
		next.Number = 1
		return []Revision{next}, nil
	}
	list = slices.Clone(list)
	last := &list[len(list)-1]
	same, err := Same(*last, next)
	if err != nil {
		return nil, err
	}
	if same {
		if !last.Done && !last.sameFiles(next) { // the interrupted run may not have edited its files
			last.Files = nil
		}
		last.Done = last.Done || next.Done
		return list, nil
	}
	if !last.recovers() { // its history is in force, also if the run did not finish
		list = withoutAbandoned(list, next.Author)
	}
	next.Number, next.EarlierUnknown = last.Number+1, len(list) == 0 && last.EarlierUnknown
	if list = append(list, next); len(list) > keep {
		list = list[len(list)-keep:]
		list[0].EarlierUnknown = true
	}
	return list, nil
}

// withoutAbandoned returns the list without its last revision if that is the author's own and was not finished.
func withoutAbandoned(list []Revision, author string) []Revision {
	if n := len(list); n > 0 && !list[n-1].Done && list[n-1].Author == author {
		return list[:n-1]
	}
	return list
}

// WithMembers returns a copy of an inventory with the members of the revision. Its purge keeps what either of them keeps.
// The revision comes from a host, so it cannot name keys, bastions or anything else on the operator's machine.
func (r Revision) WithMembers(own *inventory.Inventory) (*inventory.Inventory, error) {
	current, err := r.Parse()
	if err != nil {
		return nil, err
	}
	now, err1 := current.Resolve(nil)
	before, err2 := own.Resolve(nil)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	remote := slices.ContainsFunc(before, func(v inventory.Server) bool { return v.Connection != inventory.ConnectLocal })
	var most inventory.Purge // for a new name, which may be that of a renamed host
	for _, v := range before {
		most.Keep, most.KeepFor = max(most.Keep, v.Purge.Keep), max(most.KeepFor, v.Purge.KeepFor)
	}
	out := *own
	out.Hosts = nil
	for i, recorded := range current.Hosts {
		h, purge := recorded, most
		h.Connection, h.TLS, h.SSH = now[i].Connection, inventory.TLS{}, inventory.SSH{User: h.SSH.User, Port: h.SSH.Port}
		at := slices.IndexFunc(before, func(v inventory.Server) bool { return v.Name == now[i].Name })
		if at >= 0 {
			h.Settings, purge = own.Hosts[at].Settings, before[at].Purge
		} else if remote && h.Connection == inventory.ConnectLocal {
			return nil, errors.New(now[i].Name + " is on the machine of another operator")
		}
		if at < 0 || before[at].Address != now[i].Address {
			h.SSH.Address = recorded.SSH.Address
		}
		h.Ports.Quorum, h.Ports.Election = now[i].Ports.Quorum, now[i].Ports.Election
		h.Purge.Keep, h.Purge.KeepFor = max(purge.Keep, now[i].Purge.Keep), max(purge.KeepFor, now[i].Purge.KeepFor)
		out.Hosts = append(out.Hosts, h)
	}
	return &out, nil
}
