package meta

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// NewestFormat is the newest format of the metadata that this release knows.
const NewestFormat = datadir.NewestFormat

// An era says which records a leader must maintain. A release of an earlier era would damage them,
// so the era is part of the version numbers of log entries, raft snapshots, copies, backups and the
// directory. It never goes back.
type era uint32

const (
	plainEra   era = iota
	historyEra     // history has been started: format 4
	indexedEra     // the upgrade to format 5 has begun
)

func eraOf(c *state.Counters) era {
	switch {
	case c.Format >= state.FormatIndexed:
		return indexedEra
	case c.History.Mode != fs.HistoryNever:
		return historyEra
	}
	return plainEra
}

// eraOfEffects returns the era that a Tx begins, or plainEra.
func eraOfEffects(e *state.Effects) era {
	switch {
	case e.Upgraded:
		return indexedEra
	case e.History:
		return historyEra
	}
	return plainEra
}

// eraOfStream is the inverse of Node.streamVersion. A stream of an unknown version is refused when
// it is read, and must not change the directory.
func eraOfStream(v raftsnap.Version) era {
	if v < raftsnap.Plain || v > raftsnap.Newest {
		return plainEra
	}
	return era(v - raftsnap.Plain)
}

// streamVersion returns the version for a checkpoint that has already been taken.
func (n *Node) streamVersion() raftsnap.Version {
	return raftsnap.Plain + raftsnap.Version(n.fenced.Load())
}

// fenceBefore makes the releases before an era refuse this node's directory, and the raft
// snapshots, copies and backups that it makes from now on.
func (n *Node) fenceBefore(e era) error {
	if n.dir == nil || era(n.fenced.Load()) >= e {
		return nil
	}
	format := datadir.HistoryFormat
	if e == indexedEra {
		format = datadir.IndexedFormat
	}
	if err := n.dir.RaiseTo(format); err != nil {
		return err
	}
	for {
		was := n.fenced.Load()
		if n.fenced.CompareAndSwap(was, max(was, uint32(e))) {
			return nil
		}
	}
}

// fenceForStore calls fenceBefore with the era of the store.
func (n *Node) fenceForStore() error {
	c, err := state.GetCounters(n.store)
	corrupt := fs.KindOf(err) == fs.KindCorrupt && !errors.Is(err, kv.ErrIO)
	if fs.KindOf(err) == fs.KindNotFound || corrupt {
		return nil // a new store, or one that fsck will report
	}
	if err != nil {
		return err
	}
	return n.fenceBefore(eraOf(&c))
}

// FormatState says how far the metadata has been upgraded.
type FormatState struct {
	// Begun says that it has NewestFormat, which earlier releases refuse.
	Begun bool
	// Complete says that the indexes of that format have been built too.
	Complete bool
}

// Format returns the state of this node's store, whether or not the node leads.
func (n *Node) Format() (FormatState, error) {
	c, err := readStore(n, state.GetCounters)
	return FormatState{Begun: c.Format >= state.FormatIndexed, Complete: c.Indexed()}, err
}

// Upgraded reports whether the metadata has format 5, so that no earlier release can lead.
func (n *Node) Upgraded() bool {
	f, err := n.Format()
	return err == nil && f.Begun
}

// Upgrade raises the metadata to NewestFormat, and returns when its indexes are complete. There is
// no way back, so the caller must have checked that all nodes know the format. Once begun, an
// upgrade is finished by whichever node leads. Errors: KindNotLeader, KindUnavailable, and
// KindNoSpace if the metadata disk is full.
func (n *Node) Upgrade(ctx context.Context) error {
	for {
		if n.log.DiskFull() {
			return fs.Errorf("upgrade", fs.KindNoSpace, n.opts.Name,
				"the metadata disk is full; free space on it, and run `wakefs upgrade` again")
		}
		began := time.Now()
		res, err := n.propose(ctx, nil, &fs.Tx{Ops: []fs.Op{&fs.Upgrade{}}}, fs.Committed)
		if err != nil {
			return err
		}
		if res.Ops[0].ID == 0 {
			n.resumeQuotas(ctx) // the first step has asked for a new count
			return nil
		}
		if err := fs.Sleep(ctx, time.Since(began)); err != nil { // leave half of the time to programs
			return err
		}
	}
}

// resumeUpgrade finishes an upgrade that has been interrupted.
func (n *Node) resumeUpgrade(ctx context.Context) {
	if !n.Leads() {
		return
	}
	f, err := n.Format()
	if err == nil && f.Begun && !f.Complete {
		err = n.Upgrade(ctx)
	}
	if err != nil && ctx.Err() == nil {
		n.opts.Logger.Warn("the upgrade of the metadata is interrupted, and will be resumed", "err", err)
	}
}
