package disable

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A File is a file to write on the host.
type File struct {
	Path string
	Data []byte
	Meta transport.FileMeta
}

// Files returns copies of the JAAS file, keytabs and stores that the old server's settings name, and the path of each copy by
// that of its original. The copies are below zkctl's confDir, and only zkctl's account can read them. The JAAS file names the
// copies of its keytabs. A file that does not exist is left out, since the old server ran without it.
func Files(ctx context.Context, h driver.Host, in discover.Installation, v inventory.Server) (copies []File, paths map[string]string, err error) {
	paths = make(map[string]string)
	jaas := -1
	for _, f := range in.Files {
		// Other programs keep these two current.
		if paths[f.Path] != "" || f.Key == "oraclePath" || f.Path == "/etc/krb5.conf" {
			continue
		}
		data, err := hostfile.Read(ctx, h.Conn, f.Path)
		if err != nil {
			return nil, nil, err
		}
		if data == nil {
			continue
		}
		// The name keeps its end, which tells the type of a store.
		file := path.Join(v.Paths.ConfDir, "migrated", path.Base(f.Path))
		for n := 2; slices.Contains(slices.Collect(maps.Values(paths)), file); n++ {
			file = path.Join(path.Dir(file), fmt.Sprintf("%d-%s", n, path.Base(f.Path)))
		}
		if f.Key == "java.security.auth.login.config" {
			jaas = len(copies)
		}
		paths[f.Path] = file
		copies = append(copies, File{file, data, Meta(h, v)})
	}
	if jaas >= 0 {
		copies[jaas].Data = []byte(in.WithKeytabs(string(copies[jaas].Data), paths))
	}
	return copies, paths, nil
}

// Meta returns the mode and the group of a copy.
func Meta(h driver.Host, v inventory.Server) transport.FileMeta {
	if _, group := h.Owner(v); group != "" {
		return transport.FileMeta{Mode: 0o640, Group: group}
	}
	return transport.FileMeta{Mode: 0o600}
}
