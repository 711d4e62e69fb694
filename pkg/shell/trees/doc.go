// Package trees has the commands of zkctl znode and zkctl shell that work with whole trees of znodes: they show, search, copy,
// compare, export and import them.
// It serves only zkctl's commands.
//
// All of them read a tree with [walk], which keeps many requests under way, and most of them then with a [loader], which adds
// data and ACLs. They hold a small part of a tree in memory. Commands that compare two trees read both in the same order and
// [join] them. A [writer] makes the changes, many in one transaction.
package trees
