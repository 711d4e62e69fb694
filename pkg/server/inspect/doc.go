// Package inspect reads the files of a server directly: transaction logs and snapshots of Apache
// ZooKeeper 3.4 to 3.9 and of this project. It streams logs, so their length does not matter.
// Functions that need the tree keep it in memory.
// It serves only zkctl's commands.
//
// It can read files while a server writes them; a log may then end in the middle of a record. It
// changes files only in [Cut], [Create], [SetAside], [Restore] and [NewHistory], and never
// deletes any: replaced files are moved to a directory beside version-2.
//
// Types that commands print as JSON have their tags here. Scripts rely on these fields.
package inspect
