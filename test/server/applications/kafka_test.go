package applications

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sample"
)

const brokerConfig = `broker.id=%d
listeners=PLAINTEXT://%s
log.dirs=broker%[1]d/data
log.cleaner.enable=false
log.index.size.max.bytes=4096
auto.create.topics.enable=false
offsets.topic.num.partitions=1
offsets.topic.replication.factor=%[3]d
group.initial.rebalance.delay.ms=0
`

// kafka is a cluster. The id of a broker is its index.
type kafka struct {
	*java
	zookeeper string // the settings for it
	addresses []string
	brokers   []*process
	driver    *process
}

func newKafka(t *testing.T, s *site, jars []string) *kafka {
	t.Helper()
	k := &kafka{java: s.compile(t, "testdata/KafkaDriver.java", classPath(t, jars)), zookeeper: s.settings(t, "Kafka", 0)}
	// On a busy machine, a broker can spend the default of 18 seconds on loading classes. The session timeout stays the default.
	k.zookeeper += "zookeeper.connection.timeout.ms=120000\n"
	return k
}

// boot starts brokers, and a driver without load.
func (k *kafka) boot(t *testing.T, brokers int) *kafka {
	t.Helper()
	k.brokers = make([]*process, brokers)
	for id := range brokers {
		k.addresses = append(k.addresses, freeport.Address(t))
		k.startBroker(t, id, k.zookeeper)
	}
	k.driver = k.start(t, "driver", "apps.KafkaDriver", strings.Join(k.addresses, ","))
	k.driver.do(t, "whole")
	return k
}

func (k *kafka) load(t *testing.T, w *world) *kafka {
	t.Helper()
	k.driver.do(t, "load")
	w.trimChanges(t)
	return k
}

// trimChanges deletes old notifications until the test ends. The driver changes a setting three times a second, and after each
// change the brokers read the notifications of the last 15 minutes. Doctor would rightly report that, at some point in the test.
func (w *world) trimChanges(t *testing.T) {
	t.Helper()
	const parent, keep = "/kafka/config/changes", 30
	c, ctx := w.session(t), t.Context()
	var trimming sync.WaitGroup
	t.Cleanup(trimming.Wait)
	trimming.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			names, _, _ := c.Children(ctx, parent) // the next round makes up for any error
			slices.Sort(names)
			for _, name := range names[:max(len(names)-keep, 0)] {
				_ = c.Delete(ctx, parent+"/"+name, client.AnyVersion)
			}
		}
	})
}

func (k *kafka) startBroker(t *testing.T, id int, settings string) {
	t.Helper()
	name := fmt.Sprint("broker", id)
	config := fmt.Sprintf(brokerConfig, id, k.addresses[id], len(k.brokers)) + settings
	k.brokers[id] = k.start(t, name, "kafka.Kafka", k.write(t, name+".properties", config))
}

// fail moves partitions, kills the controller, and starts it again.
func (k *kafka) fail(t *testing.T, w *world) {
	t.Helper()
	w.unnoticed(t, k.driver, "a reassignment", func() { k.driver.do(t, "reassign") })
	id, err := strconv.Atoi(k.driver.do(t, "controller"))
	must(t, err)
	k.brokers[id].end(t, syscall.SIGKILL)
	w.awaitChildren(t, "/kafka/brokers/ids", len(k.brokers)-1)
	t.Log("a killed controller:", k.driver.do(t, "work"))
	k.startBroker(t, id, k.zookeeper)
	k.driver.do(t, "whole")
}

func TestKafkaRestart(t *testing.T) {
	sample.Omit(t)
	w := steady(t)
	k := newKafka(t, w.site, kafka39()).boot(t, 1).load(t, w)
	w.run(t, k.driver, closingRestart)
	verify(t, k.driver)
}

func TestKafka(t *testing.T) {
	sample.Long(t)
	t.Parallel()
	for i, release := range []struct {
		name string
		jars []string
		from apachebed.Layout
	}{{"3.9", kafka39(), apachebed.Kafka39}, {"2.8", kafka28(), apachebed.Tarball34}} {
		t.Run("operations-"+release.name, func(t *testing.T) {
			scenario(t, i)
			w := installed(t, "", manySnapshots)
			k := newKafka(t, w.site, release.jars).boot(t, 3).load(t, w)
			w.operate(t, k.driver)
			k.fail(t, w)
			verify(t, k.driver)
		})
		t.Run("migration-"+release.name, func(t *testing.T) {
			scenario(t, i+1)
			w := adopted(t, release.from)
			k := newKafka(t, w.site, release.jars).boot(t, 3).load(t, w)
			w.migrate(t, k.driver)
			k.fail(t, w)
			verify(t, k.driver)
		})
	}
}

