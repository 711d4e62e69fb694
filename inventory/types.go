package inventory

import (
	"slices"
	"strings"
	"time"
)

// Inventory describes one ensemble: its servers, how to connect to their hosts, where their files are, and how they
// run. Settings at the top level apply to all hosts. Each host can override them.
type Inventory struct {
	// Name is the name of the ensemble. It appears in messages, and replaces {ensemble} in paths. It may contain
	// letters, digits, '.', '_' and '-'. Default: zookeeper.
	Name string `yaml:"name,omitempty" jsonschema:"pattern=^[A-Za-z0-9][A-Za-z0-9._-]*$"`

	// Version pins the version of zkctl on the hosts, such as 0.6.0. Hosts that have a build of it keep their program, and no
	// other version is installed. zkctl upgrade and zkctl rollback change it. Default: the hosts get the zkctl that you run.
	Version string `yaml:"version,omitempty" json:",omitempty"`

	Settings `yaml:",inline"`

	// Auth describes who may log in, and how the servers recognize each other. Default: everyone may connect and
	// change all znodes that have no ACL.
	Auth Auth `yaml:"auth,omitempty"`

	// Hosts lists the servers of the ensemble. Servers without an id get one in this order. Several entries may
	// have the same address if their ports and directories differ.
	Hosts []Host `yaml:"hosts,omitempty" jsonschema:"minItems=1"`

	// Warnings are problems that do not prevent the use of the inventory.
	Warnings []Problem `yaml:"-"`

	places *places
	home   string
	unset  unsetValues
	mixed  *Problem
}

// Host is one server of the ensemble.
type Host struct {
	// Name is the unique name of the server in tables, in messages and on the command line. It may contain letters,
	// digits, '.', '_' and '-'. Default: the address.
	Name string `yaml:"name,omitempty" jsonschema:"pattern=^[A-Za-z0-9][A-Za-z0-9._-]*$"`

	// Address is the host name or IP address that the other servers use to connect to this one. It is in the
	// zoo.cfg of every server. SSH connects to it too, unless ssh.address is set.
	Address string `yaml:"address,omitempty"`

	// ClientAddress is the host name or IP address that clients and zkctl status use. Default: the address. To bind
	// the client port to one address, set clientPortAddress under config.
	ClientAddress string `yaml:"clientAddress,omitempty"`

	// ID is the unique number of the server in the ensemble, from 1 to 255. It is in the server's myid file and
	// never changes. Default: the id that the host already has or that the other servers have for it, or else the
	// smallest number that no server has had.
	ID int `yaml:"id,omitempty" jsonschema:"minimum=1,maximum=255"`

	// Role is participant (votes) or observer (serves clients, but does not vote). Default: participant.
	Role Role `yaml:"role,omitempty" jsonschema:"enum=participant,enum=observer"`

	// LeaderPriority says how much this server should lead, from 0 to 100. A leader hands over to a voter with a higher
	// priority that has been healthy for 30 seconds. With 0, a server leads only until another one can. Default: 1.
	LeaderPriority *int `yaml:"leaderPriority,omitempty" json:",omitempty" jsonschema:"minimum=0,maximum=100"`

	Settings `yaml:",inline"`
}

