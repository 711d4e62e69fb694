package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/secret"
)

// places has the nodes of an inventory's values by path, such as hosts[1].ports.client.
type places struct {
	values map[string]*node
	keys   map[string]*node
}

// at returns the node of the first path that is set, or nil. It works on a nil receiver.
func (p *places) at(paths ...string) *node {
	if p == nil {
		return nil
	}
	for _, path := range paths {
		if n := p.values[path]; n != nil {
			return n
		}
	}
	return nil
}

// decoder fills an Inventory from a tree by the yaml and jsonschema tags of its types.
type decoder struct {
	r        *report
	places   *places
	keyPaths map[string][]string // key -> its valid paths
	zoo      *keySet
}

// treeDecoder is implemented by types that decode themselves.
type treeDecoder interface {
	decodeTree(d *decoder, n *node, path string)
}

func newDecoder(r *report) *decoder {
	return &decoder{
		r:        r,
		places:   &places{values: make(map[string]*node), keys: make(map[string]*node)},
		keyPaths: make(map[string][]string),
		zoo:      zooKeys(),
	}
}

// field is one key of a mapping: its name, tags and where its value goes.
type field struct {
	name  string
	rules []string // rules of the jsonschema tag
	value reflect.Value
}

// fields returns the keys of a struct, including inlined ones.
func fields(v reflect.Value) []field {
	var out []field
	for i := range v.NumField() {
		f := v.Type().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case f.Anonymous:
			out = append(out, fields(v.Field(i))...)
		case f.IsExported() && name != "-":
			out = append(out, field{name, strings.Split(f.Tag.Get("jsonschema"), ","), v.Field(i)})
		}
	}
	return out
}

// addKeyPaths adds the valid paths of every key below t.
func (d *decoder) addKeyPaths(t reflect.Type, prefix string) {
	for _, f := range fields(reflect.New(t).Elem()) {
		path := prefix + f.name
		d.keyPaths[f.name] = append(d.keyPaths[f.name], path)
		ft := f.value.Type()
		if ft.Kind() == reflect.Slice && ft.Elem().Kind() == reflect.Struct && ft != reflect.TypeFor[Config]() {
			ft, path = ft.Elem(), path+"[]"
		}
		if ft.Kind() == reflect.Struct {
			d.addKeyPaths(ft, path+".")
		}
	}
}

// value decodes n into v, which must be settable.
func (d *decoder) value(n *node, path string, rules []string, v reflect.Value) {
	d.places.values[path] = n
	if own, ok := v.Addr().Interface().(treeDecoder); ok {
		own.decodeTree(d, n, path)
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		d.mapping(n, path, v)
	case reflect.Slice:
		d.list(n, path, v)
	case reflect.Pointer:
		target := reflect.New(v.Type().Elem())
		d.value(n, path, rules, target.Elem())
		v.Set(target)
	case reflect.Int:
		d.number(n, path, rules, v)
	case reflect.Bool:
		d.boolean(n, path, v)
	case reflect.String:
		d.text(n, path, rules, v)
	}
}

func (d *decoder) mapping(n *node, path string, v reflect.Value) {
	if n.kind == null {
		return
	}
	if n.kind != mapping {
		d.r.fault(n, "", "%s must be a mapping of keys, not %s", displayPath(path), n.describe())
		return
	}
	known := make(map[string]field)
	var names []string
	for _, f := range fields(v) {
		known[f.name] = f
		names = append(names, f.name)
	}
	for _, p := range n.pairs {
		f, ok := known[p.key.text]
		if !ok {
			d.unknown(p.key, path, names)
			continue
		}
		at := join(path, f.name)
		d.places.keys[at] = p.key
		d.value(p.value, at, f.rules, f.value)
	}
}

