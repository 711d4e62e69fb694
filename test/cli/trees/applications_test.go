package trees

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/internal/maven"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// A program is an application that keeps its metadata in the ensemble.
type program struct {
	t    *testing.T
	argv []string
	log  string
	cmd  *exec.Cmd
}

func launch(t *testing.T, argv ...string) *program {
	p := &program{t: t, argv: argv, log: filepath.Join(t.TempDir(), "log")}
	t.Cleanup(func() {
		if p.kill(); t.Failed() {
			text := p.output()
			t.Logf("%s:\n%s", argv[len(argv)-1], text[max(len(text)-6000, 0):])
		}
	})
	p.restart()
	return p
}

func (p *program) output() string {
	text, _ := os.ReadFile(p.log)
	return string(text)
}

func (p *program) kill() {
	if p.cmd != nil && p.cmd.Process != nil {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
	}
}

func (p *program) restart() {
	p.kill()
	log, err := os.OpenFile(p.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		p.cmd = exec.Command(p.argv[0], p.argv[1:]...)
		p.cmd.Stdout, p.cmd.Stderr, p.cmd.Dir = log, log, filepath.Dir(p.log)
		err = errors.Join(p.cmd.Start(), log.Close())
	}
	testutil.Must(p.t, err)
}

// await waits for an application, which may take minutes to start.
var await = testutil.Waiter{Limit: 4 * time.Minute, Pause: 200 * time.Millisecond}.Until

// awaitMore waits until more writes are acknowledged.
func awaitMore(t *testing.T, when string, acked func() []string) {
	t.Helper()
	want := len(acked()) + 30
	await(t, "writes "+when, func() bool { return len(acked()) >= want })
}

// accident deletes a tree, and runs the command that the log of all znodes suggests first.
func accident(t *testing.T, e *ensemble.Ensemble, root string) {
	u := newUndoer(t, e, client.Config{})
	u.deleteAll(root, client.Config{})
	u.follow(u.typed("log", "/", "R"))
}

func noneLost(t *testing.T, acked, stored []string) {
	t.Helper()
	t.Logf("%d writes were acknowledged", len(acked))
	if lost := slices.DeleteFunc(acked, func(id string) bool { return slices.Contains(stored, id) }); len(lost) > 0 {
		t.Errorf("lost: %v", lost)
	}
}

const clickHouseConfig = `<yandex>
<logger><level>warning</level><console>1</console></logger>
<listen_host>127.0.0.1</listen_host><http_port>%d</http_port>
<interserver_http_host>127.0.0.1</interserver_http_host><interserver_http_port>%d</interserver_http_port>
<path>%s/</path><mark_cache_size>5368709120</mark_cache_size>
<zookeeper><node><host>%s</host><port>%s</port></node><session_timeout_ms>10000</session_timeout_ms></zookeeper>
<profiles><default/></profiles><quotas><default/></quotas>
<users><default><password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota></default></users>
</yandex>`

func TestUndoUnderClickHouse(t *testing.T) {
	sample.Long(t)
	binary := need.Program(t, "clickhouse-server", "clickhouse-server")
	e, ports := start(t, nil), freeport.Many(t, 2)
	host, port, _ := strings.Cut(e.Addr(1), ":")
	server := launch(t, binary, "--config-file="+testutil.TempFile(t, "config.xml", fmt.Sprintf(clickHouseConfig, ports[0], ports[1], t.TempDir(), host, port)))
	query := func(sql string) (string, bool) {
		answer, err := (&http.Client{Timeout: ensemble.Patience}).Post(fmt.Sprint("http://127.0.0.1:", ports[0]), "text/plain", strings.NewReader(sql))
		if err != nil {
			return err.Error(), false
		}
		text, err := io.ReadAll(answer.Body)
		return string(text), errors.Join(err, answer.Body.Close()) == nil && answer.StatusCode == http.StatusOK
	}
	await(t, "ClickHouse", func() bool { _, ok := query("SELECT 1"); return ok })
	if text, ok := query("CREATE TABLE t (id UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/t', 'r1') ORDER BY id"); !ok {
		t.Fatal(text)
	}
	var ids atomic.Pointer[[]string]
	ids.Store(new([]string))
	acked := func() []string { return slices.Clone(*ids.Load()) }
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	load.Go(func() {
		for id, pace := 0, time.Tick(20*time.Millisecond); t.Context().Err() == nil; id++ {
			if _, ok := query(fmt.Sprintf("INSERT INTO t VALUES (%d)", id)); ok {
				ids.Store(new(append(acked(), strconv.Itoa(id))))
			}
			<-pace
		}
	})
	awaitMore(t, "at first", acked)
	accident(t, e, "/clickhouse/t")
	awaitMore(t, "after the restore", acked)
	server.restart()
	awaitMore(t, "after the restart", acked)
	want := acked()
	rows, _ := query("SELECT id FROM t")
	noneLost(t, want, strings.Fields(rows))
}

const kafkaConfig = `listeners=PLAINTEXT://%s
log.dirs=%s
zookeeper.connect=%s/kafka
log.cleaner.enable=false
`

func TestUndoUnderKafka(t *testing.T) {
	sample.Long(t)
	jars := maven.ClassPath(t, "org.apache.kafka:kafka_2.13:3.9.2", "org.slf4j:slf4j-simple:1.7.36")
	source, err := filepath.Abs("testdata/kafka/Load.java")
	testutil.Must(t, err)
	java := func(args ...string) *program {
		return launch(t, append([]string{"java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", jars}, args...)...)
	}
	ids := func(p *program) []string { return regexp.MustCompile(`(?m)^id \d+;$`).FindAllString(p.output(), -1) }
	e, address := start(t, nil), freeport.Address(t)
	broker := java("kafka.Kafka", testutil.TempFile(t, "server.properties", fmt.Sprintf(kafkaConfig, address, t.TempDir(), e.Addr(1))))
	producer := java(source, address, "produce")
	acked := func() []string { return ids(producer) }
	awaitMore(t, "at first", acked)
	accident(t, e, "/kafka")
	awaitMore(t, "after the restore", acked)
	broker.restart()
	awaitMore(t, "after the restart", acked)
	producer.kill()
	consumer := java(source, address, "consume")
	await(t, "the consumer", func() bool { return strings.Contains(consumer.output(), "the end") })
	noneLost(t, acked(), ids(consumer))
	if z, _ := newUndoer(t, e, client.Config{}).now("/kafka").Get("/kafka/brokers/seqid"); z.Stat.Version != 1 {
		t.Errorf("one broker id was given out, but seqid has the version %d", z.Stat.Version)
	}
}
