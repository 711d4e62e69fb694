// Package inventory reads the YAML file that describes an ensemble. It reports invalid
// settings and returns one [Server] per host.
//
// The files of the package, in the order in which they process an inventory:
//
//	types.go     the keys of the file; their comments are also the descriptions in the JSON schema
//	tree.go      parses YAML into a tree whose nodes know their file, line and column
//	syntax.go    errors for text that is not valid YAML, with hints
//	env.go       ${NAME} and ${NAME:-default} in values
//	unset.go     values whose variables are not set, for commands that do not need them
//	merge.go     merges the trees of several files
//	decode.go    converts the tree to an [Inventory]; finds unknown keys, wrong types and values out of range
//	keys.go      checks zoo.cfg keys and their values against the table in internal/apache
//	resolve.go   applies defaults, overrides and ids; finds conflicts between servers
//	managed.go   the zoo.cfg settings and the files of tls.managed
//	apache.go    the section apache: its defaults, and conflicts with zkctl's server
//	auth.go      the section auth: its placeholders and paths; auth_check.go finds its faults
//	secret.go    references to passwords, and how they are read
//	problem.go   the format of errors and warnings
//
// All faults are reported at once, each with its position:
//
//	hosts.yaml:12:5: unknown key "dataLogdir" under paths
//	   12 |     dataLogdir: /srv/zkdatalog
//	      |     ^ did you mean dataLogDir?
//
// [Load] reads only the files that it is given, and not the environment: [Options] provides
// variables and the home directory. Passwords are read later, by [Secret.Read]. Several
// goroutines may read an [Inventory] at the same time.
package inventory