// Settings can be set for the whole ensemble, and overridden for a host.
type Settings struct {
	// Engine is the server that runs on a host: zkctl, or apache for Apache ZooKeeper. zkctl adopt writes apache, and
	// zkctl migrate changes it. The keys paths, service and config always describe zkctl's server. Default: zkctl.
	Engine Engine `yaml:"engine,omitempty" jsonschema:"enum=zkctl,enum=apache"`

	// Apache describes the server of Apache ZooKeeper that runs on a host, or to which zkctl migrate --back returns.
	// zkctl migrate --finish removes it.
	Apache Apache `yaml:"apache,omitempty"`

	// Connection is ssh, or local for servers on this machine, which need neither SSH nor root. Default: ssh.
	Connection Connection `yaml:"connection,omitempty" jsonschema:"enum=ssh,enum=local"`

	// SSH describes how to log in to the hosts.
	SSH SSH `yaml:"ssh,omitempty"`

	// Paths has the locations of the files on the hosts.
	Paths Paths `yaml:"paths,omitempty"`

	// Ports are the TCP ports of a server.
	Ports Ports `yaml:"ports,omitempty"`

	// TLS describes how zkctl's own commands connect to servers over TLS. If any of its keys is set, they use the
	// secure client port. The certificates of the servers are set with ssl.* keys under config, unless tls.managed is
	// true.
	TLS TLS `yaml:"tls,omitempty"`

	// Service describes the user and the service manager that run the server.
	Service Service `yaml:"service,omitempty"`

	// Config has additional zoo.cfg keys. They are written unchanged and in this order. The keys of a host override
	// those of the ensemble. Keys that zkctl derives from other settings, such as dataDir, clientPort and server.N,
	// are not allowed here.
	Config Config `yaml:"config,omitempty"`

	// Purge describes when old snapshots and transaction logs are deleted.
	Purge Purge `yaml:"purge,omitempty"`

	// Backup describes the backups that each host makes of its own server. Default: one a day, or none with connection: local
	// or with the section apache.
	Backup Backup `yaml:"backup,omitempty"`
}

// Apache describes a server of Apache ZooKeeper that zkctl did not install. All paths are absolute. {name} in a path is
// replaced with the name of the host and {ensemble} with the name of the ensemble.
type Apache struct {
	// Version is its release, such as 3.8.4. While it is set, zkctl's servers refuse operations that this release did
	// not offer.
	Version string `yaml:"version,omitempty" jsonschema:"pattern=^3[.][0-9]+([.][0-9]+)?$"`

	// Config is its configuration file, such as /etc/zookeeper/conf/zoo.cfg.
	Config string `yaml:"config,omitempty"`

	// DataDir is the directory of its snapshots and myid.
	DataDir string `yaml:"dataDir,omitempty"`

	// DataLogDir is the directory of its transaction log. Default: its dataDir.
	DataLogDir string `yaml:"dataLogDir,omitempty"`

	// User is the user that runs it.
	User string `yaml:"user,omitempty" jsonschema:"pattern=^[A-Za-z0-9_][A-Za-z0-9_.@-]*$"`

	// Group is the group of its process. Default: the group with the name of the user.
	Group string `yaml:"group,omitempty" jsonschema:"pattern=^[A-Za-z0-9_][A-Za-z0-9_.@-]*$"`

	// Unit is the systemd unit that runs it, which may be generated from an init script. Only one of unit and start can
	// be set.
	Unit string `yaml:"unit,omitempty" jsonschema:"pattern=^[A-Za-z0-9_][A-Za-z0-9_.:@\\\\-]*$"`

	// Start is the shell command that starts a server without a unit, such as /opt/zookeeper/bin/zkServer.sh start. It
	// runs as the user, detached from the login.
	Start string `yaml:"start,omitempty"`

	// Control is the shell command of a process manager that runs the server, such as supervisorctl {action} zookeeper. It
	// runs as root, with start, stop or status for {action}. It excludes unit and start.
	Control string `yaml:"control,omitempty" json:",omitempty"`

	// Log is the file with its log messages. Default: the journal of the unit.
	Log string `yaml:"log,omitempty"`
}

