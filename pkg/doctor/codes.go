package doctor

import (
	"cmp"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/internal/cgroup"
	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// A Code identifies a kind of finding in scripts, alerts and documents. Its name and its meaning never change.
type Code string

// The codes. Each has an entry in docs/reference/findings.md. In addition, each [condition.Code] that a server reports is a code.
const (
	NoQuorum       Code = "no-quorum"
	TwoLeaders     Code = "two-leaders"
	DiskFull       Code = "disk-full"
	DataCorrupt    Code = "data-corrupt"
	MyIDMissing    Code = "myid-missing"
	MyIDWrong      Code = "myid-wrong"
	PortInUse      Code = "port-in-use"
	ConfigInvalid  Code = "config-invalid"
	OutOfMemory    Code = "out-of-memory"
	ServerFailed   Code = "server-failed"
	ServerStopped  Code = "server-stopped"
	NotAnswering   Code = "not-answering"
	HostDown       Code = "host-unreachable"
	ServerDown     Code = "server-unreachable"
	CutOff         Code = "cut-off"
	Outside        Code = "outside-ensemble"
	MembersDiffer  Code = "members-differ"
	DiskFilling    Code = "disk-filling"
	SlowSync       Code = "slow-fsync"
	NoPurge        Code = "purge-not-scheduled"
	PurgeFails     Code = "purge-not-running"
	Lags           Code = "follower-lags"
	OldEpoch       Code = "old-epoch"
	RequestsWait   Code = "requests-wait"
	NearConnLimit  Code = "connection-limit"
	NearFileLimit  Code = "open-files-limit"
	LargeData      Code = "large-data"
	ClocksDiffer   Code = "clocks-differ"
	CertExpires    Code = "certificate-expires"
	MixedVersions  Code = "mixed-versions"
	PortOpen       Code = "port-open"
	InventoryDiffs Code = "inventory-differs"

	Flapping        Code = "flapping"
	SessionsExpired Code = "sessions-expired"
	ManyWatches     Code = "many-watches"
	ManyEphemerals  Code = "many-ephemerals"
	SequenceLimit   Code = "sequence-limit"

	BackupOverdue Code = "backup-overdue"
	BackupFails   Code = "backup-fails"

	InventoryOutdated Code = "inventory-outdated"
	InventoryMismatch Code = "inventory-mismatch"
	DataMissing       Code = "data-missing"
	WrongEngine       Code = "wrong-engine"
	RunUnfinished     Code = "run-unfinished"
	LoginsDiffer      Code = "logins-differ"
	ClientsShutOut    Code = "clients-shut-out"
	DataVolatile      Code = "data-volatile"

	CannotStart        Code = "cannot-start"
	AddressWrong       Code = "address-wrong"
	ElectionPortClosed Code = "election-port-closed"
	Unsupervised       Code = "server-unsupervised"
	Unlisted           Code = "server-unlisted"
	NotExamined        Code = "host-not-examined"
	OldServer          Code = "old-server"
	MigrationUndone    Code = "migration-undone"
	CopyOutdated       Code = "copy-outdated"

	LoginFails       Code = "login-fails"
	ClientRefused    Code = "client-refused"
	RequestsRefused  Code = "requests-refused"
	ZnodeMissing     Code = "znode-missing"
	ClientExpires    Code = "client-expires"
	RegistrationLost Code = "registration-lost"
	ClientReconnects Code = "client-reconnects"
	BusyClient       Code = "busy-client"
	TreeGrows        Code = "tree-grows"
	VersionLimit     Code = "version-limit"
	CPUThrottled     Code = cgroup.Code
	ServerSwapped    Code = "server-swapped"
)

type about struct {
	severity Severity
	why      string
}

const downWhy = "clients of this server have moved to the others, and the ensemble survives fewer failures"

func catalogue() map[Code]about {
	all := map[Code]about{
		NoQuorum:       {Critical, "no client can read or write until more than half of the voters run"},
		TwoLeaders:     {Critical, "their clients see different data; if both have a quorum, the writes of one side will be lost"},
		WrongEngine:    {Error, "commands would start and stop the wrong server, and the one that answers may have other settings and data"},
		DiskFull:       {Error, "a server stops when it cannot store a write; " + downWhy},
		DataCorrupt:    {Error, "the server does not start with damaged data; " + downWhy},
		MyIDMissing:    {Error, "a server does not start without its number; " + downWhy},
		MyIDWrong:      {Error, "a server with the number of another one disturbs the quorum"},
		PortInUse:      {Error, downWhy},
		ConfigInvalid:  {Error, "the server does not start with this file; " + downWhy},
		OutOfMemory:    {Error, downWhy},
		ServerFailed:   {Error, downWhy},
		ServerStopped:  {Error, downWhy},
		NotAnswering:   {Error, downWhy},
		HostDown:       {Error, downWhy},
		ServerDown:     {Error, downWhy},
		CutOff:         {Error, downWhy},
		ClientsShutOut: {Error, "applications probably cannot connect to this server either"},
		Outside:        {Error, "its clients do not see the data of the ensemble"},
		MembersDiffer:  {Error, "servers that disagree about the voters can elect two leaders"},
		DiskFilling:    {Warning, "a server stops when its disk is full"},
		SlowSync:       {Warning, "every write waits for the disks of a quorum; a slow disk delays clients, and can end their sessions"},
		NoPurge:        {Warning, "old snapshots and logs fill the disk, and then the server stops"},
		PurgeFails:     {Warning, "old snapshots and logs fill the disk, and then the server stops"},
		Lags:           {Warning, "its clients read old data, and it cannot replace the leader quickly"},
		OldEpoch:       {Error, "it does not take part in the leader's transactions, and its clients read old data"},
		RequestsWait:   {Warning, "clients wait for their answers, and lose their sessions if that takes too long"},
		NearConnLimit:  {Warning, "the server closes new connections above the limit"},
		NearFileLimit:  {Warning, "the server cannot accept clients or write files above the limit"},
		LargeData:      {Warning, "servers and clients close a connection on which a packet exceeds jute.maxbuffer"},
		ClocksDiffer:   {Warning, "times in logs and of znodes do not match between hosts"},
		CertExpires:    {Warning, "clients and servers refuse the connection when it has expired"},
		MixedVersions:  {Warning, "an upgrade that stopped halfway leaves servers that behave differently"},
		PortOpen:       {Warning, "other hosts can join elections, or change the server, without a password"},
		InventoryDiffs: {Warning, "the next zkctl install changes these hosts"},

		Flapping:        {Warning, "clients wait while there is no leader, or connect to another server"},
		SessionsExpired: {Warning, "the clients lost their ephemeral znodes, and with them locks and registrations"},
		ManyWatches:     {Warning, "watches need memory, and a client sends all of them again when it connects to another server"},
		SequenceLimit:   {Warning, "at 2147483647 the numbers of sequential children stop growing, which breaks locks and queues"},
		ManyEphemerals:  {Warning, "the end of the session deletes all of them in one transaction, which delays other clients. Apache's servers fail if it exceeds jute.maxbuffer"},

		BackupOverdue: {Error, "if the ensemble loses its data now, all writes since the last backup are lost"},
		BackupFails:   {Warning, "fewer copies of the data remain if a host or the whole ensemble is lost"},

		InventoryOutdated: {Warning, "zkctl install would undo these changes, and other findings may only follow from the old file"},
		InventoryMismatch: {Error, "commands that change hosts refuse this inventory, and other findings may be about another ensemble"},
		RunUnfinished:     {Warning, "the servers may have different settings, programs or data, and TLS or logins may be only partly in force"},
		LoginsDiffer:      {Warning, "whether a client can log in depends on the server that it connects to"},
		DataVolatile:      {Warning, "if that happens on most hosts, as after a power cut, the data are lost"},
		DataMissing:       {Error, "a server must not start without the data that it had; " + downWhy},

		CannotStart:        {Error, downWhy},
		AddressWrong:       {Error, "with this address the server cannot lead, or does not start"},
		ElectionPortClosed: {Warning, "after a restart or a broken connection, these servers may not take part in the same election"},
		Unsupervised:       {Warning, "nothing starts the server again if it crashes"},
		Unlisted:           {Warning, "zkctl does not watch, upgrade or purge this server, and its clients depend on it"},
		MigrationUndone:    {Warning, "the old server or its jobs may be started again"},
		CopyOutdated:       {Warning, "the server refuses clients with the new password, key or certificate, and still accepts the former one"},
		OldServer:          {Error, "it has outdated data or none, and serves them if it gets the client port"},
		NotExamined:        {Warning, "its disks, files, units and jobs may have faults that no finding shows"},

		ServerSwapped:    {Warning, "the server stops whenever it needs that memory, and its clients or its leader may give up on it"},
		LoginFails:       {Warning, "the application cannot use its znodes, and may report only a lost connection"},
		ClientRefused:    {Warning, "the client gets no service, and usually learns no reason"},
		RequestsRefused:  {Warning, "the application tries again and again, and cannot succeed"},
		ZnodeMissing:     {Warning, "to the application, the ensemble looks empty"},
		ClientExpires:    {Warning, "with its session, an application loses its locks, its registrations and its watches"},
		RegistrationLost: {Warning, "the application runs, but others do not find it"},
		ClientReconnects: {Warning, "requests fail with each lost connection, and many applications then give up their locks"},
		BusyClient:       {Warning, "all clients share the servers, so the others wait longer"},
		TreeGrows:        {Warning, "all znodes are in memory and in each snapshot, and long lists of children exceed what clients accept"},
		VersionLimit:     {Warning, "after 2147483647 the version is negative, which breaks applications that compare versions"},
	}
	for _, c := range condition.Codes() {
		all[Code(c)] = about{severityOf(c.Gravity()), cmp.Or(conditionWhy()[c], "the server reports it")}
	}
	return all
}

// severityOf returns the severity of the finding about a condition.
func severityOf(g condition.Gravity) Severity {
	if g == condition.Warning {
		return Warning
	}
	return Error
}

// conditionWhy says why a condition matters, which its text does not.
func conditionWhy() map[condition.Code]string {
	return map[condition.Code]string{
		condition.TreeDiffers:        "its clients would read wrong data, so it does not serve until it has copied the data of the others",
		condition.FilesGone:          "the data are lost if this process ends and no other server has them",
		condition.KeptOut:            "it has another history than the others, or another server has its id, so counting it could lose writes",
		condition.ForeignServer:      "a server with the data of another ensemble tries to join this one",
		condition.DuplicateServer:    "it does not count, but its clients get no service, and servers of Apache ZooKeeper or of earlier releases would count it",
		condition.WaitsForVoters:     "it may have lost writes, so it does not vote until it has copied the data of the others",
		condition.CertificateInvalid: "its present connections last, but it cannot make new ones, so the next election may end the service",
		condition.MemoryLow:          "all servers have the same znodes, so they may reach their limits at the same time",
		condition.MemoryFull:         "clients cannot create znodes, so they cannot take locks or register themselves",
		condition.DiskTooSmall:       "clients cannot create znodes, so they cannot take locks or register themselves",
		condition.DiskStalled:        "it cannot acknowledge writes, so the ensemble tolerates one failure less",
		condition.LinkUnsteady:       "writes through a server pause while its link to the leader is silent",
		condition.QuorumPortClosed:   "a server cannot follow a leader whose quorum port it does not reach",
		condition.ClientsDropped:     "the client sees only a lost connection, and its requests never succeed",
		openfiles.Code:               "its clients stay connected, but the clients of a server that fails cannot move to it",
		condition.GivenUp:            "writes to it would never reach the recovered ensemble, and its locks would not exclude the locks there",
		condition.TwoHistories:       "clients that reach both sides see different data, and two of them can hold the same lock",
		cgroup.Code:                  "each pause delays all requests of its clients, and the writes that wait for it. That can look like a slow disk",
		condition.DigestsUnfit:       "this server cannot notice if its data differs from the leader's",
	}
}

// Codes returns all codes, sorted.
func Codes() []Code { return slices.Sorted(maps.Keys(catalogue())) }

// Severity returns the usual severity of a code. An unknown one, from a later release, is an [Error].
func (c Code) Severity() Severity {
	if a, ok := catalogue()[c]; ok {
		return a.severity
	}
	return Error
}

// Why says why findings with this code matter.
func (c Code) Why() string { return catalogue()[c].why }
