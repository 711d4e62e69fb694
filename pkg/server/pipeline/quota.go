package pipeline

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// quotas logs writes that exceed a quota, and refuses those that exceed a hard limit. Like
// Apache's servers, it considers applied transactions only: neither outstanding writes nor
// earlier operations of the same multi count.
//
// Source: ZooKeeperServer.java (checkQuota).
type quotas struct {
	enforce     bool // refuse writes that exceed a hard limit (enforceQuota)
	m           *metrics.Metrics
	log         *slog.Logger
	now         func() int64     // ms
	nextWarning map[string]int64 // by the quota's path: the time of the next warning
	warnings    [][]any          // for logWarnings
}

// warnEvery is the minimum time (ms) between two warnings about the same quota, maxWarned
// the number of quotas for which that time is remembered.
const (
	warnEvery = 60_000
	maxWarned = 1000
)

// checkData checks a write that gives the znode at path new data. It adds count znodes, and replaces old bytes.
func (p *preparer) checkData(path string, data []byte, old int, count int64) error {
	if err := checkQuotaZnode(path, data); err != nil || !p.changes.hasQuotas() {
		return err
	}
	return p.quotas.check(p.changes.tree, path, int64(len(data)-old), count)
}

// checkQuotaZnode refuses limits and usages that stop Apache's servers before 3.9.7: those of the root, and
// text that they cannot parse (PrepRequestProcessor.java, validateQuotaData).
func checkQuotaZnode(path string, data []byte) error {
	name, ok := strings.CutPrefix(path, tree.QuotaPath+"/")
	if !ok || !strings.HasSuffix(path, "/zookeeper_limits") && !strings.HasSuffix(path, "/zookeeper_stats") {
		return nil
	}
	if !strings.Contains(name, "/") || data == nil || !validQuotaText(string(data)) {
		return fmt.Errorf("%w: %s is not a valid quota", proto.ErrBadArguments, path)
	}
	return nil
}

// validQuotaText reports whether text is a list of NAME=NUMBER, as StatsTrack.java splits it.
func validQuotaText(text string) bool {
	pairs := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ';' })
	if len(pairs) > 0 && !strings.HasPrefix(text, pairs[0]) {
		return false
	}
	for _, pair := range pairs {
		parts := strings.Split(strings.TrimRight(pair, "="), "=")
		if len(parts) < 2 || parts[0] == "" {
			return false
		}
		if _, err := strconv.ParseInt(parts[1], 10, 64); err != nil && parts[1] != "" {
			return false
		}
	}
	return true
}

func (q *quotas) check(t *tree.Tree, path string, bytes, count int64) error {
	quota, ok := t.QuotaFor(path)
	if !ok || !quota.Counted {
		return nil
	}
	if err := q.compare(quota, path, "count", quota.Usage.Count, count, quota.Limit.Count, quota.Limit.CountHard); err != nil {
		return err
	}
	return q.compare(quota, path, "bytes", quota.Usage.Bytes, bytes, quota.Limit.Bytes, quota.Limit.BytesHard)
}

// compare checks one of the limits of a quota. A hard limit replaces the soft one.
func (q *quotas) compare(quota tree.Quota, path, what string, used, diff, soft, hard int64) error {
	limit, kind := soft, "soft"
	if hard > -1 {
		limit, kind = hard, "hard"
	}
	if diff == 0 || limit < 0 || used+diff <= limit {
		return nil
	}
	refuse := kind == "hard" && q.enforce
	if namespace(path) != "zookeeper" { // there, zkctl znode setquota only tries whether limits hold
		q.warn(quota.Path, "quota", quota.Path, "by", path, "kind", kind, what, used+diff, "limit", limit, "refused", refuse)
		if refuse {
			q.m.QuotaExceeded.Add(namespace(path), 1)
		}
	}
	if !refuse {
		return nil
	}
	return fmt.Errorf("%w: %s below %s would be %d, limit %d", proto.ErrQuotaExceeded, what, quota.Path, used+diff, limit)
}

// warn queues a warning for logWarnings, at most one a minute for each quota.
func (q *quotas) warn(quota string, args ...any) {
	now := q.now()
	if now < q.nextWarning[quota] {
		return
	}
	if q.nextWarning == nil || len(q.nextWarning) >= maxWarned {
		q.nextWarning = make(map[string]int64)
	}
	q.nextWarning[quota] = now + warnEvery
	q.warnings = append(q.warnings, args)
}

// logWarnings logs the queued warnings. It is called without the tree's lock, as logging
// may block.
func (q *quotas) logWarnings() {
	for _, args := range q.warnings {
		q.log.Warn("quota exceeded", args...)
	}
	q.warnings = q.warnings[:0]
}

// namespace returns the first component of a path (PathUtils.getTopNamespace).
func namespace(path string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return name
}

// QuotaUse sums up the quotas below one top-level znode. A missing limit counts as -1, as in
// Apache's metrics.
type QuotaUse struct {
	CountLimit, BytesLimit int64 // the hard limits, or the soft ones without hard limits
	Count, Bytes           int64
}

// QuotaByNamespace sums up all quotas by the first component of their paths
// (QuotaMetricsUtils.java).
func (p *Pipeline) QuotaByNamespace() map[string]QuotaUse {
	p.mu.RLock()
	list := p.tree.Quotas()
	p.mu.RUnlock()
	out := make(map[string]QuotaUse)
	for _, q := range list {
		name := namespace(q.Path)
		u := out[name]
		u.CountLimit += effectiveLimit(q.Limit.CountHard, q.Limit.Count)
		u.BytesLimit += effectiveLimit(q.Limit.BytesHard, q.Limit.Bytes)
		if q.Counted {
			u.Count += q.Usage.Count
			u.Bytes += q.Usage.Bytes
		}
		out[name] = u
	}
	return out
}

// effectiveLimit returns the hard limit if there is one, and otherwise the soft one.
func effectiveLimit(hard, soft int64) int64 {
	if hard > -1 {
		return hard
	}
	return soft
}

func (p *Pipeline) newQuotas() quotas {
	return quotas{enforce: p.cfg.EnforceQuota, m: p.m, log: p.log, now: p.monotonic}
}
