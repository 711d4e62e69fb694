package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/retire"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file lets all operations use what a migration has left on the hosts.

// migrationStep is the name of the steps that write the record of a migration.
const migrationStep = "migration"

// migrations has the hosts' records of a migration from Apache ZooKeeper.
type migrations struct {
	plain   []inventory.Server // as the inventory has them
	records migration.Records
	at      map[string]string // the directory of each record
	err     error             // of records that could not be read; only operations that write a zoo.cfg need them
}

// readMigrations reads the records of the servers, and gives them the settings that these add.
func (es *ensembleState) readMigrations() {
	found := migrations{plain: es.migrations.plain, records: make(migration.Records), at: make(map[string]string)}
	read := func(m *machine, v inventory.Server) {
		places := append([]inventory.Server{v}, m.inFormerConfDirs(v)...)
		if was, ok := m.renamed[v.Name]; ok {
			places = append(places, was)
		}
		for _, at := range places {
			if r := askFiles(m, "migration "+at.Paths.ConfDir, migration.Read, at); r.Phase != "" {
				found.records[v.Name], found.at[v.Name] = r, at.Paths.ConfDir
				return
			}
		}
	}
	found.err = es.hosts.try(func() { es.hosts.eachReached(read) })
	es.migrations = found
	es.applyMigrations(found.records)
}

// applyMigrations gives the servers of the session the settings of these records.
func (es *ensembleState) applyMigrations(records migration.Records) {
	fl := es.hosts
	fl.servers = records.Apply(es.migrations.plain)
	for _, m := range fl.connected() {
		for i, v := range m.servers {
			m.servers[i] = fl.servers[fl.index(v.Name)]
		}
	}
}

// withCopies returns the settings of a server with the paths that its zoo.cfg has after a migration.
func withCopies(ctx context.Context, host transport.Host, v inventory.Server) inventory.Config {
	if r, err := migration.Read(ctx, host, v); err == nil && !v.IsApache() {
		return r.WithCopies(v.Config)
	}
	return v.Config
}

// hadApache reports whether a server belongs to an ensemble that comes from Apache ZooKeeper.
func (es *ensembleState) hadApache(v inventory.Server) bool {
	return v.Apache.IsSet() || es.migrations.records.Of(v.Name, es.migrations.plain).Phase != ""
}

// migrationRecord plans the record of a server that was added after a migration, or whose zoo.cfg moves.
func (p *planner) migrationRecord(v inventory.Server) {
	found := p.state.migrations
	r, at := found.records.Of(v.Name, found.plain), found.at[v.Name]
	switch {
	case p.fail(found.err) || r.Phase == "" || at == v.Paths.ConfDir || v.IsApache():
		return
	case r.HasOld():
		p.fail(&problem.Problem{Op: "move the zoo.cfg of", On: v.Name, Err: fmt.Errorf("the way back to Apache ZooKeeper needs it in %s", at), Do: "run zkctl migrate --finish first"})
		return
	}
	if at == "" && r.Logins != "" {
		p.inheritLogins(v, r)
	}
	p.writeMigration(v, r, "keep the secret settings of Apache ZooKeeper")
}

// inherits reports whether an added server gets a file from a migrated one.
func (es *ensembleState) inherits(v inventory.Server, file string) bool {
	r := es.migrations.records.Of(v.Name, es.migrations.plain)
	return es.migrations.at[v.Name] == "" && r.Logins != "" && r.Paths[r.Logins] == file
}

// inheritLogins plans the JAAS file of an added server, as a migrated one has it now.
func (p *planner) inheritLogins(v inventory.Server, r migration.Record) {
	if !slices.ContainsFunc(v.Config, func(s inventory.Setting) bool { return s.Value == r.Paths[r.Logins] }) {
		return // the inventory no longer names the file
	}
	found := p.state.migrations
	from, _ := found.records.Source(found.plain)
	file := found.records[from.Name].Paths[r.Logins]
	data := p.hosts.connectedTo(from).read(file)
	if data == nil {
		p.fail(&problem.Problem{Op: "copy the JAAS file to", On: v.Name, Err: fmt.Errorf("%s on %s is gone", file, from.Name), Do: "put it back from another server"})
		return
	}
	p.writeCopies(v, retire.File{Path: r.Paths[r.Logins], Data: data, Meta: retire.Meta(p.m.on(), v)})
}

// writeMigration plans the record of a server. The plan does not show its content.
func (p *planner) writeMigration(v inventory.Server, r migration.Record, why string) {
	p.out.files = append(p.out.files, migration.File(v))
	p.add(v.Name, why+" in "+migration.File(v), doWriteMigration(v, r))
}

// removeMigration plans the removal of a server's record, and of the files that belong to it.
func (p *planner) removeMigration(v inventory.Server) {
	r := p.state.migrations.records[v.Name]
	if r.Phase == "" {
		return
	}
	do := doRemove(migration.Standby(v))
	for _, copied := range r.Paths { // with their directories
		if below, ok := strings.CutPrefix(copied, v.Paths.ConfDir+"/"); ok {
			top, _, _ := strings.Cut(below, "/")
			do = doAll(do, doRemoveAll(v.Paths.ConfDir+"/"+top))
		}
	}
	p.add(v.Name, "remove "+migration.File(v)+" and the copies that it lists", doAll(do, doRemove(migration.File(v))))
}
