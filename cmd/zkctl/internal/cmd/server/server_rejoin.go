package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/internal/shellquote"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// rejoinOptions are the flags of `zkctl server rejoin`.
type rejoinOptions struct {
	serverOptions
	servers    cli.StringSlice
	yes, force bool
	dryRun     bool
	output     ui.Output
}

// Rejoined is the output of `zkctl server rejoin`.
type Rejoined struct {
	Config string   `json:"config"`
	Epoch  int64    `json:"epoch"` // of the leader; this server does not accept an older one
	Asked  []asked  `json:"asked"` // the others
	Forced bool     `json:"forced"`
	Kept   []string `json:"kept"` // where the former files are
	DryRun bool     `json:"dryRun,omitempty"`
	Next   string   `json:"next"` // the command that starts the server
}

// asked is the answer of another voter.
type asked struct {
	Address string `json:"address"`
	Role    string `json:"role,omitempty"`
	Error   string `json:"error,omitempty"`
}

func serverRejoin(env cmdutil.Environment) *cli.Command {
	o := &rejoinOptions{serverOptions: serverOptions{env: env}}
	return &cli.Command{
		Name: "rejoin", Usage: "replace damaged data with the leader's data", ArgsUsage: zooCfgArgs,
		Flags: slices.Concat(o.configFlags(), []cli.Flag{
			&cli.StringSliceFlag{Name: "servers", Aliases: []string{"s"}, Usage: "`HOST:PORT` other servers; repeatable (default from zoo.cfg)", Destination: &o.servers},
			cmdutil.YesFlag("confirm that the data are moved", &o.yes),
			&cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "check the servers and change nothing", Destination: &o.dryRun},
			&cli.BoolFlag{Name: "force", Usage: "go on although the other servers do not serve", Destination: &o.force},
			o.waitFlag("`TIME` how long to wait for each answer", 5*time.Second),
			o.output.Flag(),
		}, o.tls.Flags()),
		Action: func(c *cli.Context) error { return o.rejoin(c) },
	}
}

func (o *rejoinOptions) rejoin(c *cli.Context) error {
	cfg, err := o.load(c)
	if err != nil {
		return err
	}
	if err := o.checkServer(cfg); err != nil {
		return err
	}
	r := &Rejoined{Config: o.config, Next: NextCommand(o.config)}
	if err := o.checkOthers(c.Context, cfg, r); err != nil {
		if !o.force {
			return err
		}
		r.Forced = true
		fmt.Fprintf(o.env.Stderr, "zkctl: warning: %v\n", err)
	}
	if o.dryRun {
		r.Kept, r.DryRun = []string{}, true
		return o.output.Print(o.env.Stdout, r, func(w io.Writer) error {
			_, err := fmt.Fprintf(w, "This would set aside all data of this server in %s. Nothing was changed.\n", strings.Join(dataDirs(cfg), " and "))
			return err
		})
	}
	if !o.yes {
		return cmdutil.Usagef("server rejoin sets all data of this server in %s aside: confirm with --yes", strings.Join(dataDirs(cfg), " and "))
	}
	if err := makeVersionDirs(dataDirs(cfg)); err != nil {
		return rejoinError(err, "make the directory, for the account that the server runs as")
	}
	kept, err := inspect.SetAside(disk.OS{}, r.Epoch, time.Now(), dataDirs(cfg)...)
	r.Kept = append([]string{}, kept...)
	if err == nil {
		err = chownLikeDataDir(dataDirs(cfg))
	}
	if err != nil {
		return rejoinError(err, o.remedy(err))
	}
	return o.output.Print(o.env.Stdout, r, func(w io.Writer) error { return writeRejoined(w, r) })
}

func rejoinError(err error, do string) error { return &problem.Problem{Op: "rejoin", Err: err, Do: do} }