func TestKafkaSecured(t *testing.T) {
	scenario(t, 2)
	const section = "Kafka with logins and TLS"
	w, password := secured(t, manySnapshots+"; "+owner("kafka"))
	k := newKafka(t, w.site, kafka39())
	k.zookeeper += w.settings(t, section, 0)
	jaas := w.write(t, "jaas.conf", strings.Replace(w.settings(t, section, 1), "PASSWORD", password, 1))
	k.flags = append(k.flags, "-Djava.security.auth.login.config="+jaas)
	k.boot(t, 3).load(t, w)
	w.requireOwner(t, "/kafka/brokers/topics/messages", "sasl", "kafka", client.ACL{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}})
	w.operate(t, k.driver)
	k.fail(t, w)
	verify(t, k.driver)
}

const (
	quorumConfig = `controller.quorum.voters=100@%s
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
`
	controllerConfig = `process.roles=controller
node.id=100
listeners=CONTROLLER://%s
log.dirs=controller/data
`
)

// roll restarts the brokers with other settings.
func (k *kafka) roll(t *testing.T, settings string) {
	t.Helper()
	for id, broker := range k.brokers {
		broker.end(t, syscall.SIGTERM)
		k.startBroker(t, id, settings)
		k.driver.do(t, "whole")
	}
}

// startController starts the KRaft controller, and waits until it listens. A broker forwards a request to it for only 30 s,
// and a JVM on a busy machine takes longer to start.
func (k *kafka) startController(t *testing.T, w *world, address, config string) *process {
	t.Helper()
	controller := k.start(t, "controller", "kafka.Kafka", config)
	eventually(t, "the controller's port", func() error {
		conn, err := w.Controller().Dial(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return controller
}

// stallMigration causes the error that docs/connect.md describes. If a connection closes before the answer to a write, the
// controller repeats the write with the old version of /migration, and never reads the new one. A closing restart does that
// only by chance. A write from another client has the same effect each time.
func (w *world) stallMigration(t *testing.T, controller *process) {
	t.Helper()
	const path, message = "/kafka/migration", "Conditional update on KRaft Migration ZNode failed"
	c := w.session(t)
	eventually(t, "a new version of "+path, func() error {
		state, stat, err := c.Get(t.Context(), path)
		if err == nil {
			_, err = c.Set(t.Context(), path, state, stat.Version)
		}
		return err
	})
	eventually(t, "the error in the controller's log", func() error {
		if !strings.Contains(string(testutil.ReadFile(t, controller.log)), message) {
			return fmt.Errorf("it lacks %q", message)
		}
		return nil
	})
}

func TestKafkaToKRaft(t *testing.T) {
	scenario(t, 0)
	w := installed(t, "", "")
	k := newKafka(t, w.site, kafka39()).boot(t, 3).load(t, w)
	address := freeport.Address(t)
	quorum, own := fmt.Sprintf(quorumConfig, address), fmt.Sprintf(controllerConfig, address)
	migrating := quorum + k.zookeeper + "zookeeper.metadata.migration.enable=true\n"
	config := w.write(t, "controller.properties", own+migrating)
	format := k.start(t, "format", "kafka.tools.StorageTool", "format", "--config", config, "--cluster-id="+k.driver.do(t, "cluster"))
	if format.wait(t); !format.cmd.ProcessState.Success() {
		t.Fatal("the controller's storage was not formatted")
	}
	controller := k.startController(t, w, address, config)
	k.roll(t, migrating+"inter.broker.protocol.version=3.9\n")
	c := w.session(t)
	eventually(t, "KRaft has the metadata", func() error {
		state, _, err := c.Get(t.Context(), "/kafka/migration")
		if strings.Contains(string(state), `"kraft_metadata_offset":-1`) {
			return fmt.Errorf("the migration is at %s", state)
		}
		return err
	})

	// Until the migration ends, the controller copies its changes to ZooKeeper.
	w.run(t, k.driver, "leader move", "restart")
	w.unnoticed(t, k.driver, closingRestart+" and a restart of the controller", func() {
		w.zkctl(t, closingRestart+" --yes")
		w.stallMigration(t, controller)
		controller.end(t, syscall.SIGTERM)
		controller = k.startController(t, w, address, config)
	})
	k.driver.do(t, "create copied 7")
	w.awaitChildren(t, "/kafka/brokers/topics/copied/partitions", 7)

	k.roll(t, quorum+"process.roles=broker\n")
	controller.end(t, syscall.SIGTERM)
	k.startController(t, w, address, w.write(t, "controller.properties", own+quorum))
	w.zkctl(t, "uninstall --yes")
	k.driver.do(t, "work")
	verify(t, k.driver)
}
