package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

type benchOptions struct {
	env         cmdutil.Environment
	clients     target.ClientFlags
	output      ui.Output
	connections int
	window      int
	size        string
	keys        int
	reads       int
	ops         int
	creates     bool
	watched     int
	rate        float64
	duration    time.Duration
	warmup      time.Duration
	path        string
	pids        cli.StringSlice
	compare     string
	comparePids cli.StringSlice
	rounds      int
}

// BenchCommand returns zkctl bench.
func BenchCommand(env cmdutil.Environment) *cli.Command {
	o := &benchOptions{env: env}
	return &cli.Command{
		Name: "bench", Usage: "measure the speed of an ensemble under load",
		ArgsUsage:    "[LOAD...]",
		Description:  "The loads are:\n" + benchLoads(),
		BashComplete: cmdutil.CompleteWords(benchKinds()),
		Flags: append(o.clients.CreatorFlags(), o.output.Flag(),
			&cli.IntFlag{Name: "connections", Usage: "`N` clients, spread over the servers", Value: 64, Destination: &o.connections, Action: cmdutil.InRange("connections", 1, 100000)},
			&cli.IntFlag{Name: "window", Usage: "`N` requests a client has under way", Value: 1, Destination: &o.window, Action: cmdutil.InRange("window", 1, 100000)},
			&cli.StringFlag{Name: "size", Usage: "`SIZE` value size, or a range: 10-1000", Value: "100", Destination: &o.size},
			&cli.IntFlag{Name: "keys", Usage: "`N` znodes to read and write", Value: 1000, Destination: &o.keys, Action: cmdutil.InRange("keys", 1, 99999999)},
			&cli.IntFlag{Name: "reads", Usage: "`PERCENT` share of reads in the load mix", Value: 90, Destination: &o.reads, Action: cmdutil.InRange("reads", 0, 100)},
			&cli.IntFlag{Name: "ops", Usage: "`N` writes in a transaction of multi", Value: 10, Destination: &o.ops, Action: cmdutil.InRange("ops", 1, 10000)},
			&cli.BoolFlag{Name: "multi-create", Usage: "multi creates znodes instead of writing to them", Destination: &o.creates},
			&cli.IntFlag{Name: "watched", Usage: "`N` znodes that each watcher watches", Value: 1, Destination: &o.watched, Action: cmdutil.InRange("watched", 1, 1000000)},
			&cli.Float64Flag{Name: "rate", Usage: "`N` requests per second in all (default no limit)", Destination: &o.rate, Action: func(_ *cli.Context, r float64) error {
				if r <= 0 || r > 1e7 {
					return cmdutil.Usagef("--rate %v: greater than 0, and at most 10000000", r)
				}
				return nil
			}},
			&cli.DurationFlag{Name: "duration", Usage: "`TIME` how long to measure each load", Value: 10 * time.Second, Destination: &o.duration, Action: target.Positive("duration")},
			&cli.DurationFlag{Name: "warmup", Usage: "`TIME` warm-up time before each load", Value: 2 * time.Second, Destination: &o.warmup, Action: func(_ *cli.Context, d time.Duration) error {
				if d < 0 {
					return cmdutil.Usagef("--warmup %v: not below 0", d)
				}
				return nil
			}},
			&cli.StringFlag{Name: "path", Usage: "`ZNODE` parent of the run's znodes", Value: "/zkctl-bench", Destination: &o.path},
			&cli.StringSliceFlag{Name: "pid", Usage: "`PID` show CPU and memory of this server; repeatable", Destination: &o.pids},
			&cli.StringFlag{Name: "compare", Usage: "`SERVERS` also measure these: host:port,... or an inventory", Destination: &o.compare},
			&cli.StringSliceFlag{Name: "compare-pid", Usage: "`PID` like --pid, for a server of --compare", Destination: &o.comparePids},
			&cli.IntFlag{Name: "rounds", Usage: "`N` how often --compare alternates", Value: 5, Destination: &o.rounds, Action: cmdutil.InRange("rounds", 1, 1000)}),
		Action: func(c *cli.Context) error {
			loads, err := o.loads(c.Args().Slice())
			if err != nil {
				return err
			}
			return target.ClientStatus(c.Context, o.run(c.Context, loads))
		},
	}
}

