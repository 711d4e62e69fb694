package tree

import "hash/maphash"

// memory holds the znodes at one time. Most of it is in pages without pointers, so that the
// garbage collector has nothing to do. References between znodes are numbers.
type memory struct {
	epoch uint32
	opts  Options
	root  uint32

	records table[*[pageRecords]record]
	extras  table[*[pageRecords]extra]
	texts   table[*[textPage]byte]
	longs   table[[]byte] // names and data that are too long for a page
	access  table[*aclEntry]
	names   table[*childNames]

	seed     maphash.Seed
	nbuckets uint32
	buckets  table[*[pageRecords]bucket]
	spills   table[*[pageRecords]bucket]
}

// pageRecords is the number of records in a page, so that a page of [record] has 32 KB, like
// that of texts. With smaller pages, the list of pages of a large tree does not fit into the
// processor's cache. Larger pages take longer to copy after a snapshot.
const pageRecords = 512

// record is a znode. Only compaction changes its number. Name and data are in a text. What
// few znodes have is in an extra.
type record struct {
	parent       uint32
	older, newer uint32 // siblings, in the order of creation
	text         uint32
	extra        uint32
	acl          uint32
	digest       uint32 // 0 below /zookeeper
	version      int32
	czxid, mzxid int64
	ctime, mtime int64
}

// extra has the remaining fields of a znode. There is none if pzxid is czxid and all others
// are zero.
type extra struct {
	owner, pzxid       int64
	cversion, aversion int32
	children           int32
	oldest, newest     uint32 // child
	names              uint32 // see childNames; 0 if there are few children
	prev, next         uint32 // znodes with the same owner; see owned
}

func (m *memory) record(i uint32) *record {
	return item(m.records.at(i/pageRecords), i)
}

func (m *memory) extra(i uint32) *extra { return item(m.extras.at(i/pageRecords), i) }

func (m *memory) node(i uint32) Node { return Node{m, m.record(i), i} }
