package route

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/freeport"
)

// strictHost is this machine with an sshd that does not forward.
type strictHost struct {
	transport.Host
	bash string
}

func strict(bash string) From { return From{strictHost{transport.Local("zk1", nil), bash}} }

func (strictHost) Connect(context.Context, string) (net.Conn, error) {
	return nil, transport.ErrForwarding
}

func (h strictHost) Run(ctx context.Context, cmd transport.Command) (transport.Result, error) {
	cmd.Argv[0] = h.bash
	return h.Host.Run(ctx, cmd)
}

// All bytes arrive in each direction, and then the end.
func TestRelay(t *testing.T) {
	lis := testutil.Listen(t)
	sent := make([]byte, 1<<20)
	_, _ = rand.Read(sent) // never fails
	for _, down := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		from, err := strict("bash").Dial(ctx, lis.Addr().String())
		if cancel(); err != nil {
			t.Fatal(err)
		}
		to, err := lis.Accept()
		testutil.Must(t, err)
		if down {
			from, to = to, from
		}
		go func() {
			_, _ = from.Write(sent) // the test notices what is missing
			_ = from.Close()
		}()
		if got, err := io.ReadAll(to); errors.Join(err, to.Close()) != nil || !bytes.Equal(got, sent) {
			t.Errorf("down %t: %d bytes, %v", down, len(got), err)
		}
	}
}

func TestRelayFails(t *testing.T) {
	closed := "127.0.0.1:" + strconv.Itoa(freeport.One(t))
	if _, err := strict("bash").Dial(t.Context(), closed); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: %v", err)
	}
	if _, err := strict("no-bash").Dial(t.Context(), closed); !noTunnel(err) || !strings.Contains(err.Error(), "AllowTcpForwarding") {
		t.Errorf("without bash: %v", err)
	}
}