// unknown reports an unknown key and suggests the most likely one.
func (d *decoder) unknown(key *node, path string, names []string) {
	if key.bad {
		return
	}
	hint := didYouMean(cmp.Or(synonym(key.text), key.text), names)
	if hint == "" {
		hint = d.whereKeyBelongs(key.text)
	}
	hint = cmp.Or(hint, "valid keys: "+strings.Join(slices.Sorted(slices.Values(names)), ", "))
	if path == "" {
		d.r.fault(key, hint, "unknown key %q", key.text)
		return
	}
	d.r.fault(key, hint, "unknown key %q under %s", key.text, displayPath(path))
}

// whereKeyBelongs returns where a misplaced key belongs, or "".
func (d *decoder) whereKeyBelongs(key string) string {
	if len(d.keyPaths) == 0 {
		d.addKeyPaths(reflect.TypeFor[Inventory](), "")
	}
	if known := closest(key, slices.Sorted(maps.Keys(d.keyPaths))); known != "" && len(key) > 1 {
		return "it belongs at " + d.keyPaths[known][0]
	}
	switch near := closest(key, d.zoo.withReserved()); {
	case near == "":
		return ""
	case insteadOf(near) != "":
		return insteadOf(near)
	default:
		return "the zoo.cfg key " + near + " belongs under config"
	}
}

// synonym returns the key for a word that other tools use, or "".
func synonym(word string) string {
	switch strings.ToLower(word) {
	case "myid", "serverid", "sid":
		return "id"
	case "host", "hostname", "ip":
		return "address"
	case "servers", "nodes", "members":
		return "hosts"
	case "proxyjump", "jumphost", "jump", "bastion":
		return "bastions"
	case "keypath", "keyfile", "privatekey", "identityfile":
		return "identityFiles"
	case "cafile", "cacert":
		return "ca"
	case "type", "peertype":
		return "role"
	case "snapretaincount", "retain", "retention":
		return "keep"
	case "directory", "folder":
		return "dir"
	case "cluster", "ensemble":
		return "name"
	}
	return ""
}

func (d *decoder) list(n *node, path string, v reflect.Value) {
	if n.kind == null {
		return
	}
	if n.kind != sequence {
		d.r.fault(n, "start each entry with a dash", "%s must be a list, not %s", displayPath(path), n.describe())
		return
	}
	for i, item := range n.items {
		element := reflect.New(v.Type().Elem()).Elem()
		d.value(item, path+"["+strconv.Itoa(i)+"]", nil, element)
		v.Set(reflect.Append(v, element))
	}
}

// scalarText returns the text of a scalar value. Other values are faults.
func (d *decoder) scalarText(n *node, path, want string) (string, bool) {
	switch n.kind {
	case scalar:
		return n.text, !n.bad
	case null:
		hint := "remove the key to use the default"
		if strings.HasPrefix(n.text, "&") || strings.HasPrefix(n.text, "!") {
			hint = fmt.Sprintf("write it in quotes: %q", n.text)
		}
		d.r.fault(n, hint, "%s has no value", displayPath(path))
	default:
		d.r.fault(n, "", "%s must be %s, not %s", displayPath(path), want, n.describe())
	}
	return "", false
}

func (d *decoder) number(n *node, path string, rules []string, v reflect.Value) {
	text, ok := d.scalarText(n, path, "a whole number")
	if !ok {
		return
	}
	i, err := strconv.Atoi(text)
	if err != nil {
		d.r.fault(n, "", "%s must be a whole number, not %q", displayPath(path), text)
		return
	}
	low, hasLow := rule(rules, "minimum")
	high, hasHigh := rule(rules, "maximum")
	switch l, h := atoi(low), atoi(high); {
	case hasLow && hasHigh && (i < l || i > h):
		d.r.fault(n, "", "%s must be %s to %s, not %d", displayPath(path), low, high, i)
	case hasLow && i < l:
		d.r.fault(n, "", "%s must be at least %s, not %d", displayPath(path), low, i)
	default:
		v.SetInt(int64(i))
	}
}

