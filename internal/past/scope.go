package past

import (
	"strings"

	"github.com/zkctl/zkctl/pkg/server/tree"
)

// AllLevels is the depth of a whole subtree.
const AllLevels = -1

// A scope is a znode and its descendants down to a depth.
type scope struct {
	Path  string `json:"path"`
	Depth int    `json:"depth"` // 0 means the znode alone; see AllLevels
}

// A relation says what a znode has to do with a scope.
type relation int

const (
	outside relation = iota
	edge             // it is outside, but its parent is not; its creation counts in that parent
	above            // it is an ancestor
	inside
)

// relate returns the relation of a path. The root may be "" or "/".
func (s scope) relate(path string) relation {
	top, path := strings.TrimSuffix(s.Path, "/"), strings.TrimSuffix(path, "/")
	if within(path, top) {
		switch below := strings.Count(path[len(top):], "/"); {
		case s.Depth < 0 || below <= s.Depth:
			return inside
		case below == s.Depth+1:
			return edge
		}
		return outside
	}
	switch {
	case within(top, path):
		return above
	case within(top, path[:max(strings.LastIndexByte(path, '/'), 0)]):
		return edge
	}
	return outside
}

// within reports whether path is top or below it. The root is "".
func within(path, top string) bool {
	return strings.HasPrefix(path, top) && (len(path) == len(top) || path[len(top)] == '/')
}

// quotaLevel is the first level with the usage of a quota: /zookeeper/quota/app/zookeeper_stats.
const quotaLevel = 4

// needed returns what must be replayed to know a scope. No log has the usage of quotas: a tree counts it.
func (s scope) needed() scope {
	top := strings.TrimSuffix(s.Path, "/")
	if (within(top, tree.QuotaPath) || within(tree.QuotaPath, top)) && (s.Depth < 0 || strings.Count(top, "/")+s.Depth >= quotaLevel) {
		return scope{"/", AllLevels}
	}
	return s
}
