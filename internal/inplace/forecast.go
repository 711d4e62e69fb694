package inplace

import "time"

// A Forecast says what a restart in place would do to the clients of a running server.
type Forecast struct {
	Obstacle string `json:"obstacle,omitempty"` // why it needs an ordinary restart, such as "the unit has changed"

	Clients   int `json:"clients"`   // connected sessions
	Secure    int `json:"secure"`    // those with TLS
	Refused   int `json:"refused"`   // other ones, which the next Terms would not admit as they are
	Impatient int `json:"impatient"` // other ones, whose session timeout may be too short for the pause

	Pause     time.Duration `json:"pause_ns"`             // an estimate
	OpenFiles uint64        `json:"open_files,omitempty"` // the hard limit of the process, unless systemd sets that
	Groups    string        `json:"groups,omitempty"`     // its groups, likewise

	Running   bool `json:"running"`    // the server has answered, so it can also read its users again
	FileUsers bool `json:"file_users"` // its JAAS file has other users or passwords than it uses
}

// Kept returns how many clients would stay connected.
func (f Forecast) Kept() int { return f.Clients - f.Secure - f.Refused - f.Impatient }

// Terms are the settings of the next program that often decide whether it keeps a connection.
type Terms struct {
	NoHold        bool          `json:"no_hold"` // clientHoldTime=0
	LocalSessions bool          `json:"local_sessions"`
	SuperUsers    []string      `json:"super_users"`
	MinTimeout    time.Duration `json:"min_timeout_ns"`
	MaxTimeout    time.Duration `json:"max_timeout_ns"`
	MaxPerIP      int           `json:"max_per_ip"` // 0 for no limit
	MaxConns      int           `json:"max_conns"`  // likewise
}

// A Load is what a server has to pass on or to load again.
type Load struct {
	Znodes, Connections   int
	Watches, WatchedPaths int
	Bytes                 int64 // of the znodes
	Replay                int64 // transactions in the log after the last snapshot
}

// Pause estimates how long the clients of a server wait. The figures are those of a slow machine.
func (l Load) Pause() time.Duration {
	const ns, us = time.Nanosecond, time.Microsecond
	return 80*time.Millisecond + time.Duration(l.Znodes)*2*us + time.Duration(l.Bytes)*2*ns + time.Duration(l.Replay)*2*us +
		time.Duration(l.Connections)*140*us + time.Duration(l.Watches)*170*ns + time.Duration(l.WatchedPaths)*4500*ns
}