// benchLoad is a load with its help.
type benchLoad struct {
	kind  bench.Kind
	usage string
}

func benchList() []benchLoad {
	return []benchLoad{
		{bench.Create, "create znodes"},
		{bench.Set, "write to znodes at random"},
		{bench.Get, "read znodes at random"},
		{bench.Mix, "read them, and write to some; see --reads"},
		{bench.Multi, "write to several in a transaction; see --ops and --multi-create"},
		{bench.Watch, "write to a znode that all others watch; latencies of the events"},
		{bench.Session, "connect, open a session and close it"},
	}
}

func benchLoads() string {
	var b strings.Builder
	for _, l := range benchList() {
		fmt.Fprintf(&b, "  %-8s %s\n", l.kind, l.usage)
	}
	return b.String()
}

func benchKinds() (names []string) {
	return lists.Map(benchList(), func(l benchLoad) string { return string(l.kind) })
}

// loads checks the flags, and returns the loads to run.
func (o *benchOptions) loads(names []string) ([]bench.Load, error) {
	if len(names) == 0 {
		names = []string{"create", "set", "get", "mix"}
	}
	if err := client.CheckPath(o.path); err != nil || o.path == "/" {
		return nil, cmdutil.Usagef("--path %s: the path of a znode other than /, like /zkctl-bench", o.path)
	}
	if o.compare == "" && len(o.comparePids.Value()) > 0 {
		return nil, cmdutil.Usagef("--compare-pid is for --compare")
	}
	if slices.Contains(names, string(bench.Watch)) {
		switch {
		case o.connections < 2:
			return nil, cmdutil.Usagef("--connections %d: watch needs at least 2, one to write and others to watch", o.connections)
		case o.watched > o.keys:
			return nil, cmdutil.Usagef("--watched %d: there are only %d znodes; add --keys %d", o.watched, o.keys, o.watched)
		}
	}
	var out []bench.Load
	for _, name := range names {
		if !slices.Contains(benchKinds(), name) {
			did := ""
			if s := cmdutil.Nearest(name, benchKinds()); s != "" {
				did = fmt.Sprintf("; did you mean %s?", s)
			}
			return nil, cmdutil.Usagef("no load %q%s: one of %s", name, did, strings.Join(benchKinds(), ", "))
		}
		out = append(out, bench.Load{
			Kind: bench.Kind(name), Reads: o.reads, Ops: o.ops, Creates: o.creates, Watched: o.watched, Rate: o.rate, Warmup: o.warmup, Duration: o.duration,
		})
	}
	return out, nil
}

// parseSizes reads a number of bytes, or a range.
func parseSizes(text string) (bench.Sizes, error) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	least, err1 := humanize.ParseSize(from)
	most, err2 := humanize.ParseSize(to)
	if err1 != nil || err2 != nil || most < least || most > maxBenchValue {
		return bench.Sizes{}, cmdutil.Usagef("--size %s: a number of bytes up to %s, or a range such as 10-1000 or 1k-1MiB", text, humanize.Size(maxBenchValue))
	}
	return bench.Sizes{Min: int(least), Max: int(most)}, nil
}

// maxBenchValue is the largest value. Servers refuse larger requests than 1 MiB by default.
const maxBenchValue = 16 << 20

func parsePids(flag string, list []string) ([]bench.Process, error) {
	var out []bench.Process
	for _, text := range strings.FieldsFunc(strings.Join(list, ","), func(r rune) bool { return r == ',' || r == ' ' }) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return nil, cmdutil.Usagef("%s %s: the number of a process, as ps shows it", flag, text)
		}
		if err := cmdutil.NeedsLinux(flag, "leave it out"); err != nil {
			return nil, err
		}
		if _, err := bench.Process(n).CPU(); err != nil {
			return nil, cmdutil.Usagef("%s %d: no such process on this machine", flag, n)
		}
		out = append(out, bench.Process(n))
	}
	return out, nil
}

