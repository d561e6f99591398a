package meta

import (
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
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

// applyUpToMark applies entries up to the first that asks for a digest, and returns the others.
func (n *Node) applyUpToMark(batch []raftlog.Entry) (rest []raftlog.Entry, _ error) {
	changes := n.store.Begin()
	last, id := n.applied.Load(), n.lastEntry
	var landed []*entry
	var done []accepted
	for i, l := range batch {
		if changes.Changed(digestMarkKey) {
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
		// The leader validated its own entries of this term one after another on the very state that precedes
		// them, so what they change is known. Everyone else finds it in them, or executes them.
		if e := n.proposer.ownEntry(d.term, d.number, len(landed)); e != nil {
			n.stats.reused.Add(1)
			e.resolveDurable(nil) // those who only want it safe need not wait for the store
			for i := range e.txs {
				changes.Adopt(e.txs[i].delta)
			}
			landed = append(landed, e)
			done = append(done, e.txs...)
			continue
		}
		if d.changes {
			if err := decodeChanges(&d.rest, changes); err != nil {
				return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
			}
			continue // whom it concerns is with the leader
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
	if err := n.commitApplied(changes, last, landed); err != nil {
		n.fatal(err)
		return nil, nil
	}
	n.lastEntry = id
	if marked {
		n.startDigest()
	}
	n.notifyApplied(done)
	for _, e := range landed {
		n.proposer.entryApplied(e)
	}
	return rest, nil
}

// execute runs an entry's Txs.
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
			return nil, fmt.Errorf("a Tx that its leader accepted fails here (session %d, seq %d): %w", tx.Session, tx.Seq, err)
		}
		changes.Adopt(delta)
		out = append(out, accepted{session: tx.Session, effects: effects})
	}
	return out, d.rest.Err
}

// commitApplied writes the changes and the index they bring the store to, and takes them out of what
// is pending.
//
// The store is written without Node.mu where it can be: on a leader all that is written is pending, so whoever reads
// through what is pending does not look for it in the store. Those that read the applied state alone, key
// by key, are kept out by Node.base.
func (n *Node) commitApplied(changes *kv.Overlay, index uint64, landed []*entry) error {
	putIndex(changes, index)
	if err := n.writeStore(index); err != nil {
		return err
	}
	for _, e := range landed {
		for i := 0; i < len(e.txs); i += dropChunk {
			n.dropPending(e.txs[i:min(i+dropChunk, len(e.txs))])
		}
	}
	return nil
}

// dropChunk is how many Txs are dropped from what is pending while readers wait.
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

// notifyApplied tells what Txs did to those who wait for it.
func (n *Node) notifyApplied(txs []accepted) {
	queued, sum := 0, state.Effects{}
	for i := range txs {
		t := &txs[i]
		n.feed.Add(t.session, t.effects.Changes)
		queued += t.effects.Queued
		sum.Orphans = append(sum.Orphans, t.effects.Orphans...)
		sum.Dead += t.effects.Dead
		sum.Map = sum.Map || t.effects.Map
		sum.Missing += t.effects.Missing
	}
	if queued > 0 {
		n.invocations.wake()
	}
	if len(sum.Orphans) > 0 {
		n.reaper.Add(sum.Orphans, n.sessions.ids())
	}
	if sum.Dead > 0 {
		n.collector.Kick()
	}
	if sum.Map {
		n.placer.Kick()
	}
}
