package setup

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
)

// InventoryCommand returns zkctl inventory.
func InventoryCommand(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "inventory", Usage: "check or fetch an inventory; print its schema or targets",
		Subcommands: []*cli.Command{inventoryCheck(env), inventoryPull(env), inventorySchema(env), inventoryTargets(env)},
	}
}

func inventorySchema(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "schema", Usage: "print the JSON schema of inventory files, for editors",
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("inventory schema takes no argument")
			}
			text, err := inventory.Schema()
			if err != nil {
				return err
			}
			_, err = env.Stdout.Write(text)
			return err
		},
	}
}

// CheckReport is the output of inventory check with -o json and yaml.
type CheckReport struct {
	Ensemble string        `json:"ensemble"`
	Servers  []checkServer `json:"servers"`
	Warnings []string      `json:"warnings"`
}

// checkServer is one server as install would set it up; ids left out of the file are those of a first installation.
type checkServer struct {
	Name    string `json:"name"`
	ID      int    `json:"id"`
	Role    string `json:"role"`
	Machine string `json:"machine"`
	Client  int    `json:"clientPort"` // 0 when there is only one for TLS
	// SecureClient is 0 when there is none.
	SecureClient int    `json:"secureClientPort"`
	Quorum       int    `json:"quorumPort"`
	Election     int    `json:"electionPort"`
	DataDir      string `json:"dataDir"`
}

func inventoryCheck(env cmdutil.Environment) *cli.Command {
	var files cli.StringSlice
	var out ui.Output
	return &cli.Command{
		Name: "check", Usage: "report the mistakes in an inventory, and list its servers", ArgsUsage: "[FILE ...]",
		Flags: []cli.Flag{target.InventoryFlag(&files), out.Flag()},
		Action: func(c *cli.Context) error {
			if !c.Args().Present() {
				if err := cmdutil.UseDefaultInventory(env, &files); err != nil {
					return err
				}
			}
			inv, servers, err := target.LoadServers(env, append(files.Value(), c.Args().Slice()...))
			if err != nil {
				return err
			}
			if err := checkSecrets(c.Context, servers); err != nil {
				return fmt.Errorf("the inventory is well-formed, but zkctl install cannot use it on this machine:\n%w", err)
			}
			report := newCheckReport(inv, servers)
			if out == ui.OutputTable {
				for _, w := range report.Warnings {
					fmt.Fprintf(env.Stderr, "warning: %s\n", w)
				}
			}
			return out.Print(env.Stdout, report, func(w io.Writer) error { return report.write(w, ui.ScreenOf(env)) })
		},
	}
}

// checkSecrets returns an error for each password, and each file under auth, that cannot be read. It runs no command and reads no pipe.
func checkSecrets(ctx context.Context, servers []inventory.Server) error {
	var errs []error
	add := func(err error) {
		if err != nil && !slices.ContainsFunc(errs, func(e error) bool { return e.Error() == err.Error() }) {
			errs = append(errs, err)
		}
	}
	for _, s := range lists.Unique(lists.Flat(servers, inventory.Server.Secrets)) {
		if info, err := os.Stat(s.File); s.Command == "" && (err != nil || info.Mode().IsRegular() || info.IsDir()) {
			_, err := s.Read(ctx)
			add(err)
		}
	}
	for _, v := range servers {
		for _, file := range []string{v.Auth.Kerberos.Keytab, v.Auth.Kerberos.Config, v.Auth.Login.Keytab} {
			if _, err := os.Stat(file); file != "" && err != nil {
				add(fmt.Errorf("find a file for Kerberos: %w", err))
			}
		}
	}
	return limit.Join(errs)
}

func newCheckReport(inv *inventory.Inventory, servers []inventory.Server) CheckReport {
	r := CheckReport{Ensemble: servers[0].Ensemble, Warnings: append([]string{}, lists.Map(inv.Warnings, inventory.Problem.String)...)}
	for _, s := range servers {
		r.Servers = append(r.Servers, checkServer{Name: s.Name, ID: s.ID, Role: string(s.Role), Machine: s.Machine(),
			Client: plainPort(s), SecureClient: s.Ports.SecureClient, Quorum: s.Ports.Quorum, Election: s.Ports.Election, DataDir: s.Paths.DataDir})
	}
	return r
}

// plainPort is the client port without TLS; 0 when there is none.
func plainPort(s inventory.Server) int {
	if s.Ports.OnlySecure() {
		return 0
	}
	return s.Ports.Client
}

// clientPorts lists the ports for clients, that with TLS last.
func (v checkServer) clientPorts() string {
	var ports []string
	if v.Client != 0 {
		ports = append(ports, strconv.Itoa(v.Client))
	}
	if v.SecureClient != 0 {
		ports = append(ports, strconv.Itoa(v.SecureClient)+" (TLS)")
	}
	return strings.Join(ports, ", ")
}

func (r CheckReport) write(w io.Writer, s ui.Screen) error {
	t := &ui.Table{Columns: []ui.Column{{Title: "HOST"}, {Title: "ID", Right: true}, {Title: "ROLE"}, {Title: "MACHINE", Drop: 1},
		{Title: "CLIENT", Right: true}, {Title: "QUORUM", Right: true}, {Title: "ELECTION", Right: true}, {Title: "DATA", Drop: 2}}}
	for _, v := range r.Servers {
		t.Add(ui.ToneNone, v.Name, strconv.Itoa(v.ID), v.Role, v.Machine, v.clientPorts(), strconv.Itoa(v.Quorum), strconv.Itoa(v.Election), v.DataDir)
	}
	if _, err := t.Write(w, s); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\nensemble %s: the inventory is valid\n", r.Ensemble)
	return err
}
