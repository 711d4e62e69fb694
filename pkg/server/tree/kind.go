package tree

import "math"

// Kind is the kind of a znode, determined by its stored ephemeralOwner.
type Kind uint8

// The kinds of znodes (EphemeralType.java).
const (
	Persistent Kind = iota
	Ephemeral       // deleted with its session
	Container       // deleted after its last child
	TTL             // deleted when it has no children and was not written for its time to live
)

// ContainerOwner is the stored owner of containers.
const ContainerOwner int64 = math.MinInt64

// MaxTTL is the longest time to live of a znode, in ms.
const MaxTTL int64 = 1<<40 - 1

const (
	ttlMask    uint64 = 0xff << 56   // marks the owner of a TTL znode
	ttlFeature uint64 = 0xffff << 40 // 0 in the owner of a TTL znode
)

// TTLOwner returns the stored owner of a znode with a time to live of ttl ms, and reports
// whether ttl is in range (1 to [MaxTTL]).
func TTLOwner(ttl int64) (int64, bool) {
	if ttl <= 0 || ttl > MaxTTL {
		return 0, false
	}
	return int64(ttlMask | uint64(ttl)), true
}

// Options determine how stored owners are interpreted, and how large a tree can become.
type Options struct {
	// ExtendedTypes is zookeeper.extendedTypesEnabled: owners that start with
	// 0xff are times to live. Without it they are sessions, as in Apache.
	ExtendedTypes bool
	// Emulate353TTL is zookeeper.emulate353TTLNodes, which counts only with
	// ExtendedTypes: every negative owner but [ContainerOwner] is a time to
	// live, as release 3.5.3 wrote it.
	Emulate353TTL bool
	// Capacity is the size in bytes of all pages for names and for data of up to 2 KB. 0 means
	// the greatest one, 32 GiB. See [Usage.MaxPaged].
	Capacity int64
}

// KindOf returns the kind that a stored owner stands for.
func (o Options) KindOf(owner int64) Kind {
	switch {
	case owner == 0:
		return Persistent
	case owner == ContainerOwner:
		return Container
	case o.isTTL(owner):
		return TTL
	}
	return Ephemeral
}

func (o Options) isTTL(owner int64) bool {
	if !o.ExtendedTypes {
		return false
	}
	if o.Emulate353TTL {
		return owner < 0
	}
	return uint64(owner)&(ttlMask|ttlFeature) == ttlMask
}

// ttlOf returns the time to live, in ms, from the owner of a TTL znode. A longer one that
// release 3.5.3 wrote is cut to the same bits (EphemeralType.java,
// getExtendedFeatureValue).
func ttlOf(owner int64) int64 { return owner & MaxTTL }
