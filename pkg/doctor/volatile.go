package doctor

import "github.com/zkctl/zkctl/internal/lists"

// Volatile describes directories of a server that are in memory or in a temporary directory.
type Volatile struct {
	What   string // which they are, and what deletes their files
	Remedy string // how to move them
}

// volatile: a reboot or a cleaner will delete the data or the backups.
func volatile(_ Facts, s Server) []Finding {
	return lists.Map(s.Host.Volatile, func(v Volatile) Finding {
		return Finding{Code: DataVolatile, On: s.Name, What: v.What, Advice: v.Remedy, Commands: commands(s.on("df -hT"))}
	})
}
