package trees

import (
	"context"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// keyUser is the name of a restoreKey in ACLs.
const keyUser = "zkctl-restore"

// A restoreKey is a random login that no application has. It lets a restore write to znodes that are closed to others.
// It is kept in a file of the user, so that the next run can finish one that was killed.
type restoreKey struct {
	s       *command.Session
	entries []client.ACL // nil until the session has the login
}

func keyFile() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "zkctl", "restore.key"), err
}

// storeKey returns the stored password. If there is none, it stores the given one.
func storeKey(password string) (string, error) {
	file, err := keyFile()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return "", err
	}
	if text, err := limit.ReadFile(file, limit.Settings); !errors.Is(err, fs.ErrNotExist) {
		if err == nil && len(text) < len(password) {
			err = fmt.Errorf("%s is too short; delete it", file)
		}
		return string(text), err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	_, err = f.WriteString(password)
	return password, errors.Join(err, f.Sync(), f.Close())
}

func (k *restoreKey) inUse() bool { return k != nil && k.entries != nil }

// use adds the login to the session.
func (k *restoreKey) use(ctx context.Context) error {
	if k.inUse() {
		return nil
	}
	password := rand.Text()
	if stored, err := storeKey(password); err == nil {
		password = stored
	} else {
		k.s.Warn([]string{fmt.Sprintf("the login of this restore cannot be stored, so it may take the super user to continue after an interruption: %v", err)})
	}
	login := []byte(keyUser + ":" + password)
	ctx, cancel := soon(ctx)
	defer cancel()
	if err := k.s.Client.AddAuth(ctx, "digest", login); err != nil {
		return err
	}
	// Servers do not tell which digestAlg they use.
	for _, sum := range [][]byte{new(sha1.Sum(login))[:], new(sha256.Sum256(login))[:], new(sha3.Sum256(login))[:], new(sha512.Sum512(login))[:]} {
		id := client.ID{Scheme: "digest", ID: keyUser + ":" + base64.StdEncoding.EncodeToString(sum)}
		k.entries = append(k.entries, client.ACL{Perms: client.PermAll, ID: id})
	}
	return nil
}

// hasStoredKey reports whether an earlier run has needed a key.
func hasStoredKey() bool {
	file, unknown := keyFile()
	_, missing := os.Stat(file)
	return unknown == nil && missing == nil
}

// leftToKey reports whether an earlier run may have left znodes that only its key can finish.
func (f *former) leftToKey(found map[string]sighting) bool {
	for _, s := range found {
		if slices.ContainsFunc(s.now.acl, isKey) || s.denied != nil && (f.later == nil || f.later.keyed) {
			return true
		}
	}
	return false
}

// closed returns an ACL in which only the key may create children.
func (k *restoreKey) closed(list []client.ACL) []client.ACL {
	list = slices.Clone(list)
	for i := range list {
		list[i].Perms &^= client.PermCreate
	}
	return append(list, k.entries...)
}

func isKey(a client.ACL) bool {
	return a.ID.Scheme == "digest" && strings.HasPrefix(a.ID.ID, keyUser+":")
}

// isClosed reports whether an ACL is a result of [restoreKey.closed].
func isClosed(list []client.ACL) bool {
	return slices.ContainsFunc(list, func(a client.ACL) bool { return isKey(a) && a.Perms == client.PermAll }) &&
		!slices.ContainsFunc(list, func(a client.ACL) bool { return !isKey(a) && a.Perms&client.PermCreate != 0 })
}
