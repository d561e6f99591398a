package meta

import (
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// apply writes committed entries to the store, and skips those that it already has. The log calls
// it from one goroutine, in log order. It returns an error if it cannot make sense of an entry. An
// I/O error stops the node instead.
func (n *Node) apply(batch []raftlog.Entry) (err error) {
	for len(batch) > 0 && err == nil && n.failure.Load() == nil {
		batch, err = n.applyUpToMark(batch)
	}
	if errors.Is(err, kv.ErrIO) {
		n.fatal(err)
		return nil
	}
	return err
}

// applyUpToMark applies entries in one write of the store, up to and including the first that sets
// a digest mark or makes the write large. It returns the remaining entries.
func (n *Node) applyUpToMark(batch []raftlog.Entry) (rest []raftlog.Entry, _ error) {
	changes := n.store.Begin()
	last, id := n.applied.Load(), n.lastEntry
	var own []*entry
	var done []accepted
	for i, l := range batch {
		if changes.Changed(digestMarkKey) || changes.Size() > largeTx {
			rest = batch[i:]
			break
		}
		if l.Index <= last {
			n.stats.skipped.Add(1)
			continue
		}
		last = l.Index
		d, err := decodeEntry(l.Data)
		if err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		if d.term != l.Term {
			n.stats.stale.Add(1)
			continue
		}
		next := entryID{d.term, d.number}
		if !next.follows(id) {
			n.stats.stale.Add(1)
			n.opts.Logger.Error("a log entry is skipped because the entry before it is missing",
				"index", l.Index, "term", d.term, "number", d.number)
			continue
		}
		id = next
		n.stats.applied.Add(1)
		// The leader validated its own entries of this term on exactly the state that precedes
		// them, so it reuses the changes that it computed then. Any other entry is decoded.
		if e := n.proposer.ownEntry(d.term, d.number, len(own)); e != nil {
			n.stats.reused.Add(1)
			e.resolveDurable(nil) // durability need not wait for the store
			for i := range e.txs {
				changes.Adopt(e.txs[i].delta)
			}
			own = append(own, e)
			done = append(done, e.txs...)
			continue
		}
		if d.changes {
			if err := decodeChanges(&d.rest, changes); err != nil {
				return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
			}
			continue // no effects to announce: sessions wait at the leader
		}
		executed, err := n.execute(changes, &d)
		if err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		done = append(done, executed...)
	}
	if last == n.applied.Load() {
		return nil, nil
	}
	marked := changes.Changed(digestMarkKey)
	putEntryID(changes, last, id)
	if err := n.commitApplied(changes, last, own); err != nil {
		n.fatal(err)
		return nil, nil
	}
	n.lastEntry = id
	if marked {
		n.startDigest()
	}
	n.notifyApplied(done)
	for _, e := range own {
		for i := range e.txs {
			n.inline.Note(e.txs[i].delta)
		}
		n.proposer.entryApplied(e)
	}
	return rest, nil
}

// execute runs the Txs of an entry that a single node of release 0.10.0 or earlier logged.
func (n *Node) execute(changes *kv.Overlay, d *decodedEntry) ([]accepted, error) {
	var out []accepted
	for len(d.rest.B) > 0 && d.rest.Err == nil {
		var tx fs.Tx
		tx.Decode(&d.rest)
		if d.rest.Err != nil {
			break
		}
		delta := kv.NewOverlay(changes)
		_, effects, err := n.machine.Run(delta, &tx)
		if err != nil {
			return nil, fmt.Errorf("a Tx that the leader accepted fails on this member (session %d, seq %d): %w",
				tx.Session, tx.Seq, err)
		}
		changes.Adopt(delta)
		out = append(out, accepted{session: tx.Session, effects: effects})
	}
	return out, d.rest.Err
}

// commitApplied writes changes to the store together with their index, and then drops them from the
// pending writes.
//
// If the store allows it, it is written without Node.mu. On the leader every key being written is
// also pending, so a read through the pending writes does not look for it in the store. Reads of
// the store alone are excluded by Node.storeMu.
func (n *Node) commitApplied(changes *kv.Overlay, index uint64, own []*entry) error {
	if changes.Size() > largeTx {
		defer n.placer.Resume(n.placer.Pause())
	}
	putIndex(changes, index)
	if err := n.writeStore(index); err != nil {
		return err
	}
	for _, e := range own {
		for i := 0; i < len(e.txs); i += dropChunk {
			n.dropPending(e.txs[i:min(i+dropChunk, len(e.txs))])
		}
	}
	return nil
}

// dropChunk is how many Txs are dropped from the pending writes while readers are blocked.
const dropChunk = 64

func (n *Node) dropPending(txs []accepted) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.mu.serving {
		return
	}
	for i := range txs {
		n.mu.pending.Drop(txs[i].delta, txs[i].gen)
	}
}

func (n *Node) writeStore(index uint64) error {
	n.storeMu.Lock()
	defer n.storeMu.Unlock()
	if !n.store.ConcurrentReads() {
		n.mu.Lock()
		defer n.mu.Unlock()
	}
	if err := n.store.Commit(); err != nil {
		return err
	}
	n.applied.Store(index)
	return nil
}

// notifyApplied passes the effects of applied Txs to the change feed and the background workers.
func (n *Node) notifyApplied(txs []accepted) {
	queued, sum := 0, state.Effects{}
	for i := range txs {
		t := &txs[i]
		n.feed.Add(t.session, t.effects.Changes)
		n.feed.Add(t.session, t.effects.Released)
		queued += t.effects.Queued
		sum.Orphans = append(sum.Orphans, t.effects.Orphans...)
		sum.Dead += t.effects.Dead
		sum.Map = sum.Map || t.effects.Map
		sum.History = sum.History || t.effects.History
		sum.Missing += t.effects.Missing
	}
	if queued > 0 {
		n.invocations.wake()
	}
	if len(sum.Orphans) > 0 {
		n.reaper.Add(sum.Orphans, n.sessions.ids)
		n.collector.Expect()
	}
	if sum.Dead > 0 {
		n.collector.Expect()
		n.collector.Kick()
	}
	if sum.History {
		n.keeper.Kick()
	}
	if sum.Map {
		n.placer.Kick()
	}
}
