package front

import (
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/internal/drops"
)

// A failingListener fails its first calls of Accept. A real limit of open files would apply to all tests of the process.
type failingListener struct {
	net.Listener
	errno syscall.Errno
	times int
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.times == 0 {
		return l.Listener.Accept()
	}
	l.times--
	return nil, &net.OpError{Op: "accept", Net: "tcp", Err: os.NewSyscallError("accept4", l.errno)}
}

// The port keeps accepting after an error, and reports only a lack of file descriptors as full.
func TestFailedAccept(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{syscall.EMFILE: true, syscall.EPROTO: false} {
		var record drops.Record
		began, conditions := time.Now(), condition.New(nil)
		s, _ := start(t, func(c *Config) {
			c.Listener, c.Drops = &failingListener{Listener: testutil.Listen(t), errno: errno, times: 3}, &record
		})
		session(t, s, 30000)
		record.Report(began, conditions)
		if _, got := conditions.Get(openfiles.Code); got != want {
			t.Errorf("%v: %s is set: %t, want %t", errno, openfiles.Code, got, want)
		}
	}
}
