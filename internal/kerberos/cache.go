package kerberos

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/zkctl/zkctl/internal/limit"
)

// A ticketCache is the file that kinit writes. The parser of gokrb5 is not used, since it allocates whatever a damaged file
// asks for.
type ticketCache struct {
	owner   principal
	tickets map[principal]*ticket // by service
}

// cachePath returns the file of a ticket cache; for "", of the default one.
func cachePath(name string, c *Config) (string, error) {
	name = cmp.Or(name, os.Getenv("KRB5CCNAME"), c.first("libdefaults default_ccache_name"), "/tmp/krb5cc_%{uid}")
	uid := strconv.Itoa(os.Getuid())
	name = strings.NewReplacer("%{uid}", uid, "%{USERID}", uid, "%{euid}", strconv.Itoa(os.Geteuid()), "%{TEMP}", os.TempDir()).Replace(name)
	switch kind, rest, _ := strings.Cut(name, ":"); kind {
	case "DIR":
		if file, ok := strings.CutPrefix(rest, ":"); ok {
			return file, nil
		}
		primary, _ := limit.ReadFile(filepath.Join(rest, "primary"), limit.Settings) // without it, the name is tkt
		return filepath.Join(rest, cmp.Or(strings.TrimSpace(string(primary)), "tkt")), nil
	case "KEYRING", "KCM", "API", "MEMORY", "MSLSA":
		return "", fmt.Errorf("the ticket cache %s is not a file: run export KRB5CCNAME=FILE:$HOME/.krb5cc and kinit, or use a keytab", name)
	}
	return filePath(name), nil
}

func readCache(name string, c *Config) (*ticketCache, error) {
	path, err := cachePath(name, c)
	if err != nil {
		return nil, err
	}
	data, err := limit.ReadFile(path, limit.Keys)
	if err != nil {
		return nil, fmt.Errorf("no Kerberos ticket: %w: run kinit, or use a keytab", err)
	}
	cache, err := parseCache(data)
	if err != nil {
		return nil, fmt.Errorf("ticket cache %s: %w: run kinit", path, err)
	}
	return cache, nil
}

// parseCache parses version 4 of the format, which MIT, Heimdal and Java write.
func parseCache(data []byte) (cache *ticketCache, err error) {
	defer contain(&err, "the file")
	r := &cacheReader{rest: data}
	if r.short() != 0x0504 {
		return nil, errors.New("the file is not a ticket cache of version 4")
	}
	r.take(r.short()) // the header
	cache = &ticketCache{owner: r.principal(), tickets: make(map[principal]*ticket)}
	for len(r.rest) > 0 && !r.failed {
		t := &ticket{client: r.principal(), service: r.principal()}
		t.key = types.EncryptionKey{KeyType: int32(r.short()), KeyValue: r.data()}
		issued, start := r.long(), r.long()
		t.start, t.end, t.renewUntil = time.Unix(cmp.Or(start, issued), 0), time.Unix(r.long(), 0), time.Unix(r.long(), 0)
		r.take(5)     // is_skey and flags
		for range 2 { // addresses and authorization data
			for n := r.long(); n > 0 && !r.failed; n-- {
				r.short()
				r.data()
			}
		}
		encoded := r.data()
		r.data() // the second ticket
		// Entries with settings have no ticket.
		if t.client == cache.owner && t.wire.Unmarshal(encoded) == nil {
			t.service.realm = cmp.Or(t.service.realm, t.wire.Realm)
			cache.tickets[t.service] = t
		}
	}
	if r.failed {
		return nil, errors.New("the file is cut off")
	}
	return cache, nil
}

// A cacheReader returns zero values after the end of its data.
type cacheReader struct {
	rest   []byte
	failed bool
}

func (r *cacheReader) take(n int64) []byte {
	if n > int64(len(r.rest)) {
		r.rest, r.failed = nil, true
		return make([]byte, 4)
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *cacheReader) short() int64 { return int64(binary.BigEndian.Uint16(r.take(2))) }
func (r *cacheReader) long() int64  { return int64(binary.BigEndian.Uint32(r.take(4))) }
func (r *cacheReader) data() []byte { return r.take(r.long()) }

func (r *cacheReader) principal() principal {
	r.long() // the type of the name
	n, realm := r.long(), string(r.data())
	var parts []string
	for ; n > 0 && !r.failed; n-- {
		parts = append(parts, string(r.data()))
	}
	return principal{strings.Join(parts, "/"), realm}
}
