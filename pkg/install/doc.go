// Package install brings hosts to the state that an inventory describes. The ensemble keeps serving while it does so.
//
// Read an inventory with [inventory.Load], and pass it to [Open] in [Options], with a [Connector] for SSH and the zkctl
// executable from [OpenBinary]. [Session.Preflight] checks the hosts, and [Session.Plan] lists the changes without making
// them. [Session.Apply] makes them, and [Session.Verify] checks that the ensemble serves. Upgrades, restarts and
// the other operations each have a method whose name begins with Plan.
//
// # How it works
//
// A [Session] is the facade of the packages below internal. Data flows through them in one direction:
//
//	hosts -> gather, live -> facts -> ops -> plan -> check -> execute -> hosts
//
// Only the first and the last of these reach a host. docs/dev/design.md describes them.
//
// All changes are planned before the first one is made, and each is idempotent. After an error, the next run plans again
// from the current state and does the rest. A record beside zoo.cfg shows whether a server runs with older files than
// those on disk, so that an interrupted run's restarts are not forgotten. A [HostChange] and a [Recovery] have several
// stages, because they work with several inventories. These are checked as one plan.
package install
