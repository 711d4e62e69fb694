// Package zpath works with the paths of znodes. Unlike package path, it cleans nothing, so a wrong name stays wrong.
package zpath

import (
	"cmp"
	"strings"
)

// Child returns the path of a child.
func Child(parent, name string) string { return strings.TrimSuffix(parent, "/") + "/" + name }

// Parent returns the path of the parent. That of the root is the root.
func Parent(path string) string { return cmp.Or(path[:max(strings.LastIndexByte(path, '/'), 0)], "/") }

// Inside reports whether path is root, or below it.
func Inside(path, root string) bool {
	return root == "/" || path == root || strings.HasPrefix(path, root+"/")
}

// Below returns the whole path for one in the tree at root. A root of "" is that of the ensemble.
func Below(root, path string) string {
	switch {
	case root == "" || root == "/":
		return path
	case path == "/":
		return root
	}
	return root + path
}

// Within is the reverse of [Below].
func Within(root, path string) string {
	if root == "" || root == "/" {
		return path
	}
	return cmp.Or(strings.TrimPrefix(path, root), "/")
}

// Reserved is the znode in which tools note the servers that they are about to stop.
const Reserved = "/zookeeper/zkctl-reserved"
