package target

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/login"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// AuthFlags holds the flag --auth-file.
type AuthFlags struct {
	AuthFile string

	mu   sync.Mutex
	kept []byte // the text of the variable, which cannot be read again
}

// AuthFlag returns --auth-file.
func (o *AuthFlags) AuthFlag() cli.Flag {
	return &cli.StringFlag{Name: "auth-file", Usage: "`FILE` credentials (default $ZKCTL_AUTH_FILE)", EnvVars: []string{"ZKCTL_AUTH_FILE"}, TakesFile: true, Destination: &o.AuthFile}
}

// source names the place of the credentials that the user has given.
func (o *AuthFlags) source() string {
	if o.AuthFile == "" {
		return "$" + cmdutil.AuthEnv
	}
	return "the file of --auth-file"
}

// given returns the credentials in the file of --auth-file, or else those in the environment.
func (o *AuthFlags) given(env cmdutil.Environment) (login.Credentials, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if value := env.Getenv(cmdutil.AuthEnv); value != "" && o.AuthFile == "" {
		o.kept = []byte(value)
	}
	name, text := o.AuthFile, o.kept
	switch {
	case name == "" && text == nil:
		return login.Credentials{}, nil
	case name == "":
		name = o.source()
	case text == nil:
		var err error
		if text, err = input.Login.Read(name, limit.Keys); err != nil {
			return login.Credentials{}, &problem.Problem{Op: "read credentials", Err: err}
		}
	}
	c, err := login.Parse(input.Name(name), text)
	if o.AuthFile == "" && hasOddScheme(c) { // a file may have the scheme of a plugin of Apache ZooKeeper
		err = fmt.Errorf("%s does not begin with a scheme", name)
	}
	if err != nil {
		return login.Credentials{}, &problem.Problem{Op: "read credentials", Err: err,
			Do: "write one line such as sasl:USER:PASSWORD, digest:super:PASSWORD or kerberos, or name a JAAS file with the section Client"}
	}
	return c, nil
}

// hasOddScheme reports whether ZooKeeper lacks the scheme of the credentials. It may be a name, or a part of a password.
func hasOddScheme(c login.Credentials) bool {
	return c.Auth != nil && secret.Scheme(c.Auth.Scheme) == secret.Masked
}

// Credentials returns what the user has given, for a command on the hosts of an inventory.
func (o *AuthFlags) Credentials(env cmdutil.Environment) (install.Credentials, error) {
	c, err := o.given(env)
	return ForInstall(c), err
}

// ForInstall converts credentials for package install.
func ForInstall(c login.Credentials) install.Credentials {
	if c.Auth != nil {
		return install.Credentials{Scheme: c.Auth.Scheme, Secret: c.Auth.Data}
	}
	return install.Credentials{SASL: c.SASL}
}

// A Login has the credentials for the selected servers.
type Login struct {
	login.Credentials
	// Remedy says what to do if a server refuses them.
	Remedy string
}

// Login returns the credentials that the user has given, or else those of the servers' inventory or zoo.cfg.
func (o *AuthFlags) Login(ctx context.Context, env cmdutil.Environment, s Selection) (l Login, err error) {
	defer func() { noteLogin(ctx, l) }()
	c, err := o.given(env)
	if s.Here != nil && c.SASL != nil && c.SASL.Kerberos != nil {
		c.SASL.Kerberos.Services = map[string]string{"localhost": "zookeeper/" + ownHost(s.Here)}
	}
	if hasOddScheme(c) {
		return Login{c, "begin " + o.source() + " with a scheme, as in sasl:USER:PASSWORD"}, nil
	}
	if err != nil || c.IsSet() {
		return Login{c, "check " + o.source()}, err
	}
	return s.login(ctx)
}

// ownHost returns the name of this host in the principal of its server, which zkctl reaches as localhost.
func ownHost(cfg *config.Config) string {
	for _, m := range cfg.Servers {
		if len(m.Addresses) > 0 && (m.ID == cfg.MyID || cfg.MyID == 0 && isHere(m)) {
			return m.Addresses[0].Host
		}
	}
	name, _ := os.Hostname() // without it, the login fails and names the principal
	return name
}