// SSH describes how to log in to a host. Settings that are not set come from ~/.ssh/config, or else are the
// defaults of ssh.
type SSH struct {
	// Address is the address for SSH connections if it differs from the host's address, for example in a management
	// network. It can only be set for a host.
	Address string `yaml:"address,omitempty"`

	// User is the login name: root, or a user with permission to use sudo.
	User string `yaml:"user,omitempty"`

	// Port is the TCP port of sshd. Default: 22.
	Port int `yaml:"port,omitempty" jsonschema:"minimum=1,maximum=65535"`

	// IdentityFiles are private keys that are used in addition to those of ssh-agent. A path may start with ~ or be
	// relative to the inventory's directory.
	IdentityFiles Strings `yaml:"identityFiles,omitempty"`

	// Bastions are the jump hosts, in the order of the connection. Each is written as user@host:port, or as a
	// mapping with address, user, port and identityFiles.
	Bastions Bastions `yaml:"bastions,omitempty"`

	// KnownHosts are the files with trusted host keys. A path may start with ~ or be relative to the inventory's
	// directory. Default: ~/.ssh/known_hosts and /etc/ssh/ssh_known_hosts.
	KnownHosts Strings `yaml:"knownHosts,omitempty"`

	// Sudo is true to always use sudo, and false to never use it. Default: sudo is used unless the login user is
	// root.
	Sudo *bool `yaml:"sudo,omitempty"`

	// SudoPassword tells where the user's password for sudo is. Default: $ZKCTL_SUDO_PASSWORD, or else password, or else
	// zkctl asks on the terminal.
	SudoPassword Secret `yaml:"sudoPassword,omitempty"`

	// Password tells where the user's password for the login is, if the host accepts no key. Default: zkctl asks on the
	// terminal.
	Password Secret `yaml:"password,omitempty"`

	// ConnectTimeout is the time limit for the connection and the login, such as 10s. Default: ConnectTimeout in
	// the ssh config, or else 10s.
	ConnectTimeout Duration `yaml:"connectTimeout,omitempty"`

	// Client is builtin, or openssh to log in with the ssh in PATH. $ZKCTL_SSH_CLIENT overrides it. Default: builtin.
	Client string `yaml:"client,omitempty" jsonschema:"enum=builtin,enum=openssh"`
}

// Bastion is a jump host for SSH connections.
type Bastion struct {
	// Address is its host name or IP address.
	Address string `yaml:"address"`

	// User is the login name on the bastion. Default: the one for the next host.
	User string `yaml:"user,omitempty"`

	// Port is the TCP port of its sshd. Default: 22.
	Port int `yaml:"port,omitempty" jsonschema:"minimum=1,maximum=65535"`

	// IdentityFiles are the private keys for the bastion. Default: those for the next host.
	IdentityFiles Strings `yaml:"identityFiles,omitempty"`
}

// Paths has the locations of the files on a host. All paths are absolute. With connection: local, they may also
// start with ~ or be relative to the inventory's directory. {name} is replaced with the name of the host and
// {ensemble} with the name of the ensemble, so that several servers can run on one machine.
type Paths struct {
	// BaseDir is the parent directory of all paths that are not set: bin/zkctl, conf, zkdata, zkdatalog and log.
	// The baseDir of a host has priority over the paths of the ensemble.
	BaseDir string `yaml:"baseDir,omitempty"`

	// Binary is the zkctl executable. Default: /usr/local/bin/zkctl.
	Binary string `yaml:"binary,omitempty"`

	// ConfDir is the directory of zoo.cfg. Default: /etc/zkctl.
	ConfDir string `yaml:"confDir,omitempty"`

	// DataDir is the directory of the snapshots and myid. Default: /var/lib/zkctl/zkdata.
	DataDir string `yaml:"dataDir,omitempty"`

	// DataLogDir is the directory of the transaction log. It should be on a separate disk. Default:
	// /var/lib/zkctl/zkdatalog.
	DataLogDir string `yaml:"dataLogDir,omitempty"`

	// LogDir is the directory of the server's log messages. Default: /var/log/zkctl.
	LogDir string `yaml:"logDir,omitempty"`

	// AllowVolatile lets zkctl put a server's data in memory or into a temporary directory, where a reboot may delete them.
	// With connection: local, that is always allowed. Default: false.
	AllowVolatile bool `yaml:"allowVolatile,omitempty"`
}

