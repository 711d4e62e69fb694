package metrics

import "strings"

// WithoutNamespaces returns a visitor that passes all metrics to v, except those whose keys are the names of znodes.
func WithoutNamespaces(v Visitor) Visitor { return withoutNamespaces{v} }

type withoutNamespaces struct{ next Visitor }

func perNamespace(name string) bool { return strings.HasSuffix(name, "_per_namespace") }

// Gauge implements [Visitor].
func (w withoutNamespaces) Gauge(name, key string, v float64, whole bool) {
	if !perNamespace(name) {
		w.next.Gauge(name, key, v, whole)
	}
}

// Counter implements [Visitor].
func (w withoutNamespaces) Counter(name, key string, v int64) {
	if !perNamespace(name) {
		w.next.Counter(name, key, v)
	}
}

// Summary implements [Visitor].
func (w withoutNamespaces) Summary(name, key string, s *Summary, advanced bool) {
	if !perNamespace(name) {
		w.next.Summary(name, key, s, advanced)
	}
}
