package applications

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

var (
	partitions  = flag.Int("applications.partitions", 5000, "how many partitions TestSpeed creates")
	subscribers = flag.Int("applications.subscribers", 1000, "how many subscribers TestSpeed has")
	rounds      = flag.Int("applications.rounds", 5, "how often TestSpeed measures, after as many rounds that warm the JVMs")
)

// A meter measures loads on three servers of this machine.
type meter struct {
	*site
	name         string
	ensemble     *ensemble.Ensemble
	loads        []string
	elapsed, cpu map[string][]time.Duration // by load, for each round
	memory       map[string]int64           // by load, after its last round
}

func newMeter(t *testing.T, name string, launch ensemble.Launcher) *meter {
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Direct: true, Launch: func(int) ensemble.Launcher { return launch },
		Config: ensemble.Steady(map[string]string{"tickTime": "2000", "preAllocSize": "65536"})})
	command := func(ctx context.Context, argv ...string) *exec.Cmd {
		return exec.CommandContext(ctx, argv[0], argv[1:]...)
	}
	return &meter{name: name, site: &site{dir: t.TempDir(), address: "127.0.0.1", servers: e.Addrs(), command: command}, ensemble: e,
		elapsed: map[string][]time.Duration{}, cpu: map[string][]time.Duration{}, memory: map[string]int64{}}
}

// usage returns the sums for all servers.
func (m *meter) usage(t *testing.T) (cpu time.Duration, memory int64) {
	for i := range m.ensemble.Len() {
		p := bench.Process(m.ensemble.PID(i + 1))
		used, err := p.CPU()
		must(t, err)
		resident, err := p.Memory()
		must(t, err)
		cpu, memory = cpu+used, memory+resident
	}
	return cpu, memory
}

func (m *meter) measure(t *testing.T, load string, do func()) {
	if !slices.Contains(m.loads, load) {
		m.loads = append(m.loads, load)
	}
	before, _ := m.usage(t)
	began := time.Now()
	do()
	m.elapsed[load] = append(m.elapsed[load], time.Since(began))
	after, memory := m.usage(t)
	m.cpu[load], m.memory[load] = append(m.cpu[load], after-before), memory
	t.Logf("round %d: %s on %s: %v, CPU %v, %d MiB", len(m.cpu[load]), load, m.name, time.Since(began), after-before, memory>>20)
}

// warm returns the median and the range of the second half of the rounds.
func warm(all []time.Duration) string {
	d := slices.Sorted(slices.Values(all[len(all)/2:]))
	median := (d[(len(d)-1)/2] + d[len(d)/2]) / 2
	return fmt.Sprintf("%d (%d to %d)", median.Milliseconds(), d[0].Milliseconds(), d[len(d)-1].Milliseconds())
}

// kafka starts the application, and returns a function that measures a round.
func (m *meter) kafka(t *testing.T) func(round int) {
	k := newKafka(t, m.site, kafka39())
	k.zookeeper += "log.segment.delete.delay.ms=0\n"
	k.boot(t, 3)
	c := zkclient.Visit(t, client.Config{Servers: m.servers, Timeout: 40 * time.Second})
	return func(round int) {
		topic, size := fmt.Sprint("wide", round), *partitions
		if round < *rounds {
			size = max(size/5, 1) // a round that only warms the JVMs
		}
		m.measure(t, fmt.Sprintf("Kafka creates %d partitions", *partitions), func() {
			k.driver.do(t, fmt.Sprint("create ", topic, " ", size))
		})
		m.measure(t, "Kafka changes its controller", func() {
			must(t, c.Delete(t.Context(), "/kafka/controller", -1))
			ensemble.Eventually(t, "a new controller", func() bool {
				_, err := c.Stat(t.Context(), "/kafka/controller")
				return err == nil
			})
			k.driver.do(t, fmt.Sprint("create probe", round, " 1")) // waits until the controller has read all partitions
		})
		if round == 2**rounds-1 {
			return // Kafka needs minutes to delete the topic
		}
		k.driver.do(t, "delete "+topic)
		eventually(t, "the end of the deletion", func() error {
			names, _, err := c.Children(t.Context(), "/kafka/brokers/topics")
			if slices.Contains(names, topic) {
				return fmt.Errorf("%s still exists", topic)
			}
			return err
		})
	}
}

func (m *meter) dubbo(t *testing.T) func(round int) {
	const providers = 20 // one alone costs the servers too few ticks of the kernel's CPU clock
	d := newDubbo(t, m.site)
	d.driver.do(t, fmt.Sprint("subscribe ", *subscribers))
	return func(int) {
		m.measure(t, fmt.Sprintf("%d subscribers hear of %d Dubbo providers, one by one", *subscribers, providers), func() {
			for range providers {
				d.driver.do(t, "announce")
			}
		})
		d.driver.do(t, "withdraw")
	}
}

func TestSpeed(t *testing.T) {
	if sample.Long(t); !sample.Full() {
		t.Skip("it only prints figures: run make applications FULL=1")
	}
	if min(*partitions, *subscribers, *rounds) < 1 {
		t.Fatal("the numbers of partitions, subscribers and rounds must be at least 1")
	}
	small := ensemble.JavaOf(t, ensemble.Line39)
	apache := func(config string) *exec.Cmd { // with the heap of zkServer.sh, and the JVM's own choice of compiler and collector
		cmd := small(config)
		cmd.Args = slices.DeleteFunc(cmd.Args, func(arg string) bool { return strings.HasPrefix(arg, "-X") })
		cmd.Args = slices.Insert(cmd.Args, 1, "-Xmx1000m")
		return cmd
	}
	var rows []string
	for application, start := range map[string]func(*meter, *testing.T) func(int){"Kafka": (*meter).kafka, "Dubbo": (*meter).dubbo} {
		t.Run(application, func(t *testing.T) {
			theirs, ours := newMeter(t, "Apache", apache), newMeter(t, "zkctl", ensemble.Zkctl(t))
			onTheirs, onOurs := start(theirs, t), start(ours, t)
			for round := range 2 * *rounds { // in turn, so that other work on the machine slows down both
				onTheirs(round)
				onOurs(round)
			}
			for _, m := range []*meter{theirs, ours} {
				for _, load := range m.loads {
					rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s | %d |", load, m.name, warm(m.elapsed[load]), warm(m.cpu[load]), m.memory[load]>>20))
				}
			}
		})
	}
	slices.Sort(rows)
	t.Logf("\n| load | servers | elapsed, ms | their CPU, ms | their memory, MiB |\n|---|---|---|---|---|\n%s", strings.Join(rows, "\n"))
}