// Ports are the TCP ports of a server. Each must be different.
type Ports struct {
	// Client is the port for clients without TLS. Default: 2181.
	Client int `yaml:"client,omitempty" jsonschema:"minimum=1,maximum=65535"`

	// SecureClient is the port for clients with TLS (secureClientPort in zoo.cfg). The certificate of the server is
	// set with ssl.keyStore.location and related keys under config, or created by zkctl with tls.managed. Default:
	// none, or with tls.managed the client port plus 100.
	SecureClient int `yaml:"secureClient,omitempty" jsonschema:"minimum=1,maximum=65535"`

	// SecureOnly is true to disable the port without TLS. Default: false.
	SecureOnly *bool `yaml:"secureOnly,omitempty"`

	// Quorum is the port that followers use to connect to the leader. Default: 2888.
	Quorum int `yaml:"quorum,omitempty" jsonschema:"minimum=1,maximum=65535"`

	// Election is the port for leader elections. Default: 3888.
	Election int `yaml:"election,omitempty" jsonschema:"minimum=1,maximum=65535"`
}

// TLS describes how zkctl's own commands connect to servers over TLS. The files are PEM files on the machine that
// runs zkctl. A path may start with ~ or be relative to the inventory's directory.
type TLS struct {
	// Managed is true to let zkctl install create the certificates of all servers, renew them, and switch on TLS
	// between the servers and on the port ports.secureClient. The other keys of tls cannot be set then. The key of the
	// certificate authority is on the machine that runs zkctl, in a directory beside the inventory: hosts-tls for
	// hosts.yaml. It can only be set for the whole ensemble. Default: false.
	Managed *bool `yaml:"managed,omitempty"`

	// CA is the file with the certificate authorities that sign the servers' certificates. Default: the authorities
	// of the system.
	CA string `yaml:"ca,omitempty"`

	// Cert is the file with the client certificate, for servers that require one (ssl.clientAuth). It may also
	// contain the key.
	Cert string `yaml:"cert,omitempty"`

	// Key is the file with the private key of the client certificate.
	Key string `yaml:"key,omitempty"`

	// KeyPasswordFile is the file with the password of the key, if it has one.
	KeyPasswordFile string `yaml:"keyPasswordFile,omitempty"`

	// ServerName is the name that the certificates of the servers must have. Default: the address of each server.
	ServerName string `yaml:"serverName,omitempty"`

	// InsecureSkipVerify is true to accept any certificate of a server. Default: false.
	InsecureSkipVerify *bool `yaml:"insecureSkipVerify,omitempty"`

	// Servers names your own certificates for the servers. zkctl install checks them, copies them to the hosts, and
	// switches TLS on as it does for managed.
	Servers ServerCertificates `yaml:"servers,omitempty"`
}

// ServerCertificates are PEM files on the machine that runs zkctl. A path may start with ~ or be relative to the
// inventory's directory. {name} is replaced with the name of the host, {address} with its address and {ensemble} with
// the name of the ensemble.
type ServerCertificates struct {
	// Cert is the file with the server's certificate and its intermediate certificates. It may also contain the key.
	Cert string `yaml:"cert,omitempty"`

	// Key is the file with the private key of the certificate.
	Key string `yaml:"key,omitempty"`

	// KeyPasswordFile is the file with the password of the key, if it has one. The host gets the key without a password.
	KeyPasswordFile string `yaml:"keyPasswordFile,omitempty"`

	// Authorities is the file with the certificate authorities that the servers trust, for each other and for clients.
	// It is the default of tls.ca, and must be the same for all hosts.
	Authorities string `yaml:"authorities,omitempty"`
}

