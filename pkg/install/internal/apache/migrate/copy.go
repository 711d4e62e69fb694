package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// A Copy takes the data of a server from Server.Apache to Server.Paths, or back. The order is: Prepare, stop the source,
// Complete, write or remove zkctl's zoo.cfg, Fence, start the target. Each method can be repeated after any
// interruption. The server that zoo.cfg chooses can always start, so the host may reboot at any point.
type Copy struct {
	Host   driver.Host
	Server inventory.Server
	Back   bool
	Ahead  bool // with Back: Check assumes a migration that has yet to be made
}

// sides returns the directories of Apache ZooKeeper and those of zkctl.
func sides(h driver.Host, v inventory.Server) (apache, zkctl datacopy.Side) {
	a := v.Apache
	apache = datacopy.Side{DataDir: a.DataDir, LogDir: cmp.Or(a.DataLogDir, a.DataDir), Version: a.Version}
	if a.User != h.Facts.User {
		apache.User, apache.Group = a.User, a.Group
	}
	zkctl = datacopy.Side{DataDir: v.Paths.DataDir, LogDir: v.Paths.DataLogDir}
	zkctl.User, zkctl.Group = h.Owner(v)
	return apache, zkctl
}

func treeOptions(v inventory.Server) tree.Options {
	on := func(key string) bool {
		return strings.EqualFold(cmp.Or(v.Config.Value(key), v.Config.Value("zookeeper."+key)), "true")
	}
	return tree.Options{ExtendedTypes: on("extendedTypesEnabled"), Emulate353TTL: on("emulate353TTLNodes")}
}

func (c Copy) request(action datacopy.Action) datacopy.Request {
	r := datacopy.Request{Action: action, ID: c.Server.ID, Switch: c.Server.ConfigFile(), Tree: treeOptions(c.Server)}
	if r.From, r.To = sides(c.Host, c.Server); c.Back {
		r.From, r.To = r.To, r.From
	}
	return r
}

// errDamaged marks an error in the files of a server.
var errDamaged = errors.New("the files are damaged")

// ask runs a request on a host. Those that do not delay a server run with a low priority.
func ask(ctx context.Context, h driver.Host, v inventory.Server, op string, r datacopy.Request) (a datacopy.Answer, err error) {
	text, err := json.Marshal(r)
	if err != nil {
		return a, err
	}
	argv := []string{v.Paths.Binary, "server", datacopy.Command, string(text)}
	if r.Action == datacopy.Prepare || r.Action == datacopy.Check || r.Action == datacopy.Sum {
		argv = append([]string{"nice"}, argv...)
	}
	res, err := h.Conn.Run(ctx, transport.Command{Argv: argv, Dir: "/"})
	if err == nil {
		err = json.Unmarshal(res.Stdout, &a)
	}
	switch {
	case err != nil:
		return a, &problem.Problem{Op: op, On: v.Name, Err: err, Do: "check that " + v.Paths.Binary + " on that host is this version of zkctl, and run the command again"}
	case a.Damaged:
		if r.From.Version != "" { // zkctl server rejoin cannot repair an Apache server
			a.Error = strings.NewReplacer("; else "+logwalk.Remedy, "", "; "+logwalk.Remedy, "").Replace(a.Error)
			a.Do += ". If Apache ZooKeeper is down there and the others serve, run zkctl start --only " + v.Name + ", so that it catches up. " +
				"Otherwise see docs/reference/migration.md, Damaged files"
		}
		return a, &problem.Problem{Op: op, On: v.Name, Err: fmt.Errorf("%w: %s", errDamaged, a.Error), Do: a.Do}
	case a.Behind: // Apache ZooKeeper 3.4 goes on serving when it cannot write its log
		return a, &problem.Problem{Op: op, On: v.Name, Err: errors.New(a.Error),
			Do: "the server may have stopped logging when its disk was full; run zkctl restart --only " + v.Name + ", and then this command again"}
	case a.Error != "":
		return a, &problem.Problem{Op: op, On: v.Name, Err: errors.New(a.Error), Do: a.Do}
	}
	return a, nil
}

func (c Copy) do(ctx context.Context, op string, action datacopy.Action) error {
	_, err := ask(ctx, c.Host, c.Server, op, c.request(action))
	return err
}

// Check changes nothing. It refuses if there is too little space and, on the way back, if the old version cannot read the
// data. Only that needs the zkctl program on the host.
func (c Copy) Check(ctx context.Context) error {
	if err := c.checkSpace(ctx); err != nil || !c.Back || c.Ahead { // the old version has written these data
		return err
	}
	return c.do(ctx, "go back with the data of", datacopy.Check)
}

// Prepare copies the data while the source runs, and checks that the target can read them.
func (c Copy) Prepare(ctx context.Context) error {
	if err := c.checkSpace(ctx); err != nil {
		return err
	}
	return c.do(ctx, "copy the data of", datacopy.Prepare)
}