// MayLogIn reports whether [AuthFlags.Login] has a source of credentials. It reads no password of an inventory.
func (o *AuthFlags) MayLogIn(env cmdutil.Environment, s Selection) bool {
	v := s.Targets[0].Server
	return o.AuthFile != "" || env.Getenv(cmdutil.AuthEnv) != "" || v != nil && v.Auth.IsSet() || s.Here != nil && login.FromServer(s.Here) != nil
}

// login returns the credentials in the inventory or the zoo.cfg that has selected the servers.
func (s Selection) login(ctx context.Context) (Login, error) {
	if s.Here != nil {
		return Login{login.Credentials{SASL: login.FromServer(s.Here)}, "the server must be restarted after a change of " + s.Here.SASL.JAASFile}, nil
	}
	var servers []inventory.Server
	for _, t := range s.Targets {
		if t.Server == nil {
			return Login{}, nil
		}
		servers = append(servers, *t.Server)
	}
	remedy := "get a ticket with kinit, or check auth.login and auth.kerberos in the inventory"
	if user, ok := login.User(servers[0].Auth); ok {
		if s.noCommands != nil && (user.Password.Command != "" || user.PreviousPassword.Command != "") {
			return Login{}, cmdutil.StatusError{Err: s.noCommands, Status: exitNoPermission}
		}
		remedy = fmt.Sprintf("check the password in %s; the servers know a new user or password only after zkctl install", user.Password)
	}
	sasl, err := login.FromInventory(ctx, servers[0], servers...)
	if err != nil {
		return Login{}, cmdutil.StatusError{Err: &problem.Problem{Err: err, Do: "correct that, or name other credentials with --auth-file"}, Status: exitNoPermission}
	}
	return Login{login.Credentials{SASL: sasl}, remedy}, nil
}

// distrust returns an error if the commands in an inventory that nobody has named must not run, because another user owns it.
// It may be in a shared directory, such as /tmp.
func distrust(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || stat.Uid == 0 || int(stat.Uid) == os.Getuid() {
		return nil
	}
	return &problem.Problem{
		Err: fmt.Errorf("%s has a command for the password, and belongs to another user", file),
		Do:  "read the command, and name the file with -i " + file,
	}
}

// WithoutCommands keeps the commands for passwords in an inventory from running, as is right for the completion of a word.
func (f *Flags) WithoutCommands() {
	f.noCommands = errors.New("the password comes from a command")
}

// login returns the credentials for the selected servers. Another ensemble gets its own, and no password of the first one,
// except for a file with credentials for addauth, which is for all ensembles without a login.
func (f *ClientFlags) login(ctx context.Context, env cmdutil.Environment, s Selection) (Login, error) {
	if f.origin == nil {
		return f.auth.Login(ctx, env, s)
	}
	if own, err := s.login(ctx); err != nil || own.IsSet() {
		return own, err
	}
	if first, err := f.origin.Targets.Selected(env); err == nil && first.includes(s) {
		return f.origin.login(ctx, env, first)
	}
	c, err := f.origin.auth.given(env)
	if c.Auth != nil && f.origin.auth.AuthFile != "" || c.SASL != nil && c.SASL.Kerberos != nil {
		return Login{c, "check " + f.origin.auth.source()}, nil
	}
	return Login{}, err
}

// includes reports whether all servers of other are among those of s.
func (s Selection) includes(other Selection) bool {
	return !slices.ContainsFunc(other.Targets, func(o Target) bool {
		return !slices.ContainsFunc(s.Targets, func(t Target) bool { return t.Address == o.Address })
	})
}

// LoginRemedy says what to do if a server requires a login.
const LoginRemedy = "name an inventory with auth (-i), or credentials with --auth-file, such as sasl:USER:PASSWORD; on a server's host, use sudo"

// Refused reports whether a server has refused the login, or requires one.
func Refused(err error) bool {
	return errors.Is(err, client.ErrAuthFailed) || errors.Is(err, client.ErrLoginRequired)
}
