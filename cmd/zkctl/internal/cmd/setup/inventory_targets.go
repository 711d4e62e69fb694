package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/hostname"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A TargetGroup is one server in the format of Prometheus's file discovery.
type TargetGroup struct {
	Targets []string     `json:"targets"`
	Labels  targetLabels `json:"labels"`
}

type targetLabels struct {
	Job      string `json:"job"` // the alert rules select it; it overrides the name of the scrape job
	Ensemble string `json:"ensemble"`
	Server   string `json:"server"`
	Scheme   string `json:"__scheme__"`
}

func inventoryTargets(env cmdutil.Environment) *cli.Command {
	var merged cli.StringSlice
	var out ui.Output
	return &cli.Command{
		Name: "targets", Usage: "print the servers as targets for Prometheus's file discovery", ArgsUsage: "[FILE ... | DIR]",
		Flags: []cli.Flag{target.InventoryFlag(&merged), out.FlagWithDefault(ui.OutputJSON)},
		Action: func(c *cli.Context) error {
			ensembles, err := ensembleFiles(env, c.Args().Slice(), &merged)
			if err != nil {
				return err
			}
			all := targetList{files: make(map[string]string)}
			if err := errors.Join(lists.Map(ensembles, func(files []string) error { return all.add(env, files) })...); err != nil {
				return err // with a partial list, an ensemble would drop out of the monitoring unnoticed
			}
			return out.Print(env.Stdout, all.groups, func(w io.Writer) error { return all.write(w, ui.ScreenOf(env)) })
		},
	}
}

// ensembleFiles returns the inventory files of each ensemble.
func ensembleFiles(env cmdutil.Environment, args []string, merged *cli.StringSlice) ([][]string, error) {
	if len(args) == 0 {
		err := cmdutil.UseDefaultInventory(env, merged)
		return [][]string{merged.Value()}, err
	}
	if len(merged.Value()) > 0 {
		return nil, cmdutil.Usagef("FILE and -i exclude each other: each FILE is one ensemble, and -i merges files into one")
	}
	files, err := cmdutil.InventoryFiles(args)
	return lists.Map(files, func(file string) []string { return []string{file} }), err
}

// A targetList collects the servers of several ensembles.
type targetList struct {
	groups []TargetGroup
	files  map[string]string // by the name of their ensemble
}

// add adds the servers of one ensemble.
func (l *targetList) add(env cmdutil.Environment, files []string) error {
	_, servers, err := target.LoadServersFor(env, files, lists.Map(metricsKeys(), func(key string) string { return "config." + key })...)
	if err != nil {
		return err
	}
	name, file := servers[0].Ensemble, strings.Join(cmdutil.InventoryPaths(env, files), ", ")
	if other, taken := l.files[name]; taken {
		return &problem.Problem{Err: fmt.Errorf("%s and %s both name their ensemble %s, so the alerts would take them for one", other, file, name),
			Do: "leave out one of them. If they are two ensembles, print their targets separately, and change the label ensemble in one list"}
	}
	l.files[name] = file
	for _, v := range servers {
		g, err := targetOf(v)
		if err != nil {
			return fmt.Errorf("%s: %s of ensemble %s: %w", file, v.Name, name, err)
		}
		if other := lists.First(l.groups, func(o TargetGroup) bool { return o.Targets[0] == g.Targets[0] }); other.Targets != nil {
			return &problem.Problem{Err: fmt.Errorf("%s of ensemble %s and %s of ensemble %s both have their metrics at %s", other.Labels.Server, other.Labels.Ensemble, v.Name, name, g.Targets[0]),
				Do: "give one of them another metricsProvider." + g.Labels.Scheme + "Port, and run zkctl install"}
		}
		l.groups = append(l.groups, g)
	}
	return nil
}

func (l *targetList) write(w io.Writer, s ui.Screen) error {
	t := &ui.Table{Columns: []ui.Column{{Title: "ENSEMBLE"}, {Title: "HOST"}, {Title: "METRICS"}}}
	for _, g := range l.groups {
		t.Add(ui.ToneNone, g.Labels.Ensemble, g.Labels.Server, g.Labels.Scheme+"://"+g.Targets[0]+"/metrics")
	}
	_, err := t.Write(w, s)
	return err
}

// metricsKeys are the settings that say where a server has its metrics.
func metricsKeys() []string {
	return []string{"metricsProvider.className", "metricsProvider.httpHost", "metricsProvider.httpPort", "metricsProvider.httpsPort"}
}

// targetOf returns where Prometheus reaches a server. It prefers HTTPS.
func targetOf(v inventory.Server) (TargetGroup, error) {
	text := "dataDir=/\nclientPort=1\n" // a zoo.cfg needs them
	for _, key := range metricsKeys() {
		if value, set := v.Config.Get(key); set {
			text += key + "=" + value + "\n"
		}
	}
	c, _, err := config.Parse("config", strings.NewReader(text))
	if err != nil {
		return TargetGroup{}, err
	}
	host, port := strings.Trim(c.Metrics.Host, "[]"), cmp.Or(c.MetricsSecurePort, c.Metrics.Port)
	switch {
	case !c.Metrics.Prometheus() || port == 0:
		return TargetGroup{}, &problem.Problem{Err: errors.New("it has no port for metrics"),
			Do: "under config, set metricsProvider.className: org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider and metricsProvider.httpPort: 7000, and run zkctl install"}
	case clientaddr.IsWildcard(host):
		if host = v.ClientAddress; hostname.IsLoopback(host) {
			host = v.Address
		}
	case hostname.IsLoopback(host) && v.Connection != inventory.ConnectLocal && !hostname.IsLoopback(v.Address):
		return TargetGroup{}, &problem.Problem{Err: fmt.Errorf("only its own host can read its metrics, at %s", host),
			Do: "change or remove metricsProvider.httpHost, and run zkctl install"}
	}
	labels := targetLabels{Job: "zookeeper", Ensemble: v.Ensemble, Server: v.Name, Scheme: "http"}
	if c.MetricsTLS.Enabled {
		labels.Scheme = "https"
	}
	return TargetGroup{Targets: []string{net.JoinHostPort(host, strconv.Itoa(port))}, Labels: labels}, nil
}