func (d *decoder) boolean(n *node, path string, v reflect.Value) {
	text, ok := d.scalarText(n, path, "true or false")
	if !ok {
		return
	}
	switch text {
	case "true", "True", "TRUE":
		v.SetBool(true)
	case "false", "False", "FALSE":
		v.SetBool(false)
	default:
		hint := ""
		switch strings.ToLower(text) {
		case "yes", "on", "y", "1":
			hint = "did you mean true?"
		case "no", "off", "n", "0":
			hint = "did you mean false?"
		}
		d.r.fault(n, hint, "%s must be true or false, not %q", displayPath(path), text)
	}
}

func (d *decoder) text(n *node, path string, rules []string, v reflect.Value) {
	text, ok := d.scalarText(n, path, "a string")
	if !ok {
		return
	}
	if text == "" {
		d.r.fault(n, "remove the key to use the default", "%s is empty", displayPath(path))
		return
	}
	if strings.ContainsFunc(text, isControl) {
		d.r.fault(n, "", "%s contains a line break or control character", displayPath(path))
		return
	}
	if words := ruleValues(rules, "enum"); len(words) > 0 && !slices.Contains(words, text) {
		d.r.fault(n, didYouMean(text, words), "%s must be %s, not %q", displayPath(path), strings.Join(words, " or "), text)
		return
	}
	if pattern, ok := rule(rules, "pattern"); ok && !regexp.MustCompile(pattern).MatchString(text) {
		d.r.fault(n, "", "%s %q contains characters that are not allowed (it must match %s)", displayPath(path), text, pattern)
		return
	}
	d.warnLookalike(n, path)
	v.SetString(text)
}

// warnLookalike warns if a value has characters that only look like ASCII.
func (d *decoder) warnLookalike(n *node, path string) {
	if sign, found := n.lookalike(); found {
		d.r.warn(n, "use the ASCII character if that is what you mean", "%s has %s", displayPath(path), sign)
	}
}

func (s *Strings) decodeTree(d *decoder, n *node, path string) {
	for i, item := range n.oneOrMany() {
		var text string
		d.value(item, path+"["+strconv.Itoa(i)+"]", nil, reflect.ValueOf(&text).Elem())
		*s = append(*s, text)
	}
}

func (b *Bastions) decodeTree(d *decoder, n *node, path string) {
	for i, item := range n.oneOrMany() {
		var one Bastion
		at := path + "[" + strconv.Itoa(i) + "]"
		d.places.values[at] = item
		if item.kind == scalar {
			if item.bad {
				continue
			}
			one = d.bastion(item, at)
		} else {
			d.mapping(item, at, reflect.ValueOf(&one).Elem())
			if one.Address == "" && d.places.at(at+".address") == nil {
				d.r.fault(item, "", "%s has no address", displayPath(at))
			}
		}
		*b = append(*b, one)
	}
}

// bastion parses the short form of a bastion.
func (d *decoder) bastion(n *node, path string) Bastion {
	l, err := parseLogin(n.text)
	if err != nil {
		d.r.fault(n, "", "%s: %v", displayPath(path), err)
	}
	return Bastion{User: l.User, Address: l.Address, Port: l.Port}
}

func (t *Duration) decodeTree(d *decoder, n *node, path string) {
	text, ok := d.scalarText(n, path, "a time such as 10s")
	if !ok {
		return
	}
	v, err := humanize.ParseDuration(text)
	switch {
	case err != nil:
		hint := ""
		if _, bare := strconv.Atoi(text); bare == nil {
			hint = "did you mean " + text + "s?"
		}
		d.r.fault(n, hint, "%s must be a time such as 10s or 1m30s, not %q", displayPath(path), text)
	case v < time.Second || v > 24*time.Hour:
		d.r.fault(n, "", "%s must be 1s to 24h, not %s", displayPath(path), text)
	default:
		*t = Duration(v)
	}
}

