package meta

import (
	"errors"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Raising the format
//
// A node serves only metadata of NewestFormat. Metadata of an earlier format gets there in two
// stages:
//
//  1. Each member that opens an old directory checks that its disk has room, and then stores
//     NewestFormat in the directory, which keeps releases before 0.4.0 out (claimDirectory).
//  2. A member that is elected commits the steps of state.Raise before it serves (raiseStep). Each
//     step is a log entry, so a restarted node or another leader continues after the last one.
//
// Between the two, a member may replay an old log, or follow a leader of release 0.10.0. The raise
// changes no setting: history stays on, off or not started, and keeps its retention.

// NewestFormat is the format of the metadata that this release serves.
const NewestFormat = datadir.NewestFormat

// raiseCopies is how often the records of the raise may be on the disk at once: in the log, in the
// store, and in the old tables that a raft snapshot pins.
const raiseCopies = 3

// claimDirectory raises the format of an old directory, if the disk has room to raise the store's
// too. Errors: KindNoSpace.
func (n *Node) claimDirectory() error {
	if old, err := n.dir.IsOld(); err != nil || !old {
		return err
	}
	space, err := n.dir.FS.Space()
	if err != nil {
		return err
	}
	written, err := state.RaiseSize(n.store)
	if err != nil {
		return err
	}
	if need := raiseCopies*written + raftlog.LowMark(n.opts.Reserve, space); space.Free < need {
		return fs.Errorf("", fs.KindNoSpace, "",
			"raising the metadata to format %d needs %s free on its disk, which has %s; nothing was changed; "+
				"free space there and start again, or delete files with the release that ran before",
			NewestFormat, humanize.IBytes(need), humanize.IBytes(space.Free))
	}
	return n.dir.Raise()
}

// isNew reports whether a file system has never had a session, and so has no files.
func isNew(c *state.Counters) bool { return c.NextSession == 1 }

// raiseStep returns the log entry with the next step of the raise, or nil if none is left. The node
// is elected for the term but does not serve, and all entries are applied.
func (n *Node) raiseStep(term uint64) (entry []byte, err error) {
	c, err := readStore(n, state.GetCounters)
	if err != nil {
		return nil, err
	}
	if c.Indexed() || isNew(&c) { // openingTx gives a new file system its format
		if n.raising.Swap(false) {
			n.opts.Logger.Info("raised the format of the metadata", "format", NewestFormat)
		}
		return nil, nil
	}
	if !n.raising.Swap(true) {
		n.opts.Logger.Warn("raising the format of the metadata; files are served when that is done",
			"format", NewestFormat, "inodes", c.Inodes, "stripes", c.Stripes)
	}

	err = n.scanApplied(n.ctx, func(r kv.Reader) error {
		// Without the term's note, a step would pass for the entry of a leader that keeps no notes.
		notes, err := takeOverNotes(r, term)
		if err != nil {
			return err
		}
		changes, now := kv.NewOverlay(r), n.opts.Clock()
		if _, _, err := state.NewMachine().Apply(changes, &fs.Tx{Time: now, Ops: notes}); err != nil {
			return err
		}
		if err := state.Raise(changes, now); err != nil {
			return err
		}
		// Like the first entry of a term, a step is validated against the whole log before it.
		entry = encodeEntry(entryID{term, 1}, changes)
		return nil
	})
	return entry, err
}

var errRaising = errors.New("this node is raising the format of the metadata, and serves when that is done; retry")
