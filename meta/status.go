package meta

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/placement"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// Status implements fs.Maintenance.
func (b *service) Status(ctx context.Context) (fs.MetaStatus, error) {
	if err := b.ready(ctx); err != nil {
		return fs.MetaStatus{}, err
	}
	if err := b.n.proposer.drain(ctx); err != nil { // the counters are of what is applied
		return fs.MetaStatus{}, err
	}
	return b.n.Status()
}

// Stopped is what has stopped this node for good, such as an error of its disk, until it is opened anew; nil: nothing.
func (n *Node) Stopped() error {
	if failed := n.failure.Load(); failed != nil {
		return *failed
	}
	return nil
}

// Status tells about this node, leader or not.
func (n *Node) Status() (fs.MetaStatus, error) {
	st := fs.MetaStatus{Node: n.opts.Name, Applied: n.applied.Load()}
	leader, members := n.log.Leader()
	st.Leader, st.Peers = leader.Name, members
	st.Term, st.Commit = n.log.Position()
	if failed := n.failure.Load(); failed != nil { // the store may be closed
		return st, *failed
	}
	n.storeMu.RLock()
	c, err := state.GetCounters(n.store)
	if err == nil {
		st.Sessions, err = state.Sessions(n.store)
	}
	if err == nil {
		st.System, err = state.System(n.store)
	}
	n.storeMu.RUnlock()
	if err != nil {
		return st, checkStoreError(n, err)
	}
	for i := range st.Sessions {
		if s := n.sessions.get(st.Sessions[i].ID); s != nil {
			st.Sessions[i].Seen = s.lastSeen.Load()
		}
	}
	st.Inodes, st.Stripes, st.Orphans = c.Inodes, c.Stripes, c.Orphans
	st.Dead, st.Degraded = c.Dead, c.Degraded
	return st, nil
}

// FilesOn calls f with each file that has something in certain stripes, as this node's copy of the metadata has it, until f says that it is enough.
func (n *Node) FilesOn(ctx context.Context, on func(fs.StripeID) bool, f func(fs.Ino) (more bool)) error {
	last := fs.Ino(0)
	for from := (fs.Spot{}); ; {
		n.storeMu.RLock()
		files, next, err := state.FilesOn(n.store, on, from, listBatch)
		n.storeMu.RUnlock()
		if err != nil {
			return checkStoreError(n, err)
		}
		for _, ino := range files {
			if ino != last && !f(ino) {
				return nil
			}
			last = ino
		}
		if from = next; from == (fs.Spot{}) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// Digest is a checksum of this node's state as of the entry with an index: that of any other member is the same there.
func (n *Node) Digest() (applied uint64, sum uint32, err error) {
	n.storeMu.RLock() // nothing is applied meanwhile
	defer n.storeMu.RUnlock()
	n.mu.RLock()
	defer n.mu.RUnlock()
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	err = hashState(h, n.store)
	return n.applied.Load(), h.Sum32(), err
}

// Note implements fs.Maintenance.
func (b *service) Note(ctx context.Context, name string) ([]byte, error) {
	return read(ctx, b, func(r kv.Reader) ([]byte, error) { return state.Note(r, name) })
}

// Members implements fs.Maintenance.
func (b *service) Members(ctx context.Context) ([]fs.Member, error) {
	return read(ctx, b, state.Members)
}

// ReportStatus implements fs.Maintenance.
func (b *service) ReportStatus(ctx context.Context, status []fs.ServerStatus) (fs.ClusterMap, error) {
	if err := b.ready(ctx); err != nil {
		return fs.ClusterMap{}, err
	}
	b.n.placer.Report(status)
	return b.ClusterMap(ctx)
}

// ClusterMap implements fs.Maintenance.
func (b *service) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	m, err := read(ctx, b, placement.ReadMap)
	if err != nil {
		return fs.ClusterMap{}, err
	}
	m.Scores = make([]float64, len(m.Servers))
	m.Status = make([]fs.ServerStatus, len(m.Servers))
	for i := range m.Servers {
		m.Scores[i] = b.n.placer.Score(m.Servers[i].ID)
		m.Status[i] = b.n.collector.CountAsFree(b.n.placer.Status(m.Servers[i].ID))
	}
	return m, nil
}

// StatFS implements fs.Namespace. It does not wait for what others were promised: sizes are
// of some moment anyway.
func (b *service) StatFS(ctx context.Context) (fs.StatFS, error) {
	type sizes struct {
		c state.Counters
		m fs.ClusterMap
	}
	s, err := readOwn(ctx, b, func(r kv.Reader) (s sizes, err error) {
		if s.c, err = state.GetCounters(r); err == nil {
			s.m, err = placement.ReadMap(r)
		}
		return s, err
	})
	if err != nil {
		return fs.StatFS{}, err
	}
	capacity, free := b.n.placer.Space(&s.m, b.n.collector.CountAsFree)
	return fs.StatFS{Capacity: capacity, Free: free, Inodes: s.c.Inodes}, nil
}

// Unheard is the failure reason of a chunk server that has not reported to this leader yet.
const Unheard = placement.Unheard

// Explain returns the reason for a chunk server's score, and whether it gets no new data because it
// is slow. Only the leader receives reports; known is false if the server has not sent any.
func (n *Node) Explain(id fs.ServerID) (r conscience.Reason, slow, known bool) {
	return n.placer.Explain(id)
}

// Position is the index of the last entry that this node has applied.
func (n *Node) Position() uint64 { return n.applied.Load() }

// FlushTime returns a moving average of how long an fsync of the log takes. Closing a file waits for
// one.
func (n *Node) FlushTime() time.Duration {
	if n.raft == nil {
		return 0
	}
	return n.raft.SyncTime()
}

// Low reports whether the disk of a node's directory is full, or soon will be, with the default
// Options.Reserve.
func Low(s disk.Space) bool { return raftlog.Low(defaultReserve, s) }
