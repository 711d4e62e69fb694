package config

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
)

// Source is a place outside of zoo.cfg that sets Java system properties. Later sources override
// earlier ones, and so do later properties of a source. A key in zoo.cfg overrides the property of
// that name, as with Apache ZooKeeper. The exceptions are names that Apache ZooKeeper only reads
// from the Java command line, such as jute.maxbuffer: for them the source overrides zoo.cfg. See
// [Config.Explain].
type Source struct {
	// Name is the name in messages: "-D", or an environment variable.
	Name string
	// Java is true for options of a JVM. Names then need Apache's spelling, with or without
	// "zookeeper.", and names of other programs are ignored. Otherwise the prefix is optional, and
	// an unknown name causes a warning.
	Java bool
	// Properties in order; their lines are ignored.
	Properties []Property
}

// Origin is the place where a value was set.
type Origin struct {
	// Name is a file or the name of a [Source]; "" when the value is the default.
	Name string
	// Line in the file, from 1; 0 if there is none.
	Line int
}

// String returns file:line, the source's name, or "default".
func (o Origin) String() string {
	switch {
	case o.Name == "":
		return "default"
	case o.Line == 0:
		return o.Name
	}
	return fmt.Sprintf("%s:%d", o.Name, o.Line)
}

// given is a value for a key, with its origin.
type given struct {
	value  string
	origin Origin
	own    bool // meant for this server, not for a JVM (see Source.Java)
}

const javaPrefix = "zookeeper."

// javaProperty returns the Java system property that sets a key, or "".
func javaProperty(key string) string {
	switch from := apache.KeyOf(key).From; {
	case from == apache.Flag:
		return key
	case from == apache.File || isMemberKey(key):
		return ""
	case key == "syncEnabled":
		return javaPrefix + "observer.syncEnabled"
	}
	return javaPrefix + key
}

// keyOf returns the key that a property of a source sets. If there is none, it returns a warning,
// which may be empty.
func keyOf(name string, java bool) (key, problem, do string) {
	bare, prefixed := strings.CutPrefix(name, javaPrefix)
	switch {
	case name == javaProperty("syncEnabled"):
		return "syncEnabled", "", ""
	case name == "fsync.warningthresholdms": // the only one that Apache reads with and without the prefix
		return name, "", ""
	case known(name) && javaProperty(name) == name, prefixed && known(bare) && javaProperty(bare) == name:
		return bare, "", ""
	case known(bare) && javaProperty(bare) != "" && !java:
		return bare, "", ""
	case known(bare) && javaProperty(bare) == "" && (prefixed || !java):
		return "", "is only read from zoo.cfg, as by Apache ZooKeeper", "write " + bare + "= in zoo.cfg"
	case known(bare) && javaProperty(bare) != "":
		return "", "is ignored, as by Apache ZooKeeper", "the name is " + javaProperty(bare)
	case prefixed || !java:
		return "", "is not a property of ZooKeeper and is ignored", didYouMean(bare, "remove it, or look for the name in the Administrator's Guide")
	}
	return "", "", ""
}

// stripPrefix removes the prefix from a key of zoo.cfg, with a warning.
func (r *reader) stripPrefix(p Property) Property {
	bare, prefixed := strings.CutPrefix(p.Key, javaPrefix)
	if !prefixed || !known(bare) || javaProperty(bare) == "" {
		return p
	}
	r.warn(p.Line, p.Key, "must be written without the prefix in this file; Apache ZooKeeper ignores it otherwise", "write "+bare)
	p.Key = bare
	return p
}

// addSources collects the values of the sources, before the file is applied.
func (r *reader) addSources(sources []Source) {
	for _, s := range sources {
		r.file = s.Name
		for _, p := range s.Properties {
			key, problem, do := keyOf(p.Key, s.Java)
			if key == "" {
				r.java[p.Key] = trim(p.Value)
			}
			switch {
			case key != "":
				r.sourceKeys = append(r.sourceKeys, key)
				r.cfg.given[key] = append(r.cfg.given[key], given{trim(p.Value), Origin{Name: s.Name}, !s.Java})
			case problem != "":
				r.warn(0, p.Key, problem, do)
			}
		}
	}
	r.file = r.cfg.File
}

// mergeSources merges the properties of the file with those of the sources. For each key it returns
// the value with the highest precedence.
func (r *reader) mergeSources(props []Property) []Property {
	for i, p := range props {
		inFile := given{value: p.Value, origin: Origin{r.file, p.Line}}
		outer := r.cfg.given[p.Key]
		if len(outer) == 0 || apache.KeyOf(p.Key).From != apache.Flag {
			r.cfg.given[p.Key] = append(outer, inFile)
			r.warnOverridden(p, outer)
			continue
		}
		winner := outer[len(outer)-1]
		if winner.value != p.Value {
			r.warn(p.Line, p.Key, fmt.Sprintf("is also set in %s, which wins: Apache ZooKeeper only reads it from there", winner.origin), "remove one of the two")
		}
		r.cfg.given[p.Key] = append([]given{inFile}, outer...)
		props[i] = Property{Key: p.Key, Value: winner.value}
	}
	done := map[string]bool{}
	for _, p := range props {
		done[p.Key] = true
	}
	for _, key := range r.sourceKeys {
		if !done[key] {
			props = append(props, Property{Key: key, Value: last(r.cfg.given[key]).value})
		}
		done[key] = true
	}
	return props
}

// warnOverridden warns if zoo.cfg overrides a value that was set for this server.
func (r *reader) warnOverridden(p Property, outer []given) {
	if len(outer) == 0 || !last(outer).own || last(outer).value == p.Value {
		return
	}
	lost := last(outer).origin.Name
	r.warn(p.Line, p.Key, fmt.Sprintf("is also set in %s, and this line wins, as with Apache ZooKeeper", lost), "remove this line for "+lost+" to have its effect")
}

func last(values []given) given { return values[len(values)-1] }

// findPosition returns the position of a finding about a key: the line if it is known, or the
// origin of the value with the highest precedence.
func (r *reader) findPosition(line int, key string) (string, int) {
	if values := r.cfg.given[key]; line == 0 && len(values) > 0 && r.file == r.cfg.File {
		origin := last(values).origin
		return origin.Name, origin.Line
	}
	return r.file, line
}
