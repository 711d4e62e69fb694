// Package securityscan finds what is open in an ensemble, for zkctl doctor --security.
//
//	exposure.go  the facts, and the codes of the findings
//	host.go      reads the settings and secret files of a running server
//	client.go    tries to get in as a stranger, and reads the ACLs
//	findings.go  from the facts to findings, without I/O
//	lines.go     the lines of the inventory that close them
package securityscan

import (
	"maps"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Facts are what the servers of an ensemble run with, and what they let a client do.
type Facts struct {
	Servers []Server
	Tree    Tree
	Local   []string // files with secrets on this machine that other accounts can read
}

// Server is one server.
type Server struct {
	Name  string
	There string            // how a shell command is run on its host, see [doctor.Server]
	Entry *inventory.Server // nil without an inventory
	Host  Host
	Door  Door
}

// Host is what the host of a server shows.
type Host struct {
	Config   *config.Config      // with the options of the process; nil if it is unknown
	Err      error               // why Config is nil; nil if nobody tried to read it
	Changed  bool                // zoo.cfg was written after the server had started
	Readable []string            // files with secrets that every account can read
	Previous []string            // the users that have a previous password
	Digests  map[string][]string // by user: the ids that the scheme digest gives its passwords; nil if it does not check them
}

// Door is what a server answered to a stranger.
type Door struct {
	Err       error // why the server could not be asked; the other fields are empty then
	Tried     bool  // it was asked, and has answered
	Plain     bool  // it was asked without TLS
	Anonymous bool  // it serves a client without a login
	MadeUp    bool  // it refuses that, but serves one with a login that nobody has configured
}

// Tree is what the ACLs of the znodes allow everybody.
type Tree struct {
	Err                error    // why the walk has failed
	Writable, Readable []string // the tops of such subtrees; those that are writable are not listed as readable
	Ephemeral          []string // those of both lists that end with a session
	Reconfig           bool     // everybody may write /zookeeper/config
	Seen               int      // znodes
	Denied             int      // znodes whose ACL or children could not be read
	Cut                bool     // there are more znodes than the walk reads

	Digests []DigestEntry
}

// A DigestEntry is an entry with the scheme digest in the ACL of a znode.
type DigestEntry struct {
	Path, User, ID string
	WithSASL       bool // the ACL has the same user with the scheme sasl
}

// The codes. Each has an entry in docs/reference/findings.md.
const (
	serversOpen      doctor.Code = "servers-without-login"
	serversPlain     doctor.Code = "servers-without-tls"
	clientsPlain     doctor.Code = "clients-without-tls"
	plainPort        doctor.Code = "plain-client-port"
	loginOptional    doctor.Code = "login-not-required"
	madeUpLogin      doctor.Code = "made-up-login"
	noSuperUser      doctor.Code = "no-super-user"
	aclsSkipped      doctor.Code = "acls-skipped"
	znodesWritable   doctor.Code = "znodes-writable"
	znodesReadable   doctor.Code = "znodes-readable"
	reconfigOpen     doctor.Code = "reconfig-open"
	httpExposed      doctor.Code = "http-exposed"
	wordsNamePaths   doctor.Code = "words-name-paths"
	secretReadable   doctor.Code = "secret-readable"
	previousPassword doctor.Code = "previous-password"
	removedPassword  doctor.Code = "removed-password"
)

// reasons says why each code matters.
func reasons() map[doctor.Code]string {
	return map[doctor.Code]string{
		serversOpen:      "whoever reaches the quorum and election ports can vote, lead, and read or change all data",
		serversPlain:     "whoever is on the network between the servers can read and change all writes",
		clientsPlain:     "whoever is on the network can read data and digest logins, and take over sessions",
		plainPort:        "a client with wrong settings sends its data and logins unencrypted, and nobody notices",
		loginOptional:    "whoever reaches the client port can open sessions, and do all that world:anyone may",
		madeUpLogin:      "the scheme digest accepts any name and password, so requiring it keeps nobody out",
		noSuperUser:      "nobody can repair a wrong ACL, or take a backup through the AdminServer once / is protected",
		aclsSkipped:      "every client can read, change and delete every znode",
		znodesWritable:   "any client can change the data, take the locks or delete the znodes of the others",
		znodesReadable:   "znodes often contain addresses and credentials of other services",
		reconfigOpen:     "any client can remove servers, or add one that gets all data",
		httpExposed:      "other hosts can read the state of the server without a login",
		wordsNamePaths:   "four-letter words need no login, and paths tell what runs where",
		secretReadable:   "whoever has an account on the machine can log in as a user or act as a server",
		previousPassword: "a password is not replaced until the old one is refused",
		removedPassword:  "an entry with the scheme digest holds the hash of a password, and does not change with it",
	}
}

// Codes returns all codes, sorted.
func Codes() []doctor.Code { return slices.Sorted(maps.Keys(reasons())) }