// configs describes the ensembles of the flags.
func (o *benchOptions) configs(ctx context.Context) ([]bench.Config, error) {
	size, err := parseSizes(o.size)
	if err != nil {
		return nil, err
	}
	ensembles, pids := []*target.ClientFlags{&o.clients}, [][]string{o.pids.Value(), o.comparePids.Value()}
	if o.compare != "" {
		other, err := o.clients.Elsewhere(o.compare)
		if err != nil {
			return nil, err
		}
		ensembles = append(ensembles, other)
	}
	if err := checkOpenFiles(o.connections * len(ensembles)); err != nil {
		return nil, err
	}
	var out []bench.Config
	for i, e := range ensembles {
		cfg, err := e.ConfigToMeasure(ctx, o.env)
		if err != nil {
			return nil, err
		}
		processes, err := parsePids([]string{"--pid", "--compare-pid"}[i], pids[i])
		if err != nil {
			return nil, err
		}
		out = append(out, bench.Config{
			Client: cfg, Path: o.path, Connections: o.connections, Window: o.window, Size: size, Keys: o.keys,
			Timeout: o.clients.Targets.Timeout, Processes: processes,
		})
	}
	return out, nil
}

// checkOpenFiles reports a limit of open files that is too low for the connections.
func checkOpenFiles(connections int) error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Cur >= uint64(connections)+50 {
		return nil
	}
	return &problem.Problem{
		Err: fmt.Errorf("%d connections: this process may open only %d files", connections, limit.Cur),
		Do:  fmt.Sprintf("raise the limit with ulimit -n %d, or use fewer --connections", connections+50),
	}
}

func (o *benchOptions) run(ctx context.Context, loads []bench.Load) (err error) {
	configs, err := o.configs(ctx)
	if err != nil {
		return err
	}
	report := BenchReport{Results: []benchResult{}}
	var benches []*bench.Bench
	defer func() {
		// A second Ctrl-C ends the clean-up.
		again, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
		defer stop()
		for _, b := range slices.Backward(benches) { // the first one has created the parent, if both are the same ensemble
			err = errors.Join(err, o.close(again, b))
		}
	}()
	for i, cfg := range configs {
		b, err := bench.Open(ctx, cfg)
		if b != nil {
			benches = append(benches, b)
		}
		if err != nil {
			return target.WithPermissionRemedy(ctx, err, "name a znode below which the client may create others with --path, or credentials with --auth-file")
		}
		report.Ensembles = append(report.Ensembles, benchEnsemble{Name: string(rune('A' + i)), Servers: cfg.Client.Servers})
	}
	rounds := 1
	if len(benches) > 1 {
		rounds = o.rounds
	}
	for _, load := range loads {
		o.announce(load)
		results, e := bench.Alternate(ctx, benches, load, rounds)
		report.add(results)
		if err = e; errors.Is(err, client.ErrConnectionLost) && configs[0].Size.Max > 1e6 {
			err = &problem.Problem{Err: err, Do: "a smaller --size; servers refuse requests above jute.maxbuffer, which is 1 MiB by default"}
		}
		if err != nil {
			break
		}
	}
	if len(report.Results) == 0 {
		return err
	}
	if e := o.output.Print(o.env.Stdout, report, report.table(ui.ScreenOf(o.env))); err == nil {
		err = e
	}
	if err == nil {
		err = report.verdict()
	}
	return err
}

// announce says on a terminal what is being measured.
func (o *benchOptions) announce(l bench.Load) {
	if tty.Is(o.env.Stderr) {
		fmt.Fprintf(o.env.Stderr, "measuring %s, for %s\n", l.Kind, humanize.Duration(l.Warmup+l.Duration))
	}
}

// close deletes the znodes of a run.
func (o *benchOptions) close(ctx context.Context, b *bench.Bench) error {
	err := b.Close(ctx)
	var left *bench.LeftoverError
	if errors.As(err, &left) {
		return &problem.Problem{Err: err, Do: "zkctl znode deleteall " + cmdutil.ShellWords([]string{left.Path})}
	}
	return err
}
