package halfdead

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/internal/nameserver"
	"github.com/zkctl/zkctl/test/testbed"
)

// timing is that of zkctl init.
const timing = "tickTime=2000\ninitLimit=10\nsyncLimit=5\n"

const (
	patience    = 90 * time.Second // for each condition
	answerLimit = 2 * time.Second  // for srvr
)

// Options describes an ensemble.
type Options struct {
	Servers int
	Launch  func(config string) *exec.Cmd // only its arguments are used
	Service Service                       // runs instead of ZooKeeper, unless it is nil

	names    bool   // the members are listed by name
	config   string // more lines for zoo.cfg
	realDisk bool   // the servers use the machine's disk, and cannot be given a fault
}

// A Service is another replicated service, which tools/bench compares with ZooKeeper. It needs its own clients: see [Ensemble.Cause].
type Service interface {
	// Command returns the command line of the server on node sid, which keeps its data below dir.
	Command(net *testbed.Switch, sid int, dir string) []string
	// Leader returns the leader's node, or an error unless all servers serve.
	Leader(ctx context.Context, net *testbed.Switch) (int, error)
}

// An Ensemble has servers on the nodes 1, 2, ... of a switch. Its clients are on node 0.
type Ensemble struct {
	o       Options
	dir     string
	net     *testbed.Switch
	servers map[int]*server

	nameServers []io.Closer
	silentNames [2]atomic.Bool
}

type server struct {
	*process
	dir  string // of its data and log messages
	disk *disk
}

// path returns where this process finds a file of the server.
func (s *server) path(name string) string {
	if s.disk == nil {
		return filepath.Join(s.dir, name)
	}
	return filepath.Join(s.disk.proc(), "root", s.dir, name)
}

// Start starts servers and waits until all serve.
func Start(ctx context.Context, o Options) (*Ensemble, error) {
	net, err := testbed.NewSwitch(ctx, o.Servers+1)
	if err != nil {
		return nil, err
	}
	e := &Ensemble{o: o, net: net, servers: make(map[int]*server)}
	e.dir, err = os.MkdirTemp("", "zkctl-halfdead-")
	for sid := 1; sid <= o.Servers && err == nil; sid++ {
		err = e.add(sid)
	}
	if err == nil {
		_, err = e.awaitLeader(ctx, 0)
	}
	if err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

func (e *Ensemble) add(sid int) (err error) {
	s := &server{dir: filepath.Join(e.dir, strconv.Itoa(sid))}
	if err = os.Mkdir(s.dir, 0o755); err == nil && !e.o.realDisk {
		s.disk, err = newDisk(s.dir)
	}
	if err != nil {
		return err
	}
	e.servers[sid] = s
	config := timing + e.o.config + "dataDir=" + s.dir + "\nclientPort=2181\nmaxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=*\n"
	for other := 1; other <= e.o.Servers; other++ {
		host := e.net.Node(other).Addr.String()
		if e.o.names {
			host = fmt.Sprintf("zk%d.test", other)
		}
		config += fmt.Sprintf("server.%d=%s:2888:3888\n", other, host)
	}
	if err := e.serveNames(sid); err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(s.path("zoo.cfg"), []byte(config), 0o600), os.WriteFile(s.path("myid"), fmt.Appendln(nil, sid), 0o600)); err != nil {
		return err
	}
	return e.run(sid)
}

func (e *Ensemble) run(sid int) error {
	s := e.servers[sid]
	log, err := os.OpenFile(s.path("server.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	var argv []string
	if e.o.Service != nil {
		argv = e.o.Service.Command(e.net, sid, s.dir)
	} else {
		argv = e.o.Launch(filepath.Join(s.dir, "zoo.cfg")).Args
	}
	if e.o.names {
		argv = nameserver.Command(s.dir+".resolv", argv...)
	}
	if s.disk != nil {
		argv = append([]string{"nsenter", "--mount=" + s.disk.proc() + "/ns/mnt", "--wd=.", "--"}, argv...)
	}
	cmd := e.net.Node(sid).Command(context.Background(), argv...)
	cmd.Stdout, cmd.Stderr = log, log
	s.process, err = startProcess(cmd)
	return errors.Join(err, log.Close())
}

// Close ends the servers, and removes their disks and their network.
func (e *Ensemble) Close() (err error) {
	for _, s := range e.servers {
		if s.disk != nil { // a process that waits for a frozen disk cannot end
			err = errors.Join(err, s.disk.close())
		}
		if s.process != nil {
			s.kill()
		}
	}
	for _, conn := range e.nameServers {
		err = errors.Join(err, conn.Close())
	}
	return errors.Join(err, e.net.Close(), os.RemoveAll(e.dir))
}

// Network returns the switch that connects the servers and their clients.
func (e *Ensemble) Network() *testbed.Switch { return e.net }

func (e *Ensemble) addr(sid int) string { return e.net.Node(sid).Addr.String() + ":2181" }

func (e *Ensemble) addrs() []string { return lists.Map(e.without(0), e.addr) }

// without returns the ids of all servers but one, in order.
func (e *Ensemble) without(except int) []int {
	return lists.Filter(slices.Sorted(maps.Keys(e.servers)), func(sid int) bool { return sid != except })
}

// shape changes the links from and to a server.
func (e *Ensemble) shape(ctx context.Context, sid int, from, to testbed.Shape) error {
	return others(func(ctx context.Context, e *Ensemble, other int) error {
		return errors.Join(e.net.Shape(ctx, sid, other, from), e.net.Shape(ctx, other, sid, to))
	})(ctx, e, sid)
}

// A term is a leader with its epoch.
type term struct {
	sid   int
	epoch uint32
}

// awaitLeader waits until all servers serve and one of them leads. It leaves out the server except.
func (e *Ensemble) awaitLeader(ctx context.Context, except int) (leader term, err error) {
	sids := e.without(except)
	err = await(ctx, "a leader and its followers", func() bool {
		if e.o.Service != nil {
			sid, err := e.o.Service.Leader(ctx, e.net)
			leader = term{sid: sid}
			return err == nil
		}
		at, epoch, err := hostclient.Leader(ctx, e.net.Node(0), lists.Map(sids, e.addr), answerLimit)
		leader = term{sids[at], epoch}
		return err == nil
	})
	return leader, err
}

func await(ctx context.Context, what string, condition func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("waited %v for %s", patience, what))
	defer cancel()
	for !condition() {
		if err := sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}
