package takeover

// Members returns the differences between the members of the inventory and those in the zoo.cfg of a known server. h needs only
// the names, and the data directory of that server.
func Members(h Host, w Wanted, old Config) []Difference { return comparison{h, w}.membersOf(old) }
