package applications

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sample"
)

// Without file caches, all that a consumer knows comes from ZooKeeper.
const dubboConfig = `dubbo.application.metadata-type=remote
dubbo.application.enable-file-cache=false
dubbo.application.qos-enable=false
dubbo.consumer.timeout=120000
`

// dubbo is a consumer that calls providers.
type dubbo struct {
	*java
	providers []*process
	driver    *process
}

func newDubbo(t *testing.T, s *site) *dubbo {
	t.Helper()
	d, config := &dubbo{java: s.compile(t, "testdata/DubboDriver.java", classPath(t, dubbo33()))}, s.settings(t, "Dubbo", 0)
	if s.steady {
		config = strings.ReplaceAll(config, "\n", "&timeout=120000&blockUntilConnectedWait=120\n")
	}
	d.driver = d.consumer(t, config)
	return d
}

// consumer starts a driver with settings, which later providers also have.
func (d *dubbo) consumer(t *testing.T, settings string) *process {
	t.Helper()
	d.flags = append(d.flags, "-Ddubbo.application.logger=slf4j", "-Ddubbo.properties.file="+d.write(t, "dubbo.properties", settings+dubboConfig))
	return d.start(t, "consumer", "apps.DubboDriver")
}

func startDubbo(t *testing.T, w *world) *dubbo {
	t.Helper()
	d := newDubbo(t, w.site)
	d.provide(t)
	d.driver.do(t, "load")
	w.awaitChildren(t, "/dubbo/metadata/provider", 1)
	return d
}

// provide starts a provider, and returns its port.
func (d *dubbo) provide(t *testing.T) string {
	t.Helper()
	port := fmt.Sprint(freeport.One(t))
	p := d.start(t, "provider"+port, "apps.DubboDriver")
	p.do(t, "provide "+port)
	d.providers = append(d.providers, p)
	return port
}

// replace starts a provider, and ends the older one, for each signal. The consumer must hear of both.
func (d *dubbo) replace(t *testing.T, signals ...syscall.Signal) {
	t.Helper()
	for _, signal := range signals {
		d.driver.do(t, "reach "+d.provide(t))
		d.providers[0].end(t, signal)
		d.providers = d.providers[1:]
		d.driver.do(t, "know 1")
		t.Logf("a %v provider: %s", signal, d.driver.do(t, "work"))
	}
}

func TestDubboRestart(t *testing.T) {
	sample.Omit(t)
	w := steady(t)
	d := startDubbo(t, w)
	w.run(t, d.driver, closingRestart)
	d.driver.do(t, "reach "+d.provide(t))
	verify(t, d.driver)
}

func TestDubboOperations(t *testing.T) {
	scenario(t, 1)
	w := installed(t, "", manySnapshots)
	d := startDubbo(t, w)
	d.replace(t, syscall.SIGTERM)
	w.operate(t, d.driver)
	d.replace(t, syscall.SIGTERM, syscall.SIGKILL)

	// The page's settings let calls go on while no provider is listed, as for a moment after a reconnection.
	c := w.session(t)
	for path := range w.ephemerals(t) {
		must(t, c.Delete(t.Context(), path, -1))
	}
	d.driver.do(t, "work")
	verify(t, d.driver)
}

func TestDubboMigration(t *testing.T) {
	scenario(t, 2)
	w := adopted(t, apachebed.Debian)
	d := startDubbo(t, w)
	w.migrate(t, d.driver)
	d.replace(t, syscall.SIGTERM, syscall.SIGKILL)
	verify(t, d.driver)
}

func TestDubboSecured(t *testing.T) {
	scenario(t, 0)
	w, password := secured(t, addUser("dubbo", "/dubbo", "/services"))
	d := &dubbo{java: w.compile(t, "testdata/DubboDriver.java", classPath(t, dubbo33()))}
	d.flags = append(d.flags, strings.Fields(w.settings(t, "Logins and TLS", 1))[:3]...)
	consumer := func(password string) *process {
		return d.consumer(t, strings.ReplaceAll(w.settings(t, "Dubbo with logins and TLS", 0), "PASSWORD", password))
	}
	wrong := consumer("wrong")
	fmt.Fprintln(wrong.in, "load")
	wrong.refused(t)
	w.awaitChildren(t, "/dubbo", 0)

	d.driver = consumer(password)
	d.provide(t)
	d.driver.do(t, "load")
	w.awaitChildren(t, "/services/provider", 1)
	for path := range w.ephemerals(t) {
		w.requireOwner(t, path, "sasl", "dubbo")
	}
	w.run(t, d.driver, "restart")
	d.replace(t, syscall.SIGTERM)
	verify(t, d.driver)
}
