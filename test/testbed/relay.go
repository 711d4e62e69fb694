package testbed

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A Shape describes how a slow or lossy link treats each frame. The zero value
// is a perfect link.
type Shape struct {
	Delay  time.Duration // in one direction; a round trip takes twice as long
	Jitter time.Duration // Delay varies by up to this much, up or down; frames stay in order
	Loss   float64       // fraction of frames that are lost, 0..1
	MTU    int           // larger frames are lost without notice; 0 is no limit
	Flip   string        // one bit of this text flips in the next TCP segment that has it, and the checksum still fits
}

// Shape makes both directions between two nodes slow or lossy, until
// [Testbed.Heal] or the zero Shape.
func (tb *Testbed) Shape(ctx context.Context, a, b string, s Shape) error {
	tb.CountFault()
	if s.Delay < 0 || s.Jitter < 0 || s.Loss < 0 || s.Loss > 1 {
		return fmt.Errorf("testbed: shape %+v: want times of at least 0 and a loss of 0 to 1", s)
	}
	l, err := tb.link(a, b)
	if err != nil {
		return err
	}
	for _, l := range []link{l, l.back()} {
		if err := tb.net.shape(ctx, l, s); err != nil {
			return fmt.Errorf("testbed: shape %s-%s: %w", a, b, err)
		}
	}
	return nil
}

// A relay forwards the frames of one direction in user space, so that it can
// delay or drop them. Kernels without netem can do neither.
type relay struct {
	tap  *os.File // frames that the switch redirects to the relay
	out  int      // packet socket
	port string   // of the receiver; it has a new device after each boot

	mu    sync.Mutex
	shape Shape

	queue chan lateFrame
	ended sync.WaitGroup
}

type lateFrame struct {
	due   time.Time
	bytes []byte
}

const (
	queuedFrames = 10000 // further frames are dropped
	frameSize    = 65536
)

func tapName(l link) string { return fmt.Sprintf("t%d_%d", l.from, l.to) }

// shape starts, changes or stops the relay of one direction.
func (n *network) shape(ctx context.Context, l link, s Shape) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.relays[l]
	switch {
	case s == Shape{}:
		return n.endRelay(ctx, l)
	case r != nil:
		r.mu.Lock()
		defer r.mu.Unlock()
		r.shape = s
		return nil
	}
	r, err := n.newRelay(ctx, l, s)
	if err != nil {
		return err
	}
	n.relays[l] = r
	return n.addFilter(ctx, l, relayFilter)
}

// endRelay stops the relay of one direction, if there is one.
func (n *network) endRelay(ctx context.Context, l link) error {
	r := n.relays[l]
	if r == nil {
		return nil
	}
	delete(n.relays, l)
	err := n.delFilter(ctx, l, relayFilter)
	return errors.Join(err, r.close())
}

func (n *network) newRelay(ctx context.Context, l link, s Shape) (*relay, error) {
	r := &relay{port: portName(l.to), shape: s, queue: make(chan lateFrame, queuedFrames)}
	err := n.sw.do(func() error { // devices and sockets belong to the namespace in which they are created
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open /dev/net/tun: %w", err)
		}
		if err := setTap(fd, tapName(l)); err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		r.out, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		r.tap = os.NewFile(uintptr(fd), tapName(l))
		return nil
	})
	if err != nil {
		return nil, err
	}
	r.ended.Go(r.read)
	r.ended.Go(r.send)
	err = n.sw.batch(ctx, "ip", fmt.Sprintf("link set %s txqueuelen %d up", tapName(l), queuedFrames))
	if err != nil {
		return nil, errors.Join(err, r.close())
	}
	return r, nil
}

func setTap(fd int, name string) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("make the device %s: %w", name, err)
	}
	return nil
}

func (r *relay) close() error {
	err := r.tap.Close() // ends read, which ends send
	r.ended.Wait()
	return errors.Join(err, unix.Close(r.out))
}

// read reads frames and decides for each one whether to drop or delay it.
func (r *relay) read() {
	defer close(r.queue)
	buf := make([]byte, frameSize)
	var last time.Time
	for {
		size, err := r.tap.Read(buf)
		if err != nil {
			return
		}
		r.mu.Lock()
		s := r.shape
		if s.Flip != "" && flip(buf[:size], s.Flip) {
			r.shape.Flip = ""
		}
		r.mu.Unlock()
		if rand.Float64() < s.Loss || s.MTU > 0 && size > s.MTU {
			continue
		}
		due := time.Now().Add(s.Delay)
		if s.Jitter > 0 {
			due = due.Add(rand.N(2*s.Jitter) - s.Jitter)
		}
		if due.Before(last) {
			due = last
		}
		last = due
		select {
		case r.queue <- lateFrame{due, append([]byte(nil), buf[:size]...)}:
		default:
		}
	}
}

// send delivers the frames in order, each one when it is due.
func (r *relay) send() {
	index := 0
	for frame := range r.queue {
		time.Sleep(time.Until(frame.due))
		for range 2 { // the second time with the port's current device
			if index == 0 {
				index = r.portIndex()
			}
			if index != 0 && unix.Sendto(r.out, frame.bytes, 0, &unix.SockaddrLinklayer{Ifindex: index}) == nil {
				break
			}
			index = 0
		}
	}
}

// portIndex returns the receiver's device number, or 0 if it is unplugged.
func (r *relay) portIndex() int {
	request, err := unix.NewIfreq(r.port)
	if err != nil {
		return 0
	}
	if err := unix.IoctlIfreq(r.out, unix.SIOCGIFINDEX, request); err != nil {
		return 0
	}
	return int(request.Uint32())
}

// flip changes one bit in the middle of text, and reports whether the frame has that text.
func flip(frame []byte, text string) bool {
	const checksum = 14 + 20 + 16 // after the headers of Ethernet and IPv4
	at := bytes.Index(frame, []byte(text))
	if at <= checksum {
		return false
	}
	word := frame[(at+len(text)/2)&^1:]
	old := binary.BigEndian.Uint16(word)
	binary.BigEndian.PutUint16(word, old^0x800)
	sum := uint32(^binary.BigEndian.Uint16(frame[checksum:])) + uint32(^old) + uint32(old^0x800) // RFC 1624
	binary.BigEndian.PutUint16(frame[checksum:], ^uint16((sum-1)%0xffff+1))
	return true
}
