// Package mistakes repeats mistakes of operators with ensembles of three
// servers, in which some run zkctl and some Apache's server. After each
// mistake, it counts the acknowledged znodes that are left. It does the same
// with Apache's servers alone. A mixed ensemble must keep at least as many
// znodes.
//
// Ensembles with only zkctl servers are tested in test/ensemble.
package mistakes
