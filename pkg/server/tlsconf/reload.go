package tlsconf

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/periodic"
)

// pollInterval is the time between checks for changed files. A check costs one stat for each file.
// Kernel notifications would miss changes on network file systems.
const pollInterval = 2 * time.Second

// stamps detect changes of files. There is one entry for each file.
type stamps []string

// stamp returns the stamps of all files of the stores.
func (k *Keys) stamp() stamps {
	var out stamps
	for _, f := range slices.Concat(k.keyStore().files(), k.trustStore().files(), outgoingKeys(k.opts.Prefix, k.opts.TLS).files(), k.incomingTrust().files()) {
		info, err := os.Stat(f)
		if err != nil {
			out = append(out, f+" is missing")
			continue
		}
		out = append(out, fmt.Sprintf("%s %d %d %s", f, info.Size(), info.ModTime().UnixNano(), inode(info)))
	}
	return out
}

// Watch loads new certificates while the server runs, if that is enabled (client.certReload,
// sslQuorumReloadCertFiles). It returns nil when ctx ends. Existing connections are not affected.
func (k *Keys) Watch(ctx context.Context) error {
	if !k.opts.TLS.CertReload {
		<-ctx.Done()
		return nil
	}
	tried := k.now.Load().seen
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-periodic.After(pollInterval):
			tried = k.reload(tried)
		}
	}
}

// reload reads the stores again if their files have changed since the last attempt, and returns the
// new stamps. If the files are invalid, it logs that once and keeps the former certificates.
func (k *Keys) reload(tried stamps) stamps {
	now := k.stamp()
	if slices.Equal(now, tried) {
		return tried
	}
	s, err := k.load()
	if err != nil {
		k.opts.Logger.Error("changed certificates cannot be used; those from before stay in use", "err", err)
		return now
	}
	k.now.Store(s)
	k.tell("new certificates are in use", s)
	return s.seen
}
