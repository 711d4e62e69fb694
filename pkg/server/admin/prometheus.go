package admin

import (
	"cmp"
	"log/slog"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/zkctl/zkctl/pkg/server/metrics"
)

// MetricsHandler serves metrics in Prometheus' text format, with the same names as Apache's
// PrometheusMetricsProvider. With runtime, it adds the metrics of the Go runtime (go_*) and
// of the process (process_*).
func MetricsHandler(m *metrics.Metrics, runtime bool, logger *slog.Logger) http.Handler {
	return collector{m, true}.handler(runtime, logger)
}

// MetricsHandlerFor is [MetricsHandler], but leaves out the metrics that name znodes unless namespaces returns true for
// the request.
func MetricsHandlerFor(m *metrics.Metrics, runtime bool, logger *slog.Logger, namespaces func(*http.Request) bool) http.Handler {
	handlers := map[bool]http.Handler{true: MetricsHandler(m, runtime, logger), false: collector{m, false}.handler(runtime, logger)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handlers[namespaces(r)].ServeHTTP(w, r) })
}

func (c collector) handler(runtime bool, logger *slog.Logger) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(c) // cannot fail: the registry is empty
	if runtime {
		r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{
		ErrorLog: promLog{cmp.Or(logger, slog.New(slog.DiscardHandler))}, ErrorHandling: promhttp.ContinueOnError,
	})
}

// promLog logs the errors of promhttp.
type promLog struct{ log *slog.Logger }

// Println implements promhttp.Logger.
func (l promLog) Println(v ...any) { l.log.Warn("metrics", "err", v) }

// collector exports [metrics.Metrics].
type collector struct {
	m          *metrics.Metrics
	namespaces bool // also those that name znodes
}

// Describe implements [prometheus.Collector]. It describes nothing, as the keys of sets are
// not known in advance.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (c collector) Collect(out chan<- prometheus.Metric) {
	if c.namespaces {
		c.m.Each(visitor(out))
	} else {
		c.m.Each(metrics.WithoutNamespaces(visitor(out)))
	}
}

// A visitor sends metrics to Prometheus.
type visitor chan<- prometheus.Metric

// desc returns the description of a metric. Its help text is its name, as in Apache.
func desc(name, key string) (*prometheus.Desc, []string) {
	if key == "" {
		return prometheus.NewDesc(name, name, nil, nil), nil
	}
	return prometheus.NewDesc(name, name, []string{"key"}, nil), []string{strings.ToValidUTF8(key, "\uFFFD")}
}

// Gauge implements [metrics.Visitor].
func (v visitor) Gauge(name, key string, value float64, _ bool) {
	d, labels := desc(name, key)
	v <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

// Counter implements [metrics.Visitor].
func (v visitor) Counter(name, key string, value int64) {
	d, labels := desc(name, key)
	v <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}

// Summary implements [metrics.Visitor].
func (v visitor) Summary(name, key string, x *metrics.Summary, advanced bool) {
	d, labels := desc(name, key)
	qs := []float64{0.5}
	if advanced {
		qs = []float64{0.5, 0.9, 0.99}
	}
	quantiles := make(map[float64]float64, len(qs))
	for i, value := range x.Quantiles(qs...) {
		quantiles[qs[i]] = value // NaN without recent values, as in Apache
	}
	v <- prometheus.MustNewConstSummary(d, uint64(x.Count()), float64(x.Sum()), quantiles, labels...)
}
