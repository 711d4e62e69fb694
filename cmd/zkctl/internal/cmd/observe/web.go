package observe

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	// webPort is used if it is free. With the same port each time, the browser keeps the choice of colors.
	webPort = 8180
	// webPatience limits each question to an AdminServer.
	webPatience = 5 * time.Second
)

type webOptions struct {
	readerOptions
	port int
}

// WebCommand returns zkctl web.
func WebCommand(env cmdutil.Environment) *cli.Command {
	o := &webOptions{readerOptions: readerOptions{Options: hostrun.Options{Env: env, Command: "web"}}}
	return &cli.Command{
		Name: "web", Usage: "make the ensemble's web page available to your browser",
		Flags: append(without(o.flags(), "output"),
			&cli.IntFlag{Name: "port", Aliases: []string{"p"}, Usage: "`PORT` port to open on 127.0.0.1", DefaultText: fmt.Sprintf("%d, or any free one", webPort), Destination: &o.port, Action: cmdutil.InRange("port", 1, 65535)}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("web takes no argument; name the inventory with -i, and a host with --only")
			}
			return o.run(c)
		},
	}
}

func (o *webOptions) run(c *cli.Context) error {
	servers, own, err := o.servers(c)
	if err != nil {
		return err
	}
	if own && o.port != 0 {
		return cmdutil.Usagef("--port needs an inventory: -i hosts.yaml; the port of this machine's server is admin.serverPort in its zoo.cfg")
	}
	r, err := o.connect(c.Context, servers)
	if err != nil {
		return err
	}
	defer r.Close()
	file := ""
	if own {
		if file, err = filepath.Abs(o.config); err != nil {
			return err
		}
	}
	pages, errs := findPages(c.Context, r, file)
	if c.Context.Err() != nil {
		return context.Cause(c.Context)
	}
	if len(pages) == 0 {
		return errors.Join(errs...)
	}
	if own {
		_, err := fmt.Fprintln(o.Env.Stdout, pages[0].url())
		return err
	}
	for _, err := range errs {
		if err != nil {
			cmdutil.PrintError(c.Context, o.Env.Stderr, err)
		}
	}
	ln, err := o.listen(c.Context)
	if err != nil {
		return err
	}
	defer ln.Close()
	forward := newWebForward(pages, o.Env.Stderr)
	fmt.Fprintln(o.Env.Stdout, forward.address(c.Context, ln.Addr()))
	fmt.Fprintf(o.Env.Stderr, "zkctl: this is the page of %s; Ctrl-C ends the connection\n", pages[0].title())
	return forward.serve(c.Context, ln)
}

// listen opens the port on this machine.
func (o *webOptions) listen(ctx context.Context) (net.Listener, error) {
	var lc net.ListenConfig
	ln, err := lc.Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(cmp.Or(o.port, webPort))))
	if err != nil && o.port == 0 {
		ln, err = lc.Listen(ctx, "tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, &problem.Problem{Op: "open a port for the browser", Err: err, Do: "leave out --port, or name a free one"}
	}
	return ln, nil
}

// A webPage is the AdminServer of a server that has a page.
type webPage struct {
	server  inventory.Server
	host    transport.Host
	dataDir string
	address string // host:port, seen from its host
	tls     bool
	leads   bool
}

func (p webPage) url() string {
	if p.tls {
		return "https://" + p.address + "/"
	}
	return "http://" + p.address + "/"
}

func (p webPage) title() string {
	if p.leads {
		return p.server.Name + ", which leads"
	}
	return p.server.Name
}

// findPages returns the pages of all servers, that of the leader first, and for each server without one the reason. file is
// the zoo.cfg of this machine's server, or "" with an inventory.
func findPages(ctx context.Context, r *readers, file string) ([]webPage, []error) {
	pages := make([]webPage, len(r.servers))
	errs := r.each(func(i int, host transport.Host, v inventory.Server) (err error) {
		if err := install.RefuseApache("zkctl web", []inventory.Server{v}); err != nil {
			return err
		}
		pages[i], err = findPage(ctx, host, v, cmp.Or(file, v.ConfigFile()))
		return err
	})
	var out []webPage
	for i, p := range pages {
		if errs[i] == nil {
			out = append(out, p)
		}
	}
	if i := slices.IndexFunc(out, func(p webPage) bool { return p.leads }); i > 0 {
		out[0], out[i] = out[i], out[0]
	}
	return out, errs
}

// findPage looks for the page of one server.
func findPage(ctx context.Context, host transport.Host, v inventory.Server, file string) (webPage, error) {
	fail := func(err error, do string) (webPage, error) {
		return webPage{}, &problem.Problem{Op: "open the page of", On: v.Name, Err: err, Do: do}
	}
	cfg, err := target.ReadConfig(ctx, host, file)
	if err != nil {
		return fail(err, "")
	}
	a := adminIn(cfg)
	if !a.Enabled {
		return fail(errNoAdmin, "remove admin.enableServer=false from "+file+", and restart it")
	}
	p := webPage{server: v, host: host, dataDir: cfg.DataDir, address: net.JoinHostPort(a.Address, strconv.Itoa(a.Port)), tls: a.ForceHTTPS}
	var answer struct {
		Here    string
		Leader  string
		Servers []struct {
			ID   int
			Here bool
		}
	}
	status, err := p.get(ctx, "/page/ensemble", &answer)
	switch {
	case err != nil:
		return fail(err, "check that the server runs, and that it has no message about its AdminServer in its log: zkctl logs --grep AdminServer")
	case status == http.StatusOK:
	case !a.PageEnabled:
		return fail(errors.New("it is turned off"), "remove admin.page.enabled=false from "+file+", and restart it")
	default:
		var ours struct{ Conditions []any } // Apache has no such command
		if _, err := p.get(ctx, a.CommandURL+"/conditions", &ours); err == nil && ours.Conditions != nil {
			return fail(errors.New("this release of zkctl has no page"), "zkctl upgrade installs this one")
		}
		return fail(errors.New("this is a server of Apache ZooKeeper, which has no page"), "zkctl status and zkctl doctor show its state")
	}
	for _, s := range answer.Servers {
		if s.Here && s.ID != 0 && v.ID != 0 && s.ID != v.ID {
			return fail(fmt.Errorf("its port %d belongs to the AdminServer of server %d", a.Port, s.ID), "give each server on this machine another admin.serverPort")
		}
	}
	p.leads = answer.Leader != "" && answer.Leader == answer.Here
	return p, nil
}

// get decodes an answer of the AdminServer, if it is JSON.
func (p webPage) get(ctx context.Context, path string, out any) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, webPatience)
	defer cancel()
	client := &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return route.From{Host: p.host}.Dial(ctx, p.address)
			},
			// The connection does not leave the host, and nothing secret is sent.
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		},
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url()+path[1:], nil)
	if err != nil {
		return 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, errors.Unwrap(err) // without the URL
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return resp.StatusCode, nil
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 16<<20)).Decode(out); err != nil {
		return http.StatusNotFound, nil // another program, or Apache's list of commands
	}
	return resp.StatusCode, nil
}