// Auth describes who may log in, and how the servers recognize each other. It applies to the whole ensemble.
type Auth struct {
	// SuperUser is the user to whom no ACL applies: a name from users, or with Kerberos the id of a principal.
	// zkctl's own commands log in as this user, unless login names another one.
	SuperUser string `yaml:"superUser,omitempty"`

	// Required is true to refuse clients that do not log in. Default: false.
	Required *bool `yaml:"required,omitempty"`

	// Users log in with a name and a password (SASL DIGEST-MD5). Their id in ACLs is sasl:NAME.
	Users []User `yaml:"users,omitempty"`

	// Servers describes how the servers authenticate to each other. Default: with a password that zkctl generates, and
	// keeps on the hosts.
	Servers ServerAuth `yaml:"servers,omitempty"`

	// ACLs are the permissions for subtrees. zkctl install sets them.
	ACLs []SubtreeACL `yaml:"acls,omitempty"`

	// Kerberos lets clients log in with Kerberos (SASL GSSAPI).
	Kerberos Kerberos `yaml:"kerberos,omitempty"`

	// Login describes how zkctl's own commands log in. Default: as superUser if that is in users, or else with the
	// tickets of kinit if kerberos is set.
	Login AuthLogin `yaml:"login,omitempty"`
}

// User logs in with a name and a password.
type User struct {
	// Name is the name of the user. It may contain letters, digits, '_', '-' and '.'.
	Name string `yaml:"name"`

	// Password tells where the password is.
	Password Secret `yaml:"password"`

	// PreviousPassword tells where a second password is. The servers accept it too, while the clients change theirs.
	PreviousPassword Secret `yaml:"previousPassword,omitempty"`
}

// Secret tells where a password is on the machine that runs zkctl. Exactly one of its keys is set. ${NAME} is short for
// {env: NAME}. zkctl reads a password only when a command needs it.
type Secret struct {
	// File is a file with the password in its only line. The path may start with ~ or be relative to the inventory's
	// directory.
	File string `yaml:"file,omitempty"`

	// Env is the name of an environment variable with the password.
	Env string `yaml:"env,omitempty"`

	// Command is a shell command that prints the password, such as "pass show zk/admin". It runs in the inventory's
	// directory. The shell replaces the variables in it.
	Command string `yaml:"command,omitempty"`

	// Dir is the directory in which Command runs. It is set in a [Server].
	Dir string `yaml:"-" json:"-"`
}

// ServerAuth describes how the servers authenticate to each other. Only one of its keys can be set.
type ServerAuth struct {
	// Password tells where the password is that all servers share.
	Password Secret `yaml:"password,omitempty"`

	// Kerberos is true to use the principals and keytabs of auth.kerberos. Default: false.
	Kerberos *bool `yaml:"kerberos,omitempty"`

	// Open is true if the servers do not authenticate to each other. Whoever reaches their quorum and election ports can
	// then join, and read or change all data. Default: false.
	Open *bool `yaml:"open,omitempty" json:",omitempty"`
}

// SubtreeACL is the ACL of a znode and of all znodes below it.
type SubtreeACL struct {
	// Path is the top znode. It is created if it does not exist.
	Path string `yaml:"path"`

	// ACL has entries of the form SCHEME:ID:PERMISSIONS, such as sasl:kafka:cdrwa or world:anyone:r. The permissions
	// are c (create children), d (delete children), r (read), w (write) and a (set the ACL).
	ACL Strings `yaml:"acl"`
}

// Kerberos describes the principals of the servers. Its files are on the machine that runs zkctl, and zkctl install
// copies them to the hosts. A path may start with ~ or be relative to the inventory's directory. {name}, {address} and
// {ensemble} are replaced for each server.
type Kerberos struct {
	// Principal is the principal of a server, such as zookeeper/{address}@EXAMPLE.COM.
	Principal string `yaml:"principal,omitempty"`

	// Keytab is the file with the keys of that principal, such as keytabs/{name}.keytab.
	Keytab string `yaml:"keytab,omitempty"`

	// Config is the krb5.conf for the servers and for zkctl's own commands. Default: /etc/krb5.conf of each machine.
	Config string `yaml:"config,omitempty"`
}