// checkServer returns an error if no other server has the state, or if this server runs.
func (o *rejoinOptions) checkServer(cfg *config.Config) error {
	if !cfg.Distributed() {
		return rejoinError(fmt.Errorf("%s names no other server to copy from", o.config), "restore a backup; zkctl txnlog verify "+shellquote.Paths(dataDirs(cfg)...)+" shows what is lost")
	}
	if _, err := os.Stat(cfg.DataDir); err != nil {
		return rejoinError(fmt.Errorf("dataDir of %s: %w", o.config, err), "is it the zoo.cfg of this host, and the disk mounted?")
	}
	if _, err := cfg.ReadMyID(); err != nil {
		return rejoinError(err, "write this server's number to "+filepath.Join(cfg.DataDir, "myid")+", if this is the right directory")
	}
	if pid, err := daemon.Running(o.pidFile); err == nil && pid != 0 {
		return rejoinError(fmt.Errorf("this server runs as process %d", pid), "zkctl server stop --config "+shellquote.Word(o.config))
	}
	return nil
}

func writeRejoined(w io.Writer, r *Rejoined) error {
	for _, path := range r.Kept {
		fmt.Fprintf(w, "kept: %s\n", path)
	}
	if len(r.Kept) == 0 {
		fmt.Fprintln(w, "There were no data.")
	} else {
		fmt.Fprintf(w, "Set aside %s. You can delete them when this server follows again.\n", humanize.Count(len(r.Kept), "file"))
	}
	_, err := fmt.Fprintf(w, "Its next start copies the state from the leader; until then it has no vote. Now: %s\n", r.Next)
	if err == nil && strings.HasPrefix(r.Next, startOwnServer) {
		_, err = fmt.Fprintln(w, "If this is a server of Apache ZooKeeper, start it as usual instead. It votes at once, so keep the other servers running until it follows.")
	}
	return err
}

const startOwnServer = "zkctl server start --config "

// NextCommand returns the command that starts a server. It depends on the first line of
// zoo.cfg, which zkctl install writes.
func NextCommand(path string) string {
	text, err := input.Config.Read(path, limit.Settings)
	var name, ensemble string
	if err == nil {
		line, _, _ := strings.Cut(string(text), "\n")
		if n, _ := fmt.Sscanf(line, "# Written by zkctl for server %s of ensemble %s", &name, &ensemble); n == 2 {
			return "zkctl start --only " + shellquote.Word(name) + " -i hosts.yaml, on the machine that has the inventory of " + shellquote.Word(strings.TrimSuffix(ensemble, "."))
		}
	}
	return startOwnServer + shellquote.Word(path)
}

