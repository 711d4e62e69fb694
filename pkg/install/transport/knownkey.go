package transport

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/pkg/textfile"
)

// knownKey is a line of a known_hosts file.
type knownKey struct {
	hosts  []string // patterns, or one hashed name
	key    ssh.PublicKey
	marker string // "", "cert-authority" or "revoked"
	file   string
	line   int
}

func (k knownKey) place() string { return fmt.Sprintf("%s:%d", k.file, k.line) }

// parseKnownHosts returns the valid lines, and messages about the others.
func parseKnownHosts(lines []string, file string) (keys []knownKey, faults []string) {
	for i, line := range lines {
		k, err := parseKnownHost(line)
		k.file, k.line = file, i+1
		switch {
		case err != nil:
			faults = append(faults, fmt.Sprintf("%s: %v", k.place(), err))
		case k.key != nil:
			keys = append(keys, k)
		}
	}
	return keys, faults
}

// parseKnownHost parses a line. The key is nil for empty lines and comments.
func parseKnownHost(line string) (knownKey, error) {
	fields := strings.Fields(line)
	if len(fields) == 0 || fields[0][0] == '#' {
		return knownKey{}, nil
	}
	k := knownKey{}
	if marker, ok := strings.CutPrefix(fields[0], "@"); ok {
		k.marker, fields = strings.ToLower(marker), fields[1:]
		if k.marker != "cert-authority" && k.marker != "revoked" {
			return knownKey{}, fmt.Errorf("@%s is neither @cert-authority nor @revoked", oneLine(marker))
		}
	}
	if len(fields) == 0 {
		return knownKey{}, errors.New("the host is missing")
	}
	k.hosts = strings.Split(fields[0], ",")
	sign, found := textfile.Lookalike(fields[0])
	switch {
	case found:
		return knownKey{}, fmt.Errorf("the host has %s", sign)
	case strings.ContainsFunc(fields[0], isOdd):
		return knownKey{}, fmt.Errorf("the host has %q", fields[0][strings.IndexFunc(fields[0], isOdd)])
	case strings.HasSuffix(fields[0], ","):
		return knownKey{}, errors.New("there is a space in the list of hosts")
	case slices.Contains(ssh.SupportedAlgorithms().HostKeys, fields[0]):
		return knownKey{}, errors.New("the host is missing before the key")
	case len(fields) < 3:
		return knownKey{}, errors.New("it needs a host, the type of a key, and the key; a long line may have been broken in two")
	}
	_, _, key, _, _, err := ssh.ParseKnownHosts([]byte("host " + strings.Join(fields[1:], " ")))
	if err != nil {
		return knownKey{}, fmt.Errorf("the key cannot be read: %s", strings.TrimPrefix(oneLine(err.Error()), "ssh: "))
	}
	k.key = key
	return k, nil
}

// isOdd reports whether a character is invalid in host names, addresses, patterns and hashes.
func isOdd(r rune) bool {
	return r < utf8.RuneSelf && !('a' <= r|0x20 && r|0x20 <= 'z' || '0' <= r && r <= '9') && !strings.ContainsRune(".-_:[]*?!,%|+/=", r)
}

// covers reports whether the line applies to the host, which is "name" or "[name]:port".
func (k knownKey) covers(name string) bool {
	if len(k.hosts) == 1 && strings.HasPrefix(k.hosts[0], "|") {
		return hashedAs(k.hosts[0], name)
	}
	return matchList(name, k.hosts)
}

// hashedAs reports whether "|1|salt|hash" is the hash of name.
func hashedAs(hashed, name string) bool {
	f := strings.Split(hashed, "|")
	if len(f) != 4 || f[1] != "1" {
		return false
	}
	salt, err := base64.StdEncoding.DecodeString(f[2])
	mac := hmac.New(sha1.New, salt)
	mac.Write([]byte(name))
	return err == nil && base64.StdEncoding.EncodeToString(mac.Sum(nil)) == f[3]
}
