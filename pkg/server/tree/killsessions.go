package tree

import "slices"

// KillSessions deletes all sessions and their ephemerals like [Tree.KillSession]. It is for a tree
// that lacks acknowledged writes: a client that kept its session would rely on locks and watches
// that the tree does not have. Equal trees stay equal.
func (t *Tree) KillSessions() {
	var ids []int64
	for id := range t.Sessions {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		t.KillSession(id)
	}
}
