package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Applied is a revision of an inventory, as a host has it.
type Applied struct {
	Ensemble   string    `json:"ensemble"`
	EnsembleID string    `json:"ensembleId"`
	Revision   int       `json:"revision"`
	Author     string    `json:"author"` // user@machine
	Time       time.Time `json:"time"`   // UTC
	Command    string    `json:"command,omitempty"`
	Inventory  string    `json:"inventory"` // YAML
	Variables  []string  `json:"variables"` // environment variables that stand for its secrets
	Warnings   []string  `json:"warnings"`
}

// Pull returns an inventory that was applied to a host. host is the connection as the login user; the records of root
// are read with sudo. ensemble is a name or an id, and may be empty if the host has one ensemble. Revision 0 stands for
// the last one that was applied completely.
func Pull(ctx context.Context, host transport.Host, ensemble string, revision int) (Applied, error) {
	fail := func(err error, do string) (Applied, error) {
		return Applied{}, &problem.Problem{Op: "get the inventory from", On: host.Name(), Err: err, Do: do}
	}
	all, damaged, err := readAllRecords(ctx, host)
	names := lists.Map(all, func(e record.Ensemble) string { return fmt.Sprintf("%s (id %s)", e.Name, e.ID) })
	found := slices.DeleteFunc(all, func(e record.Ensemble) bool { return ensemble != "" && e.Name != ensemble && e.ID != ensemble })
	switch {
	case len(found) > 1:
		return fail(errors.New("it has several ensembles: "+strings.Join(names, ", ")), "name one with --ensemble NAME, or --ensemble ID")
	case len(found) == 0 && err != nil:
		return fail(err, "log in as root, or as a user who may use sudo")
	case len(found) == 0 && len(damaged) > 0:
		return fail(errors.New(damaged[0]+" is damaged"), "name another host of the ensemble")
	case len(found) == 0 && len(names) > 0:
		return fail(fmt.Errorf("it has no ensemble %q, only %s", ensemble, strings.Join(names, ", ")), "")
	case len(found) == 0 || len(found[0].Revisions) == 0:
		return fail(errors.New("it has no inventory"), "name a host of the ensemble; one that an earlier zkctl installed gets its inventory with zkctl upgrade or zkctl install")
	}
	applied, err := appliedOf(found[0], revision)
	if err != nil {
		return fail(err, "")
	}
	return applied, nil
}

// readAllRecords returns the records of the login user and those of root. The first ones are valid with an error.
func readAllRecords(ctx context.Context, host transport.Host) (all []record.Ensemble, damaged []string, err error) {
	facts, err := host.Facts(ctx)
	if err != nil {
		return nil, nil, err
	}
	if all, damaged, err = record.Read(ctx, host, record.UserDir(facts.Home)); err != nil && !errors.Is(err, fs.ErrPermission) {
		return nil, nil, err
	}
	if info, err := hostfile.Stat(ctx, host, record.SystemDir); err != nil || info == nil {
		return all, damaged, err
	}
	root, err := host.Root(ctx)
	if err != nil {
		return all, damaged, err
	}
	more, moreDamaged, err := record.Read(ctx, root, record.SystemDir)
	return append(all, more...), append(damaged, moreDamaged...), err
}

// appliedOf returns a revision of a record that has at least one.
func appliedOf(e record.Ensemble, number int) (Applied, error) {
	last := e.Revisions[len(e.Revisions)-1]
	r := lists.Last(e.Revisions, func(o record.Revision) bool { return o.Number == number || number == 0 && o.Done })
	if r.Number == 0 {
		r = last
	}
	if number != 0 && r.Number != number {
		return Applied{}, fmt.Errorf("it has no revision %d; its first is %d, and its last %d", number, e.Revisions[0].Number, last.Number)
	}
	a := Applied{Ensemble: e.Name, EnsembleID: e.ID, Revision: r.Number, Author: r.Author, Time: r.Time, Command: r.Command, Inventory: r.Inventory,
		Variables: append([]string{}, slices.Sorted(maps.Keys(r.Secrets))...), Warnings: []string{}}
	if !last.Done && (number == 0 || number == last.Number) {
		a.Warnings = append(a.Warnings, fmt.Sprintf("%s began revision %d on %s UTC and has not finished it: %s", last.Author, last.Number, last.Time.UTC().Format(time.DateTime), last.Command))
	}
	if !slices.ContainsFunc(e.Servers, func(v record.Server) bool { return v.Installed }) {
		a.Warnings = append(a.Warnings, "the server on this host was uninstalled, so other hosts may have a newer revision")
	}
	servers, err := r.Servers()
	if err == nil && servers[0].TLS.IsManaged() {
		a.Warnings = append(a.Warnings, "the hosts do not have the key of the certificate authority: put its directory beside the file, hosts-tls for hosts.yaml (docs/security.md)")
	}
	if inv, err := r.Parse(); err == nil {
		a.Warnings = append(a.Warnings, authWarnings(inv.Auth)...)
	}
	return a, nil
}

// authWarnings tell what an inventory needs and does on the machine of the operator who gets it.
func authWarnings(a inventory.Auth) []string {
	var warnings, files, variables []string
	for _, s := range a.Secrets() {
		files, variables = append(files, s.File), append(variables, s.Env)
		if s.Command != "" {
			warnings = append(warnings, fmt.Sprintf("with this inventory, zkctl runs a command on your machine to get a password; read it first: %q", s.Command))
		}
	}
	list := func(names ...string) string {
		slices.Sort(names)
		return strings.Join(slices.DeleteFunc(slices.Compact(names), func(s string) bool { return s == "" }), ", ")
	}
	if text := list(append(files, a.Kerberos.Keytab, a.Kerberos.Config, a.Login.Keytab)...); text != "" {
		warnings = append(warnings, "get these files from a colleague; a relative path starts in the directory of the inventory: "+text)
	}
	if text := list(variables...); text != "" {
		warnings = append(warnings, "set these variables to the passwords: "+text)
	}
	return slices.Compact(warnings)
}
