package install

import (
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// settingsOf returns the settings of a zoo.cfg.
func settingsOf(props []config.Property) inventory.Config {
	var all inventory.Config
	for _, p := range props { // the last line with a key is valid
		key := strings.TrimPrefix(strings.TrimSpace(p.Key), "zookeeper.")
		all = all.With(inventory.Config{{Key: key, Value: strings.TrimSpace(p.Value)}})
	}
	return all
}

// storeOf returns the key store of a server with managed TLS.
func storeOf(v inventory.Server) string { return path.Join(v.ManagedTLSDir(), authority.StoreFile) }

// usesManaged reports whether a server uses the certificates of zkctl, with the zoo.cfg on its host.
func (h hostState) usesManaged() bool {
	return h.conf.tls.Store != "" && h.conf.tls.Store == storeOf(h.current)
}

// managedTLS reports whether the inventory says that zkctl installs the certificates: its own or the operator's.
func (fl *fleet) managedTLS() bool { return fl.servers[0].TLS.ByZkctl() }

// runningLevel returns the level with which a server runs, or with which it would start.
func (es *ensembleState) runningLevel(v inventory.Server) tlsplan.Level {
	h := es.found[v.Name]
	if h.runs && es.records[v.Name].Started != nil {
		return es.records[v.Name].TLS
	}
	return h.conf.tls.Level
}

// planLevels sets the levels of the servers after this plan, and after each stage that follows it. If there is nothing to
// change, the current levels are the only ones. The levels are nil if zkctl does not manage TLS.
func (es *ensembleState) planLevels() {
	es.levels = nil
	managed := es.hosts.managedTLS()
	used := slices.ContainsFunc(es.hosts.servers, func(v inventory.Server) bool {
		return es.found[v.Name].usesManaged() || es.runningLevel(v) != tlsplan.Off && es.records[v.Name].TLS != tlsplan.Off
	})
	if !managed && !used {
		return
	}
	var servers []tlsplan.Server
	for _, v := range es.hosts.servers {
		h := es.found[v.Name]
		servers = append(servers, tlsplan.Server{Name: v.Name, Chosen: es.hosts.chosen(v), Installed: h.conf.file != "", Runs: h.runs, Level: es.runningLevel(v)})
	}
	es.levels = tlsplan.Plan(servers, managed, len(es.hosts.away) > 0)
}

// levelAt returns the level of a server in a stage of the plan. After the last stage for TLS it stays the same.
func (es *ensembleState) levelAt(v inventory.Server, stage int) tlsplan.Level {
	if len(es.levels) == 0 {
		return tlsplan.Off
	}
	return es.levels[min(stage, len(es.levels)-1)][v.Name]
}
