package vm

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

const (
	sectorSize = 512
	diskSize   = 2 << 30
)

// A disk has a volatile write cache: a sector is safe only after a flush. qemu uses it as a network block device. With a
// plain file, all that the guest has written would survive qemu, flushed or not.
type disk struct {
	socket  string
	platter *os.File

	mu    sync.Mutex       // held while qemu is connected
	cache map[int64][]byte // sectors by offset
}

func newDisk(t *testing.T) *disk {
	t.Helper()
	platter, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	testutil.Must(t, err)
	testutil.Must(t, platter.Truncate(diskSize))
	d := &disk{socket: platter.Name() + ".nbd", platter: platter, cache: make(map[int64][]byte)}
	l, err := net.Listen("unix", d.socket)
	testutil.Must(t, err)
	t.Cleanup(func() { _, _ = l.Close(), platter.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if err := d.serve(conn); err != nil {
				t.Errorf("the guest's disk: %v", err)
			}
			_ = conn.Close()
		}
	}()
	return d
}

func (d *disk) qemuArgs() []string {
	return []string{"-drive", "if=virtio,format=raw,file=nbd:unix:" + d.socket}
}

// serve speaks NBD with the old handshake, until the connection ends. It returns only errors of the platter.
func (d *disk) serve(conn net.Conn) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	const read, write, flush, canFlush = 0, 1, 3, 1 | 4
	be := binary.BigEndian
	reply := be.AppendUint32(be.AppendUint64([]byte("NBDMAGIC\x00\x00\x42\x02\x81\x86\x12\x53"), diskSize), canFlush)
	reply = append(reply, make([]byte, 124)...)
	for err == nil {
		var r struct {
			Magic          uint32
			Flags, Command uint16
			Cookie         uint64
			Offset         int64
			Length         uint32
		}
		if _, lost := conn.Write(reply); lost != nil || binary.Read(conn, be, &r) != nil {
			break
		}
		reply = be.AppendUint64([]byte("\x67\x44\x66\x98\x00\x00\x00\x00"), r.Cookie)
		data := make([]byte, r.Length)
		switch r.Command {
		case read:
			_, err = d.platter.ReadAt(data, r.Offset)
			for at := 0; at < len(data); at += sectorSize {
				copy(data[at:], d.cache[r.Offset+int64(at)])
			}
			reply = append(reply, data...)
		case write:
			n, _ := io.ReadFull(conn, data) // the power may fail in the middle
			for at := 0; at+sectorSize <= n; at += sectorSize {
				d.cache[r.Offset+int64(at)] = data[at : at+sectorSize]
			}
		case flush:
			_, err = d.empty(1)
		}
	}
	return err
}

// empty empties the cache. Each sector reaches the platter with some chance.
func (d *disk) empty(chance float64) (lost int, err error) {
	defer clear(d.cache)
	for at, sector := range d.cache {
		if rand.Float64() >= chance {
			lost++
		} else if _, err := d.platter.WriteAt(sector, at); err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// losePower waits until qemu is gone. It then loses all, half or a few of the sectors in the cache, and returns their number.
func (d *disk) losePower(t *testing.T) int {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	lost, err := d.empty([]float64{0, 0.5, 0.95}[rand.IntN(3)])
	testutil.Must(t, err)
	return lost
}