// Complete copies the rest and myid while both servers are down. The source is unchanged and can still start. The target
// is no longer fenced.
func (c Copy) Complete(ctx context.Context) error {
	return c.do(ctx, "copy the data of", datacopy.Complete)
}

// Fence sets the source's data aside, so that its server cannot start or vote.
func (c Copy) Fence(ctx context.Context) error {
	return c.do(ctx, "set aside the former data of", datacopy.Fence)
}

// Fenced reports whether the source's data are outdated. That is not so for a complete copy that waits for its Fence.
func (c Copy) Fenced(ctx context.Context) (bool, error) {
	from := c.request(datacopy.Fence).From
	fence, errFence := hostfile.Stat(ctx, c.Host.Conn, path.Join(from.LogDir, storage.VersionDir, storage.FenceName))
	ready, errReady := hostfile.Stat(ctx, c.Host.Conn, path.Join(from.DataDir, storage.VersionDir, datacopy.ReadyName))
	return fence != nil && ready == nil, errors.Join(errFence, errReady)
}

// Unfence gives the source the data that it had. The server then lacks what the target
// has acknowledged. So call it only if the target never served, or if a quorum of the others has all that.
func (c Copy) Unfence(ctx context.Context) error {
	return c.do(ctx, "bring back the former data of", datacopy.Unfence)
}

func versionDirs(s datacopy.Side) []string {
	return slices.Compact([]string{path.Join(s.DataDir, storage.VersionDir), path.Join(s.LogDir, storage.VersionDir)})
}

// Leftovers returns the directories with data that a migration has set aside. Deleting them keeps the fence.
func Leftovers(ctx context.Context, h driver.Host, v inventory.Server) ([]string, error) {
	apache, zkctl := sides(h, v)
	var out []string
	for _, dir := range append(versionDirs(apache), versionDirs(zkctl)...) {
		entries, err := hostfile.List(ctx, h.Conn, dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if datacopy.IsLeftover(e.Name) {
				out = append(out, path.Join(dir, e.Name))
			}
		}
	}
	return out, nil
}

// reserve is the space that a server needs beside the copy: a log file grows by 64 MiB at a time.
const reserve = 128 << 20

// places returns the file systems of the target's directories for snapshots and for logs, or of a directory below each.
func (c Copy) places(ctx context.Context, below string) (data, logs hostfact.Place, err error) {
	to := c.request(datacopy.Check).To
	out, err := c.Host.Output(ctx, transport.Script("inspect the data directories", hostfact.PlaceScript, path.Join(to.DataDir, below), path.Join(to.LogDir, below))...)
	first, second, _ := strings.Cut(out, "\n")
	return hostfact.ParsePlace(first), hostfact.ParsePlace(second), err
}

func (c Copy) checkSpace(ctx context.Context) error {
	source := Copy{Host: c.Host, Server: c.Server, Back: c.Back && !c.Ahead}
	from := source.request(datacopy.Check).From
	files, err := datadir.List(ctx, c.Host.Conn, []string{from.DataDir, from.LogDir})
	for _, dir := range versionDirs(from) {
		if _, missing := c.Host.Conn.ReadDir(ctx, dir); err != nil || missing != nil {
			return &problem.Problem{Op: "copy the data of", On: c.Server.Name, Err: cmp.Or(err, missing), Do: "check the directories in the inventory, and that their disks are mounted; if the files are lost, zkctl start or zkctl restart --rescue brings them back"}
		}
	}
	if c.Back && strings.Count(files.Newest.Name, ".") > 1 { // it is compressed, and the copy is not
		files.Newest.Size *= 5
	}
	data, log, err := c.places(ctx, storage.VersionDir)
	if err != nil {
		return err
	}
	need := map[string]int64{data.Mount: 2 * files.Newest.Size} // the server writes another one
	need[log.Mount] += files.LogsFrom(files.NewestZxid)
	if c.Ahead { // the first copy will have taken its room
		first, err := source.Mounts(ctx)
		if err != nil {
			return err
		}
		need[first[0]] += files.Newest.Size
		need[first[1]] += files.LogsFrom(files.NewestZxid) + reserve/2
	}
	for _, at := range []hostfact.Place{data, log} {
		if at.Size > 0 && at.Free < need[at.Mount]+reserve { // if it is unknown, the copy fails when the disk is full
			return &problem.Problem{Op: "copy the data of", On: c.Server.Name, Do: "free some space there; zkctl purge deletes old snapshots and logs",
				Err: fmt.Errorf("%s has %s free, and the copy needs %s", at.Mount, humanize.Size(at.Free), humanize.Size(need[at.Mount]+reserve))}
		}
	}
	return nil
}

// Mounts returns the mount points of the target's directories for snapshots and for logs.
func (c Copy) Mounts(ctx context.Context) (points [2]string, err error) {
	data, logs, err := c.places(ctx, "")
	return [2]string{data.Mount, logs.Mount}, err
}

// Fence returns the file with which the old server does not start.
func (r Record) Fence() string {
	return path.Join(r.Former().DataLogDir, storage.VersionDir, storage.FenceName)
}
