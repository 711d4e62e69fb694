package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// etcdBinary is the path of etcd's server.
type etcdBinary string

// etcdVersion runs the binary to read its version.
func etcdVersion(ctx context.Context, binary string) (version string, err error) {
	out, err := exec.CommandContext(ctx, binary, "--version").Output()
	if err == nil {
		_, err = fmt.Sscanf(string(out), "etcd Version: %s", &version)
	}
	if err != nil {
		return "", fmt.Errorf(`%s --version: %w; install etcd 3.4 or later (as root on Debian: bash test/deps.sh etcd-server), `+
			`give its path with -etcd, or leave it out with -etcd ""`, binary, err)
	}
	return version, nil
}

// command returns the command line of member i. It sets only names, addresses and the data directory.
func (b etcdBinary) command(i int, dir string, addresses, peers []string) []string {
	var members []string
	for j, peer := range peers {
		members = append(members, fmt.Sprintf("%d=http://%s", j+1, peer))
	}
	client, peer := "http://"+addresses[i], "http://"+peers[i]
	return []string{
		string(b), "--name", strconv.Itoa(i + 1), "--data-dir", filepath.Join(dir, "etcd"), "--initial-cluster", strings.Join(members, ","),
		"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
	}
}

// A gateway sends requests to the HTTP gateways of etcd's members.
type gateway struct{ *http.Client }

func newGateway(dial func(ctx context.Context, network, address string) (net.Conn, error)) gateway {
	return gateway{&http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 16}}}
}

// errEtcd marks an error response, as opposed to a lost connection.
var errEtcd = errors.New("etcd answers")

// open sends a request in JSON, and returns the body of the response.
func (g gateway) open(ctx context.Context, address, route string, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/v3/"+route, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := g.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		text, err := io.ReadAll(response.Body)
		return nil, errors.Join(fmt.Errorf("%s: %w %s: %s", request.URL, errEtcd, response.Status, text), err, response.Body.Close())
	}
	return response.Body, nil
}

func (g gateway) call(ctx context.Context, address, route string, body []byte) ([]byte, error) {
	response, err := g.open(ctx, address, route, body)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(response)
	return text, errors.Join(err, response.Close())
}

func (g gateway) put(ctx context.Context, address string, size int) error {
	body, err := json.Marshal(map[string][]byte{"key": []byte(address), "value": make([]byte, size)})
	if err == nil {
		_, err = g.call(ctx, address, "kv/put", body)
	}
	return err
}

// leader returns the index of the leader and the ids of all members. It fails unless all members accept a write and agree on the leader.
func (g gateway) leader(ctx context.Context, addresses []string) (leader int, ids []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var leaders []string
	for _, address := range addresses {
		if err := g.put(ctx, address, valueSize); err != nil {
			return 0, nil, err
		}
		var status struct {
			Leader string
			Header struct {
				ID string `json:"member_id"`
			}
		}
		text, err := g.call(ctx, address, "maintenance/status", []byte("{}"))
		if err == nil {
			err = json.Unmarshal(text, &status)
		}
		if err != nil {
			return 0, nil, err
		}
		ids, leaders = append(ids, status.Header.ID), append(leaders, status.Leader)
	}
	if leader = slices.Index(ids, leaders[0]); leader < 0 || len(slices.Compact(leaders)) > 1 {
		return 0, nil, errors.New("the members of etcd do not agree on a leader")
	}
	return leader, ids, nil
}

// retry calls try until it succeeds.
func retry(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := try()
		if err == nil || sleep(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

// etcdResend is how long a writer that resends waits for an answer. etcd does not repeat a proposal that a follower has
// forwarded to a dead leader, so a writer that waits longer measures etcd's request timeout instead of its election.
const etcdResend = 50 * time.Millisecond

// etcdWriters is a set of writers, each of which stays with one member.
type etcdWriters struct {
	gateway gateway
	size    int           // of a value
	every   time.Duration // the least time between two writes of a writer
	resend  time.Duration // the longest wait for an answer; the request then stays open, and its answer still counts

	mu           sync.Mutex
	written      [][]time.Time // for each writer
	disconnected map[int]bool
	failed       uint64
}

// during runs a writer for each address while event runs. Each writer succeeds at least once before and after it,
// so that no pause is cut short.
func (w *etcdWriters) during(ctx context.Context, addresses []string, event func() error) error {
	w.written, w.disconnected = make([][]time.Time, len(addresses)), make(map[int]bool)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i, address := range addresses {
		running.Go(func() {
			for ctx.Err() == nil {
				began := time.Now()
				waiting, answered := context.WithTimeout(ctx, w.resend)
				running.Go(func() {
					defer answered()
					if err := w.gateway.put(ctx, address, w.size); ctx.Err() == nil {
						w.record(i, err)
					}
				})
				<-waiting.Done()
				time.Sleep(w.every - time.Since(began))
			}
		})
	}
	if err := w.settle(ctx); err != nil {
		return err
	}
	if err := event(); err != nil {
		return err
	}
	return w.settle(ctx)
}

func (w *etcdWriters) record(writer int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.written[writer] = append(w.written[writer], time.Now())
		return
	}
	w.failed++
	if !errors.Is(err, errEtcd) {
		w.disconnected[writer] = true
	}
}

// settle waits until each writer has written again.
func (w *etcdWriters) settle(ctx context.Context) error {
	since := time.Now()
	return retry(ctx, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for i, times := range w.written {
			if len(times) == 0 || times[len(times)-1].Before(since) {
				return fmt.Errorf("writer %d cannot write to etcd", i+1)
			}
		}
		return nil
	})
}

// longestPause returns the longest time after since without a write.
func longestPause(since time.Time, written []time.Time) (pause time.Duration) {
	for _, at := range slices.SortedFunc(slices.Values(written), time.Time.Compare) {
		if at.After(since) {
			pause, since = max(pause, at.Sub(since)), at
		}
	}
	return pause
}
