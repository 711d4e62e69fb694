package kerberos

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// ReadConfig reads the krb5.conf of another machine. read returns the text of a file, and list the names in a directory.
func ReadConfig(file string, read func(string) string, list func(string) []string) (*Config, error) {
	r := newConfigReader(file)
	r.include = func(directive, name string) error {
		if r.files++; r.files > maxFiles {
			return fmt.Errorf("%s: the files include each other: remove an include line", name)
		}
		if directive == "include" {
			return r.parse(name, []byte(read(name)))
		}
		for _, entry := range list(name) {
			if !includedName.MatchString(entry) {
				continue
			}
			if err := r.include("include", path.Join(name, entry)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := r.include("include", file); err != nil {
		return nil, err
	}
	return r.finish()
}

// DefaultKeytab returns the path in default_keytab_name, or "".
func (c *Config) DefaultKeytab() string { return filePath(c.first("libdefaults default_keytab_name")) }

// AvoidsAES returns the setting with which clients get session keys of other types than AES, or "". A KDC takes the first
// type in the client's list that it supports.
func (c *Config) AvoidsAES() string {
	isAES := func(name string) bool {
		return strings.HasPrefix(strings.TrimPrefix(name, "+"), "aes") || slices.Contains([]string{"default", "17", "18", "19", "20"}, name)
	}
	ordered := true // the first list that is set is the one that clients send
	for _, key := range []string{"default_tgs_enctypes", "permitted_enctypes"} {
		value := c.first("libdefaults " + key)
		names := strings.Fields(strings.ReplaceAll(strings.ToLower(value), ",", " "))
		if len(names) == 0 {
			continue
		}
		if at := slices.IndexFunc(names, isAES); at < 0 || ordered && at > 0 {
			return key + " = " + value
		}
		ordered = false
	}
	return ""
}

// LacksAES reports whether a keytab has keys, and none of them is for AES.
func LacksAES(keytab []byte) bool {
	all, err := parseKeytab(keytab)
	return err == nil && len(all) > 0 && !slices.ContainsFunc(all, func(k key) bool { return checkSessionKey(k.secret) == nil })
}
