package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// forApachePurge returns a server as the purge of Apache's data sees it. That keeps at least as many snapshots as Apache's own
// purge and the cleanup jobs on the host. Its log is beside the data, where the account can write.
func forApachePurge(in oldinstall.Installation, v inventory.Server) (inventory.Server, error) {
	conf := in.Config()
	switch dir := conf.Get("dataDir"); {
	case dir == "":
		return v, &problem.Problem{Op: "purge", On: v.Name, Err: errors.New(v.Apache.Config + " is missing, or has no dataDir"), Do: apacheRepair}
	case !path.IsAbs(dir) || !path.IsAbs(cmp.Or(conf.Get("dataLogDir"), dir)):
		return v, &problem.Problem{Op: "purge", On: v.Name, Err: errors.New(v.Apache.Config + " has a relative path for the data"),
			Do: "write dataDir and dataLogDir in full there, or set purge.enabled: false in the inventory"}
	}
	if hours, _ := strconv.Atoi(conf.Get("autopurge.purgeInterval")); hours > 0 {
		keep, _ := strconv.Atoi(conf.Get("autopurge.snapRetainCount")) // the default is the minimum
		v.Purge.Keep = max(v.Purge.Keep, keep)
	}
	for _, c := range in.Cleanups {
		v.Purge.Keep = max(v.Purge.Keep, c.Keep)
	}
	v = driver.AsApache(v)
	v.Paths.LogDir = v.Paths.DataDir
	return v, nil
}

// otherPurge returns the name of a purge on the host of an Apache server that does not know purge.keepFor, or "".
func otherPurge(m *machine, v inventory.Server) string {
	var in oldinstall.Installation
	if m.try(func() { in = m.stoppedApache(v) }) != nil {
		return "" // the plan reports it
	}
	if hours, _ := strconv.Atoi(in.Config().Get("autopurge.purgeInterval")); hours > 0 {
		return "autopurge.purgeInterval in " + v.Apache.Config
	}
	if len(in.Cleanups) > 0 {
		return "a cleanup job on the host"
	}
	return ""
}

// PurgeApache runs zkctl purge for a server of Apache ZooKeeper, as its account. If keep is 0, the purge keeps as many
// snapshots as a scheduled one. args are further flags. A host without zkctl gets a temporary copy of the file program.
func PurgeApache(ctx context.Context, host transport.Host, v inventory.Server, program string, keep int, args []string) (res transport.Result, err error) {
	h := driver.Host{Conn: host}
	if h.Facts, err = host.Facts(ctx); err != nil {
		return res, err
	}
	in, err := oldinstall.InspectStopped(ctx, h, v.Apache)
	if err == nil {
		v, err = forApachePurge(in, v)
	}
	if err != nil {
		return res, err
	}
	installed, err := hostfile.Stat(ctx, host, v.Paths.Binary)
	if err == nil && installed == nil {
		var remove func() error
		if v.Paths.Binary, remove, err = lendProgram(ctx, h, v, program); remove != nil {
			defer func() { err = errors.Join(err, remove()) }()
		}
	}
	if err != nil {
		return res, err
	}
	argv := append([]string{v.Paths.Binary, "purge", "--config", v.Apache.Config, "--keep", strconv.Itoa(cmp.Or(keep, v.Purge.Keep))}, args...)
	return host.Run(ctx, transport.Command{Argv: h.As(v, argv), Dir: "/"})
}

// roomScript creates a directory in the first of its further arguments that has $1 KiB free and may have programs, and prints
// its path. The disk of the data may be full. It removes such directories of runs that were cut off.
const roomScript = `need=$1; shift
for top; do
  [ "$(df -Pk "$top" | awk 'END {print $4}')" -gt "$need" ] || continue
  find "$top" -maxdepth 1 -name '` + workPrefix + `*' -user "$(id -u)" -mtime +0 -exec rm -rf {} +
  d=$(mktemp -d "$top/` + workPrefix + `XXXXXX") || continue
  echo '#!/bin/sh' >"$d/zkctl" && chmod 755 "$d" "$d/zkctl" && "$d/zkctl" && echo "$d" && exit
  rm -rf "$d"
done 2>/dev/null; echo "no room for a copy of zkctl in $*" >&2; exit 1`

// lendProgram copies a program to a temporary directory on a host. remove is nil if there is nothing to remove.
func lendProgram(ctx context.Context, h driver.Host, v inventory.Server, program string) (file string, remove func() error, err error) {
	fail := func(err error) error {
		return &problem.Problem{Op: "copy zkctl to", On: v.Name, Err: err, Do: "zkctl install puts it on the hosts; its flag --binary names a zkctl for them"}
	}
	b, err := OpenBinary(program)
	if err != nil {
		return "", nil, fail(err)
	}
	defer func() { _ = b.Close() }() // it was only read
	use := b.forArch(h.Facts.Arch)
	if use.Arch != h.Facts.Arch {
		return "", nil, fail(fmt.Errorf("the host has %s, and %s is for %s", h.Facts.Arch, use.Path, use.Arch))
	}
	res, err := h.Conn.Run(ctx, transport.Command{Argv: []string{"/bin/sh", "-c", roomScript, "sh", strconv.FormatInt(2*use.Size>>10, 10),
		"/var/tmp", "/tmp", "/dev/shm", "/run", path.Dir(v.Paths.Binary)}})
	dir := strings.TrimSpace(string(res.Stdout))
	if err != nil || !strings.HasPrefix(path.Base(dir), workPrefix) {
		return "", nil, fail(lastWords(cmp.Or(err, fmt.Errorf("unexpected output %.200q", dir))))
	}
	file = path.Join(dir, "zkctl")
	return file, func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
		defer cancel()
		return h.Conn.RemoveAll(ctx, dir)
	}, h.Conn.Upload(ctx, file, use.source(), transport.FileMeta{Mode: 0o755}, func(int64) {})
}
