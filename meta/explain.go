package meta

import (
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// Explain tells why a chunk server has its score, and whether it gets nothing new because it is slow. Only the node that leads is told
// how the servers are; known is false for one that it has not heard of.
func (n *Node) Explain(id fs.ServerID) (r conscience.Reason, slow, known bool) {
	p, now := &n.placer, n.opts.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	r, known = p.tracker.Explain(time.Unix(0, now), id)
	return r, p.slowLocked(now)[id], known
}
