package hostread

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// LendsKey reports whether commands show a server's own certificate: it admits no client without one, and the inventory
// names none. The key is then read for each command, and never stored.
func LendsKey(v inventory.Server) bool {
	_, secure := v.ClientPort()
	_, hasStore := v.Config.Get("ssl.keyStore.location")
	auth, _ := v.Config.Get("ssl.clientAuth")
	return secure && hasStore && v.TLS.Cert == "" && !v.TLS.ByZkctl() && strings.EqualFold(cmp.Or(auth, "need"), "need")
}

// Key reads the key of a server's client port. During a migration, either engine may be the one that has the settings.
func Key(ctx context.Context, h transport.Host, v inventory.Server) (tls.Certificate, error) {
	places := []Place{{Config: v.ConfigFile(), Unit: v.Service.Name, Binary: v.Paths.Binary}}
	if a := v.Apache; a.Config != "" {
		places = append(places, Place{Config: a.Config, Unit: strings.TrimSuffix(a.Unit, ".service")})
	}
	if v.IsApache() {
		slices.Reverse(places)
	}
	var first error
	for _, p := range places {
		pair, err := Read(ctx, h, transport.Facts{}, p, Secrets).key(ctx, h)
		if err == nil {
			return pair, nil
		}
		first = cmp.Or(first, err)
	}
	return tls.Certificate{}, first
}

// key reads the key store that the settings name.
func (f *Facts) key(ctx context.Context, h transport.Host) (tls.Certificate, error) {
	if err := cmp.Or(f.Err, f.Security.Err); err != nil {
		return tls.Certificate{}, err
	}
	read := func(file string) ([]byte, error) {
		if !path.IsAbs(file) {
			file = fmt.Sprintf("/proc/%d/cwd/%s", f.PID, file)
		}
		return h.ReadFile(ctx, file)
	}
	store := f.Security.Config.TLS.KeyStore
	if store.Location == "" {
		return tls.Certificate{}, errors.New(f.Config.File + " has no ssl.keyStore.location")
	}
	if store.PasswordPath != "" {
		text, err := read(store.PasswordPath)
		if err != nil {
			return tls.Certificate{}, err
		}
		store.Password = strings.TrimRight(string(text), "\r\n")
	}
	data, err := read(store.Location)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, _, err := tlsconf.ParseStore("ssl.keyStore.", store, data)
	if err == nil && pair.Leaf == nil {
		err = errors.New("it holds no private key")
	}
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", store.Location, err)
	}
	return pair, nil
}
