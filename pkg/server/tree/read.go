package tree

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// ErrMalformed is wrapped by the errors of [Read] about invalid bytes. For a stream that
// ends early the error is io.ErrUnexpectedEOF instead.
var ErrMalformed = errors.New("malformed snapshot")

const (
	readStep   = 1 << 16 // most bytes allocated before they are read
	maxLoadACL = 1 << 62 // highest ACL id taken from a snapshot
	maxACLs    = 1 << 27 // entries of one ACL; no transaction has room for more
)

// Read reads the stream that [Snapshot.WriteTo] and Java servers write, up to its
// terminator and not a byte further. Its reads are small, so r should be buffered; it is
// fastest with a [bufio.Reader]. The caller must set the zxid ([Tree.SetLastZxid]).
//
// Fuzzy snapshots of Java servers may contain a znode whose ACL is not listed. Only the
// super user has access to it until its create transaction is replayed (see
// [Tree.UnknownACLCount]). Missing system znodes are added. Errors contain the offset,
// counted from where r stood, and the path.
func Read(r io.Reader, o Options) (*Tree, error) {
	d := &reader{r: r, t: newTree(o), acls: make(map[int64]*aclEntry)}
	d.last = d.t.root
	d.peeker, _ = r.(peeker)
	err := d.sessions()
	if err == nil {
		err = d.aclTable()
	}
	if err == nil {
		err = d.nodes()
		if twice := d.enter(); twice != nil {
			err = twice
		}
	}
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("snapshot at byte %d, in %s: %w", d.offset, d.place(), err)
	}
	t := d.t
	t.acls.purge(&t.store)
	t.ensureSystem()
	t.loadQuotas()
	return t, nil
}

// reader reads a snapshot into t.
type reader struct {
	r      io.Reader
	t      *Tree
	acls   map[int64]*aclEntry // as listed
	offset int64
	where  string // what is being read, for errors: a part,
	path   string // the znode read last,
	whole  bool   // and whether all of it was read
	rooted bool   // the root was read
	fixed  [storedSize]byte
	peeker peeker // r, if it has a buffer

	last     uint32 // the znode added last,
	lastPath []byte // and its path
	entries  []entry
	entered  bool // the znodes are in the hash table, and new ones are entered at once
}

// peeker is a buffered reader, such as [bufio.Reader].
type peeker interface {
	Buffered() int
	Peek(n int) ([]byte, error)
	Discard(n int) (int, error)
}

// place describes the current position in the stream.
func (d *reader) place() string {
	switch {
	case d.where != "znode":
		return d.where
	case d.whole:
		return fmt.Sprintf("what follows znode %q", d.path)
	}
	return fmt.Sprintf("znode %q", d.path)
}

func (d *reader) sessions() error {
	d.where = "session table"
	n, err := d.count()
	for ; err == nil && n > 0; n-- {
		var b []byte
		if b, err = d.take(12); err == nil {
			d.t.addSession(session{
				id:      int64(binary.BigEndian.Uint64(b)),
				timeout: int32(binary.BigEndian.Uint32(b[8:])),
			})
		}
	}
	return err
}

func (d *reader) aclTable() error {
	d.where = "ACL table"
	n, err := d.count()
	for ; err == nil && n > 0; n-- {
		err = d.aclEntry()
	}
	return err
}

func (d *reader) aclEntry() error {
	b, err := d.take(8)
	if err != nil {
		return err
	}
	id := int64(binary.BigEndian.Uint64(b))
	n, err := d.count()
	if err != nil {
		return err
	}
	if n > maxACLs {
		return fmt.Errorf("%w: ACL %d has %d entries", ErrMalformed, id, n)
	}
	list := make([]proto.ACL, 0, min(n, 16))
	for range n {
		b, err := d.take(4)
		if err != nil {
			return err
		}
		a := proto.ACL{Perms: int32(binary.BigEndian.Uint32(b))}
		if a.ID.Scheme, err = d.string(); err != nil {
			return err
		}
		if a.ID.ID, err = d.string(); err != nil {
			return err
		}
		list = append(list, a)
	}
	if _, twice := d.acls[id]; twice || id < 1 || id > maxLoadACL {
		return fmt.Errorf("%w: ACL id %d is out of range or listed twice", ErrMalformed, id)
	}
	d.acls[id] = d.t.acls.load(&d.t.store, id, list)
	return nil
}

func (d *reader) nodes() error {
	d.where = "znode"
	for {
		if end, err := d.buffered(); end || err != nil {
			return err
		}
		path, err := d.string()
		if err != nil {
			return err
		}
		if path == "/" {
			return nil
		}
		d.path, d.whole = path, false
		data, err := d.buffer()
		if err != nil {
			return err
		}
		stored, err := d.take(storedSize)
		if err != nil {
			return err
		}
		if err := d.node(data, true, stored); err != nil {
			return err
		}
	}
}

// buffered reads the znodes that are completely in the reader's buffer, without a copy of
// each. It reports whether it found the terminator. It leaves everything unusual to its
// caller.
func (d *reader) buffered() (end bool, err error) {
	if d.peeker == nil {
		return false, nil
	}
	b, _ := d.peeker.Peek(d.peeker.Buffered()) // no error: these bytes are there
	done := 0
	for !end && err == nil {
		path, at := cutBuffer(b, done)
		if at < 0 || path == nil {
			break
		}
		if end = string(path) == "/"; end {
			done = at
			break
		}
		data, at := cutBuffer(b, at)
		if at < 0 || len(b)-at < storedSize {
			break
		}
		d.path, d.whole = view(path), false
		done = at + storedSize
		err = d.node(data, false, b[at:done])
	}
	d.path = strings.Clone(d.path) // b changes now
	d.offset += int64(done)
	_, _ = d.peeker.Discard(done) // no error: these bytes are there
	return end, err
}

