package main

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestMissingEtcd(t *testing.T) {
	err := run(t.Context(), []string{"-parts", "failover", "-etcd", filepath.Join(t.TempDir(), "etcd")}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "etcd-server") {
		t.Errorf("got %v", err)
	}
}

// The first write never gets an answer, and the second gets an error. The others are slower than the writer's interval.
func TestEtcdWriterResends(t *testing.T) {
	var requests atomic.Int32
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch requests.Add(1) {
		case 1:
			<-r.Context().Done()
		case 2:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			time.Sleep(2 * etcdResend)
		}
	}))
	defer member.Close()
	w := &etcdWriters{gateway: newGateway(new(net.Dialer).DialContext), resend: etcdResend}
	testutil.Must(t, w.during(t.Context(), []string{member.Listener.Addr().String()}, func() error { return nil }))
	if w.failed != 1 || len(w.disconnected) != 0 {
		t.Errorf("%d writes failed and %d writers were disconnected, want 1 and 0", w.failed, len(w.disconnected))
	}
}

func TestLongestPause(t *testing.T) {
	at := time.Now().Add
	if got := longestPause(at(0), []time.Time{at(-20), at(9), at(2), at(5)}); got != 4 {
		t.Errorf("got %v", got)
	}
}

func TestEtcdChangeCells(t *testing.T) {
	got := changeCells([]change{{pause: 7 * time.Second, ended: true, failed: 9, resent: true}})
	if want := "7,000 ms, 7,000 ms | 0 of 20 | 0 of 4 | –"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
