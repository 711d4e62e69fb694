package doctor

// shutOut: a server serves, but its client port can be reached only from its own host.
func shutOut(f Facts, s Server) []Finding {
	if s.ShutOut && s.Serves() {
		return []Finding{{Code: ClientsShutOut, On: s.Name, Commands: []string{s.on("ss -ltn")},
			What:   "it serves, but answers only on its own host: the other hosts cannot connect to its client port",
			Advice: "open that port in the firewall for applications and the other hosts, and check clientPortAddress"}}
	}
	return nil
}
