package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
)

// patience limits the time of every wait.
const patience = 5 * time.Minute

// A launcher returns the command that runs a server with a zoo.cfg.
type launcher func(config string) *exec.Cmd

// executable returns the path and the version of a zkctl. If path is "", it builds that of this checkout.
func executable(ctx context.Context, path string) (found, version string, err error) {
	if path == "" {
		if out, err := exec.CommandContext(ctx, "make", "build").CombinedOutput(); err != nil {
			return "", "", fmt.Errorf("make build (run this in the top folder of the checkout): %w\n%s", err, out)
		}
		path = "bin/zkctl"
	}
	if found, err = filepath.Abs(path); err != nil {
		return "", "", err
	}
	out, err := exec.CommandContext(ctx, found, "version").Output()
	if err == nil {
		_, err = fmt.Sscanf(string(out), "zkctl %s", &version)
	}
	if err != nil {
		return "", "", fmt.Errorf("%s version: %w", path, err)
	}
	return found, version, nil
}

// zkctl returns the launcher of the executable at path.
func zkctl(path string) launcher {
	return func(config string) *exec.Cmd {
		return exec.Command(path, "server", "start-foreground", "--config", config)
	}
}

var errNoJava = errors.New(`the server of Apache cannot run: apt-get install default-jre-headless libzookeeper-java maven, or use -apache ""`)

// java returns a launcher for a release of Apache's server.
func java(release string) (launcher, error) {
	const dir = "/usr/share/java/"
	if _, err := exec.LookPath("java"); err != nil {
		return nil, fmt.Errorf("%w (%w)", errNoJava, err)
	}
	var path []string
	for _, jar := range []string{
		"zookeeper", "zookeeper-jute", "commons-cli", "commons-io", "jackson-annotations", "jackson-core", "jackson-databind", "jline",
		"metrics-core", "netty-buffer", "netty-common", "netty-handler", "netty-transport", "netty-transport-native-epoll",
		"netty-transport-native-unix-common", "netty-resolver", "netty-codec", "slf4j-api", "slf4j-simple", "log4j-1.2", "snappy-java",
	} {
		if _, err := os.Stat(dir + jar + ".jar"); err == nil {
			path = append(path, dir+jar+".jar")
		} else if jar == "zookeeper" {
			return nil, fmt.Errorf("%w (%w)", errNoJava, err)
		}
	}
	classPath, err := ensemble.ReleaseClassPath(release, strings.Join(path, ":"))
	if err != nil {
		return nil, fmt.Errorf("%w (fetch %s: %w)", errNoJava, release, err)
	}
	return func(config string) *exec.Cmd {
		return exec.Command("java", "-Xmx1g", "-Dzookeeper.admin.enableServer=false", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
			"-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", config)
	}, nil
}

// javaVersion returns the version of the Java that runs Apache's server.
func javaVersion(ctx context.Context) (string, error) {
	var name, version string
	out, err := exec.CommandContext(ctx, "java", "--version").Output()
	if err == nil {
		_, err = fmt.Sscan(string(out), &name, &version)
	}
	if err != nil {
		return "", fmt.Errorf("java --version: %w", err)
	}
	return version, nil
}

// A group is the set of servers of one measurement.
type group struct {
	name      string // zkctl or Apache
	dir       string
	launch    launcher
	addresses []string
	commands  []*exec.Cmd
}

// start runs n servers below dir and waits until they serve.
func start(ctx context.Context, name, dir string, launch launcher, n int) (*group, error) {
	ports, err := freeport.Take(3 * n)
	if err != nil {
		return nil, err
	}
	g := &group{name: name, dir: dir, launch: launch, commands: make([]*exec.Cmd, n)}
	for i := range n {
		g.addresses = append(g.addresses, fmt.Sprintf("127.0.0.1:%d", ports[3*i]))
		if _, err := writeConfig(g.dataDir(i), ports, i, n, ""); err != nil {
			return g, err
		}
		if err := g.run(i); err != nil {
			return g, err
		}
	}
	return g, g.await(ctx)
}

func (g *group) dataDir(i int) string { return filepath.Join(g.dir, strconv.Itoa(i+1)) }

// run starts server i.
func (g *group) run(i int) error {
	return g.spawn(i, g.launch(filepath.Join(g.dataDir(i), "zoo.cfg")))
}

// spawn starts a command as server i.
func (g *group) spawn(i int, cmd *exec.Cmd) error {
	log, err := os.OpenFile(filepath.Join(g.dir, fmt.Sprintf("%d.log", i+1)), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close() // the server has its own file descriptor
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	g.commands[i] = cmd
	return nil
}

func writeConfig(dir string, ports []int, i, n int, more string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	text := fmt.Sprintf("tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=*\n", dir, ports[3*i])
	for j := 0; n > 1 && j < n; j++ {
		text += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", j+1, ports[3*j+1], ports[3*j+2])
	}
	text += more
	config := filepath.Join(dir, "zoo.cfg")
	return config, errors.Join(
		os.WriteFile(config, []byte(text), 0o600),
		os.WriteFile(filepath.Join(dir, "myid"), []byte(strconv.Itoa(i+1)+"\n"), 0o600))
}

// await returns when every server serves.
func (g *group) await(ctx context.Context) error {
	for _, address := range g.addresses {
		if err := serving(ctx, address); err != nil {
			return err
		}
	}
	return nil
}

// serving waits until a server answers a client.
func serving(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		// Apache's server leaves a connection open without an answer if it comes too early.
		once, done := context.WithTimeout(ctx, 2*time.Second)
		status := fourletter.Client{}.Status(once, address)
		done()
		if status.State == fourletter.Serving {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s does not serve: %w", address, errors.Join(status.Err, context.Cause(ctx)))
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// leader returns the index of the leader.
func (g *group) leader(ctx context.Context) (int, error) {
	for i, address := range g.addresses {
		answer, err := fourletter.Ask(ctx, address, fourletter.Srvr)
		if err != nil {
			return 0, err
		}
		if a, err := fourletter.ParseSrvr(answer); err == nil && a.Mode == fourletter.ModeLeader {
			return i, nil
		}
	}
	return 0, errors.New("no server leads")
}

func (g *group) kill(i int) {
	_ = g.commands[i].Process.Kill()
	_ = g.commands[i].Wait() // the status only says that it was killed
}

// stop ends server i and lets it finish its work.
func (g *group) stop(i int) error {
	if err := g.commands[i].Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	_ = g.commands[i].Wait() // a JVM reports the signal as its status
	return nil
}

// end kills the servers that run and deletes their files.
func (g *group) end() {
	for i, c := range g.commands {
		if c != nil && c.ProcessState == nil {
			g.kill(i)
		}
	}
	_ = os.RemoveAll(g.dir)
}

// processes returns the running servers.
func (g *group) processes() (out []bench.Process) {
	for _, c := range g.commands {
		if c.ProcessState == nil {
			out = append(out, bench.Process(c.Process.Pid))
		}
	}
	return out
}
