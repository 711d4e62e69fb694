package apache

import (
	"iter"
	"slices"
	"strings"
	"sync"
)

// A Key describes a key of zoo.cfg.
type Key struct {
	Name string // one that ends with a dot stands for all other names with that prefix
	Type Type   // what an inventory demands; "" if it does not check or list the key
	From Place
	// Since is the first release that reads the key, or Never. Of several branches it names the oldest, so that in
	// doubt a key stays in force. "" counts as 3.5.0.
	Since    string
	Min, Max int64  // the numbers that the server takes; without Max, up to the largest port or int of Java
	Words    string // the texts that the server takes, separated by blanks; "" for all
	Hex      bool   // read with Integer.getInteger or Long.getLong, which also take hexadecimal and octal numbers
	Invalid  Fallback
	Unseen   bool   // clients and other servers do not notice if the value changes
	NoEffect string // why the key has no effect in zkctl's server, or ""
}

// Never is the first release of a key that only zkctl has.
const Never = "never"

// A Type is the type of a key's value.
type Type string

// The types of values.
const (
	Text     Type = "text"
	Int      Type = "int"   // any whole number; -1 often means off
	Count    Type = "count" // a whole number, 1 or more
	Float    Type = "float"
	Bool     Type = "bool" // true or false
	YesNo    Type = "yesno"
	Port     Type = "port"
	Host     Type = "host"     // a host name or an IP address to bind
	Interval Type = "interval" // hours, or a number with a unit
)

// A Place is where Apache ZooKeeper reads a key. zkctl's server reads all keys from zoo.cfg too.
type Place int

// The places of a key.
const (
	FileOrFlag Place = iota // zoo.cfg, or the Java command line with the prefix "zookeeper."
	File                    // only zoo.cfg
	Flag                    // only the Java command line, without the prefix
)

// A Fallback is what the server does about an invalid value. All but Refuse are a warning.
type Fallback int

// The fallbacks of a key.
const (
	Refuse Fallback = iota // it does not start
	UseDefault
	UseMin // Min for a number that is too small, and otherwise the default
	UseFalse
	UseTrue
	UseRest // the valid items of a list
)

// IsFamily reports whether k stands for all names with a prefix.
func (k Key) IsFamily() bool { return strings.HasSuffix(k.Name, ".") }

// Keys returns all keys, in the order in which they are shown.
func Keys() iter.Seq[Key] { return slices.Values(keys) }

var keyIndex = sync.OnceValue(func() map[string]int {
	index := make(map[string]int, len(keys))
	for i := range keys {
		index[keys[i].Name] = i
	}
	return index
})

// KeyOf returns the key with a name, or else its family. It returns the zero value for an unknown name.
func KeyOf(name string) Key {
	for _, candidate := range []string{name, name[:strings.IndexByte(name, '.')+1]} {
		if i, ok := keyIndex()[candidate]; ok {
			return keys[i]
		}
	}
	return Key{}
}