func (s *Schedule) decodeTree(d *decoder, n *node, path string) {
	var text string
	d.text(n, path, nil, reflect.ValueOf(&text).Elem())
	if text == "" {
		return
	}
	if err := Schedule(text).Check(); err != nil {
		d.r.fault(n, didYouMean(text, []string{"hourly", "daily", "weekly"}), "%s: %v", displayPath(path), err)
		return
	}
	*s = Schedule(text)
}

func (c *Config) decodeTree(d *decoder, n *node, path string) {
	switch n.kind {
	case null:
		return
	case mapping:
	default:
		d.r.fault(n, "", "%s must be a mapping of zoo.cfg keys, not %s", displayPath(path), n.describe())
		return
	}
	for _, p := range n.pairs {
		at := join(path, p.key.text)
		d.places.values[at], d.places.keys[at] = p.value, p.key
		if s, ok := d.setting(p, at); ok {
			*c = append(*c, s)
		}
	}
}

// setting reads one zoo.cfg key.
func (d *decoder) setting(p pair, path string) (Setting, bool) {
	key := p.key.text
	if hint := insteadOf(key); hint != "" {
		d.r.fault(p.key, hint, "zkctl writes %s itself", key)
		return Setting{}, false
	}
	if p.key.bad {
		return Setting{}, false
	}
	if !d.zoo.spelling.MatchString(key) {
		d.r.fault(p.key, "", "%q is not a zoo.cfg key", key)
		return Setting{}, false
	}
	value, ok := d.scalarText(p.value, path, "a single value")
	if !ok {
		return Setting{}, false
	}
	value = strings.TrimSpace(value)
	if strings.ContainsFunc(value, isControl) {
		d.r.fault(p.value, "", "%s contains a line break or control character", displayPath(path))
		return Setting{}, false
	}
	if !d.zoo.known(key) {
		d.unknownZooKey(p.key)
	}
	if wrong := d.zoo.check(key, value); wrong != "" {
		d.r.fault(p.value, "", "%s", wrong)
		return Setting{}, false
	}
	if !secret.Key(key) {
		d.warnLookalike(p.value, path)
	}
	return Setting{key, value}, true
}

// unknownZooKey warns about an unknown key. It is not a fault, because Apache ZooKeeper accepts any key and turns it
// into a Java property.
func (d *decoder) unknownZooKey(key *node) {
	hint := didYouMean(strings.TrimPrefix(key.text, javaPrefix), d.zoo.withReserved())
	d.r.warn(key, hint, "%q is not a zoo.cfg key that zkctl knows; it is written unchanged", key.text)
}

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

// displayPath returns the part of a path that messages show. The position in the file already shows the rest.
func displayPath(path string) string {
	if path == "" {
		return "an inventory"
	}
	if i := strings.LastIndexByte(path, ']'); i >= 0 && i < len(path)-1 {
		return strings.TrimPrefix(path[i+1:], ".")
	}
	if i := strings.LastIndexByte(path, '['); i >= 0 {
		if path[:i] == "hosts" {
			return "a host"
		}
		return "an entry of " + path[:i]
	}
	return path
}

// rule returns the value of one rule of a jsonschema tag.
func rule(rules []string, name string) (string, bool) {
	values := ruleValues(rules, name)
	return cmp.Or(values...), len(values) > 0
}

// ruleValues returns the values of all rules with a name.
func ruleValues(rules []string, name string) (values []string) {
	for _, r := range rules {
		if k, v, _ := strings.Cut(r, "="); k == name {
			values = append(values, v)
		}
	}
	return values
}

// atoi parses a number from a struct tag, which is always valid.
func atoi(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// oneOrMany returns the items of a list. Any other value stands for a list of itself.
func (n *node) oneOrMany() []*node {
	if n.kind == sequence || n.kind == null {
		return n.items
	}
	return []*node{n}
}

// isControl reports whether r is a control character of ASCII.
func isControl(r rune) bool { return r < ' ' || r == 0x7f }