// AuthLogin describes how zkctl's own commands log in: as a user, or as a Kerberos principal. It also works without the
// other keys of auth, for servers whose JAAS file zkctl does not write.
type AuthLogin struct {
	// User is a name from auth.users, or with password any user that the servers know.
	User string `yaml:"user,omitempty"`

	// Password tells where the password is, for a user who is not in auth.users.
	Password Secret `yaml:"password,omitempty"`

	// Service is the Kerberos principal of the servers if auth.kerberos is not set, such as zookeeper/{address}@EXAMPLE.COM.
	// Without principal, zkctl logs in with the tickets of kinit. Default: zookeeper/{address} if principal is set.
	Service string `yaml:"service,omitempty"`

	// Principal is a Kerberos principal. Without keytab, its ticket must be in the cache of kinit.
	Principal string `yaml:"principal,omitempty"`

	// Keytab is the file with the keys of that principal. The path may start with ~ or be relative to the inventory's
	// directory.
	Keytab string `yaml:"keytab,omitempty"`
}

// Service describes the user and the service manager that run a server.
type Service struct {
	// User is the user that runs the server. It is created if it does not exist. Default: zookeeper, or with
	// connection: local the user that runs zkctl.
	User string `yaml:"user,omitempty" jsonschema:"pattern=^[a-z_][a-z0-9_-]*$"`

	// Group is the group of the server's process. Default: the group with the name of the user.
	Group string `yaml:"group,omitempty" jsonschema:"pattern=^[a-z_][a-z0-9_-]*$"`

	// Name is the name of the systemd unit, the boot hook and the purge schedule. It may contain {name} and
	// {ensemble}, and must be unique on a machine. Default: zkctl-{name}.
	Name string `yaml:"name,omitempty"`

	// Manager is systemd, builtin (zkctl's own daemon with a boot hook), or auto, which uses systemd if the host
	// runs it and builtin otherwise. Default: auto, or builtin with connection: local.
	Manager Manager `yaml:"manager,omitempty" jsonschema:"enum=auto,enum=systemd,enum=builtin"`

	// AtBoot starts the server when the machine boots. Default: true, or false with connection: local.
	AtBoot *bool `yaml:"atBoot,omitempty"`

	// Profile creates /etc/profile.d/zkctl.sh, which lets every user run zkctl without its path or the path of the
	// configuration. Default: true, or false with connection: local.
	Profile *bool `yaml:"profile,omitempty"`

	// MaxOpenFiles is the maximum number of open files (LimitNOFILE). Default: 65536.
	MaxOpenFiles int `yaml:"maxOpenFiles,omitempty" jsonschema:"minimum=1024,maximum=1048576"`
}

// Purge describes when old snapshots and transaction logs are deleted.
type Purge struct {
	// Enabled is false to keep all files, or to purge with autopurge.* keys under config instead. Default: true, or
	// false with connection: local.
	Enabled *bool `yaml:"enabled,omitempty"`

	// Keep is the number of valid snapshots to keep, with the logs that belong to them. It must be at least 3.
	// Default: 3.
	Keep int `yaml:"keep,omitempty" jsonschema:"minimum=3"`

	// KeepFor is how far the snapshots and logs reach back at least, such as 48h or 7d. It keeps more of them than keep if
	// that is needed. A disk that is almost full shortens it, and 0 turns it off. Default: 48h, or 0 with connection: local or
	// with the section apache.
	KeepFor Age `yaml:"keepFor,omitempty"`

	// Schedule is hourly, daily, weekly, a time of day such as "03:30", a number of hours such as
	// 6h, or a systemd calendar expression such as "Mon..Fri 03:30" or "*-*-01 04:00". Default: daily.
	Schedule Schedule `yaml:"schedule,omitempty"`

	// RandomDelay is the maximum random delay of a run, such as 10m, so that the hosts do not all purge at once
	// (systemd only). Default: 10m.
	RandomDelay Duration `yaml:"randomDelay,omitempty"`
}