// cutBuffer returns the buffer that starts at an offset of b, and the offset behind it: -1 if
// it is not completely in b or has no valid length.
func cutBuffer(b []byte, at int) ([]byte, int) {
	if len(b)-at < 4 {
		return nil, -1
	}
	n := int(int32(binary.BigEndian.Uint32(b[at:])))
	at += 4
	switch {
	case n == -1:
		return nil, at
	case n < 0 || n > len(b)-at:
		return nil, -1
	}
	return b[at : at+n : at+n], at + n
}

// node adds the znode at d.path. With keep, the tree may keep data.
func (d *reader) node(data []byte, keep bool, stored []byte) error {
	b := (*[storedSize]byte)(stored)
	long := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
	short := func(at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
	p := Persisted{
		Czxid: long(8), Mzxid: long(16), Ctime: long(24), Mtime: long(32),
		Version: short(40), Cversion: short(44), Aversion: short(48), Owner: long(52), Pzxid: long(60),
	}
	if isHigh(p.Cversion) {
		d.t.noteCounter(d.path)
	}
	err := d.attach(data, keep, &p, d.useACL(long(0)))
	d.whole = err == nil
	return err
}

func (d *reader) attach(data []byte, keep bool, p *Persisted, acl *aclEntry) error {
	if d.path == "" {
		return d.setRoot(data, p, acl)
	}
	parentPath, name, ok := split(d.path)
	if !ok {
		return fmt.Errorf("%w: not a path", ErrMalformed)
	}
	if d.t.textSlots.pageCount() >= d.t.textSlots.limit {
		return errCapacity
	}
	parent, err := d.parentAt(parentPath)
	if err != nil {
		return err
	}
	i := d.t.attach(parent, d.path, name, data, keep, p, acl)
	d.last, d.lastPath = i, append(d.lastPath[:0], d.path...)
	d.entries = append(d.entries, entry{d.t.hashOf(d.path), i})
	if d.entered {
		return d.enter()
	}
	return nil
}

// parentAt returns the znode at path. In snapshots, the parent of a znode is the previous
// znode or an ancestor of that. Otherwise it is looked up.
func (d *reader) parentAt(path string) (uint32, error) {
	i, at := d.last, d.lastPath
	for len(at) > len(path) {
		i, at = d.t.record(i).parent, at[:bytes.LastIndexByte(at, '/')]
	}
	if string(at) == path {
		return i, nil
	}
	if err := d.enter(); err != nil {
		return 0, err
	}
	d.entered = true
	n, ok := d.t.find(path)
	if !ok {
		return 0, fmt.Errorf("%w: the znode comes before its parent", ErrMalformed)
	}
	return n.ref, nil
}

// enter adds the znodes that were read to the hash table.
func (d *reader) enter() error {
	entries := d.entries
	d.entries = entries[:0]
	if twice := d.t.enterAll(entries); twice != 0 {
		d.path, d.whole = d.t.path(twice), false
		return fmt.Errorf("%w: the znode is there twice", ErrMalformed)
	}
	return nil
}

func (d *reader) setRoot(data []byte, p *Persisted, acl *aclEntry) error {
	t := d.t
	if d.rooted {
		return fmt.Errorf("%w: the root is there twice", ErrMalformed)
	}
	d.rooted = true
	t.acls.drop(&t.store, t.node(t.root).acl())
	t.setPersisted(t.root, p, acl.index)
	t.setData(t.root, data)
	t.dataSize += int64(len(data))
	t.rehash("", t.root)
	return nil
}

// useACL returns the ACL listed as id, and counts one more user.
func (d *reader) useACL(id int64) *aclEntry {
	e, ok := d.acls[id]
	switch {
	case id == openACL:
		e = d.t.acls.open
	case !ok:
		return d.t.acls.useClosed(&d.t.store)
	}
	e.refs++
	return e
}

// take reads up to storedSize bytes; they are valid until the next call.
func (d *reader) take(n int) ([]byte, error) {
	got, err := io.ReadFull(d.r, d.fixed[:n])
	d.offset += int64(got)
	return d.fixed[:n], err
}

func (d *reader) count() (int, error) {
	b, err := d.take(4)
	n := int32(binary.BigEndian.Uint32(b))
	if err == nil && n < 0 {
		err = fmt.Errorf("%w: count of %d", ErrMalformed, n)
	}
	return int(n), err
}

func (d *reader) string() (string, error) {
	b, err := d.buffer()
	return string(b), err
}

// buffer reads a buffer or string of any length. It allocates memory only as the bytes
// arrive.
func (d *reader) buffer() ([]byte, error) {
	b, err := d.take(4)
	n := int(int32(binary.BigEndian.Uint32(b)))
	switch {
	case err != nil || n == -1:
		return nil, err
	case n < 0:
		return nil, fmt.Errorf("%w: length of %d", ErrMalformed, n)
	}
	v := make([]byte, 0, min(n, readStep))
	for len(v) < n {
		at, step := len(v), min(n-len(v), max(len(v), readStep))
		v = slices.Grow(v, step)[:at+step]
		got, err := io.ReadFull(d.r, v[at:])
		d.offset += int64(got)
		if err != nil {
			return nil, err
		}
	}
	return v, nil
}