// makeVersionDirs creates version-2 on an empty or new disk.
func makeVersionDirs(dirs []string) error {
	for _, dir := range dirs {
		at, err := inspect.VersionDir(dir)
		if err == nil && at == dir && filepath.Base(dir) != storage.VersionDir {
			err = os.MkdirAll(filepath.Join(dir, storage.VersionDir), 0o755)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// chownLikeDataDir gives the files that root created to the owner of the data directory.
func chownLikeDataDir(dirs []string) error {
	st, err := os.Stat(dirs[0])
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	owner, ok := st.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return nil
	}
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		made := []string{dir}
		for _, e := range entries {
			_, _, aside := replaced.Parse(e.Name())
			if aside || slices.Contains([]string{storage.VersionDir, storage.LockName, purge.LockName}, e.Name()) {
				made = append(made, filepath.Join(dir, e.Name()))
			}
		}
		for _, path := range made {
			if err := chownRootFiles(owner, path, path != dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// chownRootFiles changes the owner of path if it is root, and with below of the files in it.
func chownRootFiles(owner *syscall.Stat_t, path string, below bool) error {
	return filepath.WalkDir(path, func(at string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 {
			if err := os.Lchown(at, int(owner.Uid), int(owner.Gid)); err != nil {
				return err
			}
		}
		if !below {
			return fs.SkipAll
		}
		return nil
	})
}

func dataDirs(cfg *config.Config) []string {
	if cfg.DataLogDir == "" || cfg.DataLogDir == cfg.DataDir {
		return []string{cfg.DataDir}
	}
	return []string{cfg.DataDir, cfg.DataLogDir}
}

// checkOthers returns an error unless one of the other voters leads and has a quorum without
// this server. It adds their answers to r.
func (o *rejoinOptions) checkOthers(ctx context.Context, cfg *config.Config, r *Rejoined) error {
	m := cfg.Membership()
	voters := m.Voters()
	t, err := o.tls.Local(cfg)
	if err != nil {
		return err
	}
	list, guessed, err := o.others(cfg, voters, t.TLS != nil)
	if err != nil {
		return err
	}
	need := majority.Of(len(voters))
	if len(m.Groups) > 0 {
		need = len(list) // with groups, only all of them are surely a quorum
	}
	leaders, following := 0, 0
	var words, tries []string
	var wrong error
	for _, s := range t.Client(o.wait).All(ctx, list, len(list)) {
		a := asked{Address: s.Address, Role: s.Role}
		switch s.Role {
		case fourletter.ModeLeader:
			leaders++
			r.Epoch = max(r.Epoch, int64(s.Zxid)>>32)
			if i := slices.IndexFunc(s.Conditions, func(c condition.Condition) bool { return c.Code == condition.TreeDiffers }); i >= 0 {
				wrong = rejoinError(fmt.Errorf("the leader, %s, has a wrong tree itself: %s", s.Address, s.Conditions[i].Text),
					"let another server lead first (zkctl server restart on its host); --force copies its tree all the same")
			}
		case fourletter.ModeFollower:
			following++
		}
		word := s.Role
		if word == "" && s.Err != nil {
			a.Error = s.Err.Error()
			word = strings.TrimPrefix(a.Error, "srvr "+s.Address+": ")
			if do := problem.Remedy(s.Err); do != "" && !slices.Contains(tries, do) {
				tries = append(tries, do)
			}
		}
		r.Asked = append(r.Asked, a)
		words = append(words, s.Address+": "+word)
	}
	if leaders == 1 && leaders+following >= need {
		return wrong
	}
	do := "get the others to serve first (zkctl status); --force goes on all the same, and this server will wait for them without a vote"
	switch {
	case guessed:
		do = "--servers HOST:PORT,... if their client ports differ from that of this server; or " + do
	case len(tries) == 1:
		do = tries[0] + "; or " + do
	}
	return rejoinError(fmt.Errorf("of the other voters %d lead and %d follow, and %d of %d are needed without this server (%s)",
		leaders, following, need, len(voters), strings.Join(words, "; ")), do)
}

// others returns the client addresses of the other voters, from the flags or from zoo.cfg.
func (o *rejoinOptions) others(cfg *config.Config, voters []config.Server, secure bool) (list []string, guessed bool, err error) {
	if len(o.servers.Value()) == 0 {
		return o.otherClients(cfg, voters, secure)
	}
	targets, err := target.ParseServers(o.servers.Value())
	for _, t := range targets {
		list = append(list, t.Address)
	}
	return list, false, err
}

// otherClients returns the client addresses of the other voters. guessed means that it assumes the port of this server for
// one of them. It returns an error if a port is unknown, because several servers run on one host.
func (o *rejoinOptions) otherClients(cfg *config.Config, voters []config.Server, secure bool) (list []string, guessed bool, err error) {
	book, own := clientaddr.Read(cfg.File), clientaddr.Endpoint{Port: cfg.ClientPort, TLS: secure}
	if secure && cfg.SecureClientPort != 0 {
		own.Port = cfg.SecureClientPort
	}
	for _, s := range voters {
		if s.ID == cfg.MyID {
			continue
		}
		if secure {
			s.ClientPort = 0 // that port has no TLS
		}
		at := book.Find(s, cfg.Servers, own)
		if at.Port == 0 {
			return nil, true, rejoinError(fmt.Errorf("server.%d shares its host with another server, and %s does not say its client port", s.ID, o.config),
				"the same with --servers HOST:PORT,HOST:PORT, the client ports of the other servers")
		}
		list, guessed = append(list, at.String()), guessed || at.Guessed
	}
	return list, guessed, nil
}

// damaged adds a remedy to the error of a server whose data are damaged.
func damaged(err error, cfg *config.Config) error {
	if !errors.Is(err, storage.ErrCorrupt) {
		return err
	}
	do := "zkctl txnlog verify " + shellquote.Paths(dataDirs(cfg)...) + ", then restore a backup"
	if cfg.Distributed() {
		do = "zkctl server rejoin --config " + shellquote.Word(cfg.File) + " --yes, while the others serve"
	}
	return &problem.Problem{Op: "start", Err: err, Do: do}
}
