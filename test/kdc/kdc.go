// Package kdc runs MIT's Kerberos KDC for a test, with a realm of its own. It neither reads nor changes the Kerberos files of
// the machine.
package kdc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

const packages = "krb5-kdc krb5-admin-server krb5-user"

// Options describe a KDC. The zero value is the realm ZK.TEST on loopback.
type Options struct {
	Realm string
	// Host is the IP address to listen on.
	Host string
	// Command prepares the process of the KDC. For a test bed, it is the Command of its controller, and Host is the address of that.
	Command func(ctx context.Context, argv ...string) *exec.Cmd
}

// A KDC serves one realm over TCP and UDP. Its methods end the test if they fail.
type KDC struct {
	Realm   string
	Address string // host:port
	Config  string // the path of a krb5.conf for its clients, which can be copied to other hosts

	t       testing.TB
	dir     string
	command func(ctx context.Context, argv ...string) *exec.Cmd
	stop    func() // nil while it is stopped
}

// Start creates a realm and starts its KDC, which ends with the test.
func Start(t testing.TB, o Options) *KDC {
	t.Helper()
	k := &KDC{Realm: cmp.Or(o.Realm, "ZK.TEST"), t: t, dir: t.TempDir(), command: o.Command}
	k.Address = net.JoinHostPort(cmp.Or(o.Host, "127.0.0.1"), port(t))
	if k.command == nil {
		k.command = func(ctx context.Context, argv ...string) *exec.Cmd {
			return exec.CommandContext(ctx, argv[0], argv[1:]...)
		}
	}
	k.Config = k.write("krb5.conf", fmt.Sprintf(`[libdefaults]
	default_realm = %[1]s
	dns_lookup_kdc = false
	dns_lookup_realm = false
	dns_canonicalize_hostname = false
	qualify_shortname = ""
	rdns = false
[realms]
	%[1]s = {
		kdc = %[2]s
	}
`, k.Realm, k.Address))
	k.write("kdc.conf", fmt.Sprintf(`[kdcdefaults]
	kdc_listen = %[2]s
	kdc_tcp_listen = %[2]s
[realms]
	%[1]s = {
		database_name = %[3]s/principals
		key_stash_file = %[3]s/stash
		max_life = 10h
		max_renewable_life = 7d
		default_principal_flags = +preauth
		supported_enctypes = aes256-cts:normal aes128-cts:normal
	}
[logging]
	default = FILE:%[3]s/kdc.log
`, k.Realm, k.Address, k.dir))
	k.run("kdb5_util", "create", "-s", "-W", "-r", k.Realm, "-P", "only for a test")
	t.Cleanup(k.Stop)
	k.Resume()
	return k
}

// port returns a port that is unused for UDP too.
func port(t testing.TB) string {
	t.Helper()
	for {
		p := strconv.Itoa(freeport.One(t))
		if conn, err := net.ListenPacket("udp", "127.0.0.1:"+p); err == nil && conn.Close() == nil {
			return p
		}
	}
}

func (k *KDC) write(name, text string) string {
	k.t.Helper()
	return testutil.WriteFile(k.t, filepath.Join(k.dir, name), text, 0o644)
}

// Env returns the environment for programs that use this realm.
func (k *KDC) Env() []string {
	return append(os.Environ(), "KRB5_CONFIG="+k.Config, "KRB5_KDC_PROFILE="+filepath.Join(k.dir, "kdc.conf"),
		"KRB5CCNAME=FILE:"+filepath.Join(k.dir, "no-cache"))
}

func (k *KDC) run(program string, args ...string) {
	k.t.Helper()
	cmd := exec.Command(need.Program(k.t, program, packages), args...)
	cmd.Env = k.Env()
	testutil.Run(k.t, cmd)
}

// Resume starts the KDC again after Stop, and waits until it serves.
func (k *KDC) Resume() {
	k.t.Helper()
	const ready = "commencing operation"
	starts := strings.Count(k.Log(), ready)
	ctx, cancel := context.WithCancel(context.Background())
	// With setpriv, the kernel ends the KDC if the test is killed.
	cmd := k.command(ctx, need.Program(k.t, "setpriv", "util-linux"), "--pdeathsig", "KILL", need.Program(k.t, "krb5kdc", packages), "-n")
	cmd.Env = k.Env()
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // the KDC ends with this thread, so no other goroutine may get it and end it
		ended <- cmd.Run()
	}()
	k.stop = func() {
		cancel()
		<-ended
	}
	testutil.Waiter{Limit: 30 * time.Second, Pause: 10 * time.Millisecond}.NoError(k.t, "the KDC starts", func() error {
		log := k.Log()
		if strings.Count(log, ready) > starts {
			return nil
		}
		if len(ended) > 0 {
			k.t.Fatalf("the KDC has ended:\n%s", log)
		}
		return errors.New(log)
	})
}

// Stop ends the process of the KDC, if it runs.
func (k *KDC) Stop() {
	if k.stop != nil {
		k.stop()
		k.stop = nil
	}
}

// Log returns the log of the KDC. It has a line with ISSUE for each ticket.
func (k *KDC) Log() string {
	text, _ := os.ReadFile(filepath.Join(k.dir, "kdc.log")) // it may not exist yet
	return string(text)
}

// Admin runs a command of kadmin, such as "modprinc", "-maxlife", "5s", "alice".
func (k *KDC) Admin(args ...string) {
	k.t.Helper()
	k.run("kadmin.local", append([]string{"-p", "test"}, args...)...)
}

// Keytab creates principals, such as "alice" or "zookeeper/h1", and returns the path of a new keytab with their keys.
func (k *KDC) Keytab(principals ...string) string {
	k.t.Helper()
	for _, p := range principals {
		k.Admin("addprinc", "-randkey", p)
	}
	return k.NewKeys(principals...)
}

// NewKeys gives principals keys of a new version, and returns the path of a new keytab that has only those.
func (k *KDC) NewKeys(principals ...string) string {
	k.t.Helper()
	path := filepath.Join(k.t.TempDir(), "keytab")
	k.Admin(append([]string{"ktadd", "-k", path}, principals...)...)
	return path
}

// Kinit runs kinit with a keytab and more arguments, and returns the path of the new ticket cache. The KDC must be on loopback.
func (k *KDC) Kinit(principal, keytab string, args ...string) string {
	k.t.Helper()
	path := filepath.Join(k.t.TempDir(), "cache")
	k.run("kinit", append(append([]string{"-c", path, "-k", "-t", keytab}, args...), principal)...)
	return path
}
