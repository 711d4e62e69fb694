package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
)

// A key is an entry of a keytab.
type key struct {
	owner   principal
	version int
	secret  types.EncryptionKey
}

// keys are ordered by version, the newest first.
type keys []key

func parseKeytab(data []byte) (list keys, err error) {
	defer contain(&err, "the file")
	var table keytab.Keytab
	if table.Unmarshal(data) != nil {
		return nil, errors.New("the file is damaged, or not a keytab: copy it again, or export it with ktadd of kadmin")
	}
	for _, e := range table.Entries {
		owner := principal{strings.Join(e.Principal.Components, "/"), e.Principal.Realm}
		list = append(list, key{owner, int(e.KVNO), e.Key})
	}
	slices.SortStableFunc(list, func(a, b key) int { return cmp.Compare(b.version, a.version) })
	return list, nil
}

// filePath returns the path in the name of a keytab or a ticket cache.
func filePath(name string) string {
	for _, prefix := range []string{"FILE:", "WRFILE:", "file://", "file:"} {
		name = strings.TrimPrefix(name, prefix)
	}
	return name
}

// readKeys returns the keys of a principal. If it has no name, it is the one with the newest key.
func readKeys(path string, owner principal) (keys, error) {
	data, err := limit.ReadFile(filePath(path), limit.Keys)
	if err != nil {
		return nil, fmt.Errorf("read the keytab: %w", err)
	}
	all, err := parseKeytab(data)
	if err != nil {
		return nil, fmt.Errorf("keytab %s: %w", path, err)
	}
	var own keys
	var owners []string
	for _, k := range all {
		owner = cmp.Or(owner, k.owner)
		owners = append(owners, k.owner.String())
		if _, err := crypto.GetEtype(k.secret.KeyType); err == nil && k.owner == owner {
			own = append(own, k)
		}
	}
	slices.Sort(owners)
	switch {
	case len(own) > 0:
		return own, nil
	case slices.Contains(owners, owner.String()):
		return nil, fmt.Errorf("keytab %s has no key of a supported type for %s: export one of type aes256-cts", path, owner)
	}
	return nil, fmt.Errorf("keytab %s has no key for %s, only for %q: correct the principal, or use another keytab", path, owner,
		limit.List(slices.Compact(owners)))
}

// decrypt tries all keys of the right type, since the versions in keytabs from Active Directory are often wrong.
func (list keys) decrypt(data types.EncryptedData, usage uint32) ([]byte, bool) {
	for _, k := range list {
		if k.secret.KeyType != data.EType {
			continue
		}
		if plain, err := crypto.DecryptMessage(slices.Clone(data.Cipher), k.secret, usage); err == nil {
			return plain, true
		}
	}
	return nil, false
}

func (list keys) versions() []int {
	return slices.Compact(lists.Map(list, func(k key) int { return k.version }))
}