// Backup describes the backups that each host makes of its own server.
type Backup struct {
	// Enabled is false to make no backups, for instance on one host. Default: true, but with connection: local or with the
	// section apache only if this section has another key.
	Enabled *bool `yaml:"enabled,omitempty"`

	// Dir is the directory for the backups on each host. Hosts may share it, as with NFS. {name} is replaced with the name of
	// the host and {ensemble} with the name of the ensemble. Default: /var/backups/zkctl, or backups below paths.baseDir. If the
	// server's account cannot have that directory, the path of dataDir with -backups at its end.
	Dir string `yaml:"dir,omitempty"`

	// Schedule has the same forms as purge.schedule, such as "02:30" or 6h, in the time zone of the host. Default: daily.
	Schedule Schedule `yaml:"schedule,omitempty"`

	// Stagger is the time between the starts of two hosts, so that they are not all busy at once. Default: 2m.
	Stagger Duration `yaml:"stagger,omitempty"`

	// Keep is the number of its backups that each host keeps. Default: 7.
	Keep int `yaml:"keep,omitempty" jsonschema:"minimum=1"`

	// KeepFor keeps all backups that are younger than this, such as 30d, in addition.
	KeepFor Age `yaml:"keepFor,omitempty"`

	// Copy is a shell command that copies each verified backup elsewhere. It runs on the host as the server's account,
	// and finds the path of the file in $ZKCTL_BACKUP_FILE. zkctl treats it as a secret.
	Copy string `yaml:"copy,omitempty"`

	// CopyTimeout is the time after which that command is killed. Default: 30m.
	CopyTimeout Duration `yaml:"copyTimeout,omitempty"`
}

// Role is the role of a server in the ensemble.
type Role string

// The roles of a server.
const (
	Participant Role = "participant" // votes
	Observer    Role = "observer"    // serves clients, but does not vote
)

// Engine is the program that a server runs.
type Engine string

// The engines.
const (
	EngineZkctl  Engine = "zkctl"  // zkctl's own server
	EngineApache Engine = "apache" // Apache ZooKeeper
)

// Connection is how zkctl connects to a host.
type Connection string

// Connections to a host.
const (
	ConnectSSH   Connection = "ssh"   // over SSH
	ConnectLocal Connection = "local" // it is this machine
)

// Manager is a service manager, which keeps a server running.
type Manager string

// The service managers.
const (
	ManagerAuto    Manager = "auto"    // systemd if it is process 1, or else builtin
	ManagerSystemd Manager = "systemd" // a systemd unit
	ManagerBuiltin Manager = "builtin" // zkctl's daemon, with a boot hook
)

// Strings is a list of strings. In the file, a single string is also a valid list.
type Strings []string

// Bastions is a list of jump hosts. In the file, a single jump host is also a valid list.
type Bastions []Bastion

// Duration is a length of time. In the file it is written as 1m30s or 10s.
type Duration time.Duration

// Setting is one key of zoo.cfg with its value, both as written in the file.
type Setting struct{ Key, Value string }

// Config is an ordered list of zoo.cfg settings. Each key is unique.
type Config []Setting

// Get returns the value of key, and whether it is set.
func (c Config) Get(key string) (string, bool) {
	for _, s := range c {
		if s.Key == key {
			return s.Value, true
		}
	}
	return "", false
}

// Value returns the value of a key, or "" if it is not set.
func (c Config) Value(key string) string {
	value, _ := c.Get(key)
	return value
}

// Is reports whether a key is set to a word such as "true", in any case.
func (c Config) Is(key, word string) bool {
	return strings.EqualFold(strings.TrimSpace(c.Value(key)), word)
}

// With returns a copy of c with the settings of over. Keys in both keep their position in c and get the value of
// over. New keys are appended.
func (c Config) With(over Config) Config {
	out := slices.Clone(c)
	index := make(map[string]int, len(c)+len(over))
	for i, s := range slices.Backward(c) {
		index[s.Key] = i
	}
	for _, s := range over {
		if i, ok := index[s.Key]; ok {
			out[i].Value = s.Value
		} else {
			index[s.Key], out = len(out), append(out, s)
		}
	}
	return out
}
