//go:build linux

// Command floor stands in for a server under the loads of pkg/bench. It does only the work that no server can avoid, and so
// shows what the machine allows.
//
//	floor [-thread] [-direct=false] zoo.cfg
//
// It exchanges the messages of a server, with their sizes: requests and answers, and in an ensemble a forwarded request, a
// proposal, an acknowledgement and a commit for each write. It answers a write when a majority has synced its record, and it
// answers the requests of a session in order.
//
// It has no tree, no watches, no snapshots and no elections. Every request succeeds, and a read returns as many bytes as the last
// value that was written. The server with the highest number leads. The log is one file that is filled with zeros at the start
// and then used again and again. Nothing reads it.
//
// One thread serves all connections with epoll, and allocates no memory once its buffers have grown. It also syncs the log, which
// takes the least processor time. With -thread, another thread does that, which is faster under some loads.
package main

import (
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
)

func main() {
	thread := flag.Bool("thread", false, "sync the log in a second thread")
	direct := flag.Bool("direct", true, "write the log past the page cache")
	size := flag.Int64("log", 64<<20, "size of the log file in bytes")
	flag.Parse()
	if flag.NArg() != 1 || *size < blockSize {
		check(errors.New("usage: floor [-thread] [-direct=false] [-log BYTES] zoo.cfg"))
	}
	c, err := readConfig(flag.Arg(0))
	check(err)
	// The threads wait in system calls of which the runtime does not know. A collection would have to interrupt them.
	debug.SetGCPercent(-1)
	runtime.GOMAXPROCS(1)
	s := newServer(c, openLog(filepath.Join(c.dir, "floor.log"), *size, *direct))
	if *thread {
		runtime.GOMAXPROCS(2)
		s.watch(s.log.startThread(), edge)
	}
	s.serve()
}

// check ends the program after an error.
func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "floor:", err)
		os.Exit(1)
	}
}

// config is what the floor takes from a zoo.cfg and from myid.
type config struct {
	dir     string
	client  netip.AddrPort
	id      int
	servers int // 0 for a standalone server
	leader  int
	quorum  netip.AddrPort // of the leader
}

func readConfig(file string) (c config, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return c, err
	}
	values := map[string]string{"clientPortAddress": "127.0.0.1"}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		values[key] = strings.TrimSpace(value)
		if number, ok := strings.CutPrefix(key, "server."); ok {
			id, err := strconv.Atoi(number)
			if err != nil {
				return c, fmt.Errorf("%s: %s: %w", file, key, err)
			}
			c.servers, c.leader = c.servers+1, max(c.leader, id)
		}
	}
	if c.dir = values["dataDir"]; c.dir == "" {
		return c, fmt.Errorf("%s has no dataDir", file)
	}
	if c.client, err = netip.ParseAddrPort(values["clientPortAddress"] + ":" + values["clientPort"]); err != nil {
		return c, fmt.Errorf("%s: clientPortAddress and clientPort: %w", file, err)
	}
	if c.servers == 0 {
		return c, nil
	}
	if c.servers != 3 {
		return c, fmt.Errorf("%s lists %d servers; list three or none", file, c.servers)
	}
	host, ports, _ := strings.Cut(values["server."+strconv.Itoa(c.leader)], ":")
	port, _, _ := strings.Cut(ports, ":")
	if c.quorum, err = netip.ParseAddrPort(host + ":" + port); err != nil {
		return c, fmt.Errorf("%s: server.%d needs an IPv4 address and a port: %w", file, c.leader, err)
	}
	myid := filepath.Join(c.dir, "myid")
	if text, err = os.ReadFile(myid); err != nil {
		return c, err
	}
	if c.id, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
		return c, fmt.Errorf("%s: %w", myid, err)
	}
	return c, nil
}
