package pipeline

import (
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// containerLoop removes empty containers and expired TTL znodes (ContainerManager.java).
func (p *Pipeline) containerLoop(cur *term) {
	if p.cfg.ContainerCheck <= 0 {
		return
	}
	for {
		select {
		case <-cur.stop:
			return
		case <-periodic.After(p.cfg.ContainerCheck):
		}
		p.mu.RLock()
		paths := p.tree.ContainerCandidates(time.Now().UnixMilli(), p.cfg.ContainerMaxNeverUsed.Milliseconds())
		chosen := p.tree.LastZxid()
		p.mu.RUnlock()
		if n := p.containersAtOnce(); n > 0 && len(paths) > n {
			paths = paths[:n]
		}
		_ = cur.do(func() { // nothing is deleted after the term has ended
			for _, path := range paths {
				p.queueWrite(prepItem{write: write{from: p.cfg.Self, Request: quorum.Request{
					Op: proto.OpDeleteContainer, Body: jute.AppendLong(jute.AppendString(nil, path), chosen)}}})
			}
		})
	}
}

// containersAtOnce returns how many znodes containerLoop may remove in one pass; 0 means no
// limit.
func (p *Pipeline) containersAtOnce() int {
	perMinute := time.Duration(p.cfg.ContainersPerMinute)
	if perMinute <= 0 {
		return 0
	}
	return int(max(perMinute*p.cfg.ContainerCheck/time.Minute, 1))
}

// deleteContainer deletes a znode that containerLoop has chosen at a zxid, unless a client has written it since.
func (p *preparer) deleteContainer(d *jute.Decoder, t *txn.Txn) (txn.Body, error) {
	path, chosen := d.String(), d.Long()
	if d.Err() != nil {
		return nil, errUnreadable
	}
	n, err := p.changes.get(path)
	if err != nil {
		return nil, err
	}
	if n.children > 0 {
		return nil, proto.ErrNotEmpty
	}
	if n.stored.Mzxid > chosen {
		return nil, proto.ErrBadVersion
	}
	if !p.oldest.has(proto.OpDeleteContainer) {
		t.Type = proto.OpDelete // it has the same body and effect
	}
	p.remove(n, t)
	return &txn.Delete{Path: path}, nil
}
