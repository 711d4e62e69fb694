package purge

// Room returns the free space that other programs, such as a backup, must leave to a server whose snapshot has that many
// bytes. It is enough for the next snapshot, and for the log until then.
func Room(snapshot int64) int64 { return snapshot + snapshot/4 + 16<<20 }
