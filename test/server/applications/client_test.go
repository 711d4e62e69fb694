package applications

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// newestClient is the newest release of Apache's Java client.
const newestClient = "3.10.0"

// javaClient starts a driver with a release of Apache's client.
func javaClient(t *testing.T, j java, release string, options []string) *process {
	t.Helper()
	j.jars, j.flags = ensemble.ClassPathOf(t, release), slices.Concat(j.flags, options)
	return j.start(t, "client", "apps.ClientDriver", strings.Join(j.servers, ","))
}

func wantCreate(t *testing.T, driver *process, path, want string) {
	t.Helper()
	if got := driver.do(t, "create "+path); got != want {
		t.Errorf("create %s: %s, want %s", path, got, want)
	}
}

func TestJavaClientSecured(t *testing.T) {
	w, password := secured(t, "")
	j := *w.compile(t, "testdata/ClientDriver.java", ensemble.ClassPathOf(t, newestClient))
	for _, c := range []struct {
		release     string
		withoutLast string // the result of a create without the last option
	}{
		{newestClient, "AUTHFAILED"}, {ensemble.Line39, "AUTHFAILED"}, {"3.9.4", "AUTHFAILED"},
		{"3.9.3", "OK"}, {"3.8.8", "OK"}, {"3.7.2", "OK"}, {"3.6.4", "OK"}, {"3.5.10", "OK"},
	} {
		t.Run(c.release, func(t *testing.T) {
			sample.Case(t, c.release == newestClient)
			path, options := "/app/"+c.release, w.secure(t, "app", password)
			driver := javaClient(t, j, c.release, options)
			wantCreate(t, driver, path, "OK")
			w.requireOwner(t, path, "sasl", "app")
			wantCreate(t, driver, "/other", "NOAUTH")
			driver.end(t, syscall.SIGKILL)
			if sample.All() {
				wantCreate(t, javaClient(t, j, c.release, options[:len(options)-1]), path+"/fips", c.withoutLast)
			}
			wantCreate(t, javaClient(t, j, c.release, w.secure(t, "app", "wrong")), path+"/wrong", "AUTHFAILED")
		})
	}
	t.Run("restart", func(t *testing.T) {
		sample.Omit(t)
		w := &world{w.Case(t), w.site, w.tls}
		w.zkctl(t, "restart --yes") // the servers forget the wrong logins
		driver := javaClient(t, j, newestClient, w.secure(t, "app", password))
		driver.do(t, "load")
		w.run(t, driver, "restart")
		verify(t, driver)
	})
}
