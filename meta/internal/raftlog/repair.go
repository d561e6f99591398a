package raftlog

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// Only a single voter repairs a corrupt log. One of several voters must not, because it may have
// acknowledged the lost entries.

func (l *Log) adviseRejoin(corruption error) error {
	return fmt.Errorf("%w; the other nodes have the metadata too: move %s away, "+
		"and start this node with --join and a new token", corruption, l.dir.Path(""))
}

// replaceStable replaces a corrupt stable store with an empty one. A single voter has given its
// vote to no other, and raiseTerm restores its term.
func (l *Log) replaceStable(corruption error) (err error) {
	if l.members.shared {
		return l.adviseRejoin(corruption)
	}
	if err := l.dir.FS.Remove(boltFile); err != nil {
		return err
	}
	l.cfg.Logger.Warn("replaced a corrupt file of the metadata; no change was lost", "damage", corruption)
	l.stable, err = openStable(l.dir)
	return err
}

// raiseTerm makes the stored term at least that of the last entry. It is lower only in a new
// directory, or if the stable store was lost. Raft would then use terms again.
func (l *Log) raiseTerm() error {
	end, err := l.end()
	if err != nil {
		return err
	}
	term, err := l.storedTerm()
	if err != nil || term >= end.Term {
		return err
	}
	return l.stable.SetUint64(termKey, end.Term)
}

// checkGap refuses a log that begins after the store's applied index. It allows a gap that the
// newest snapshot covers, whose last entries may be ones that never reach a store, such as
// configurations.
func (l *Log) checkGap() error {
	first, err := l.wal.FirstIndex()
	if err != nil || first <= l.host.Applied()+1 {
		return err
	}
	records, err := l.snaps.Records()
	if err != nil || len(records) > 0 && first <= records[0].Index+1 {
		return err
	}
	return fs.Errorf("open metadata", fs.KindCorrupt, l.dir.Path(""),
		"the store is lost, and the log does not reach back to the last raft snapshot; "+
			"move the directory away and restore the newest copy with `wakefs restore`")
}

// repairWAL replaces a corrupt log with its intact end, if the store has all earlier entries.
func (l *Log) repairWAL(corruption error) error {
	if l.members.shared {
		return l.adviseRejoin(corruption)
	}
	applied := l.host.Applied()
	entries, err := wal.Salvage(l.walDir, applied)
	if err != nil {
		return fmt.Errorf("%w; the lost entries are in no raft snapshot (%w); "+
			"move %s away and restore the newest copy with `wakefs restore`", corruption, err, l.dir.Path(""))
	}
	term, err := l.storedTerm()
	if err != nil {
		return err
	}
	if len(entries) > 0 {
		term = entries[0].Term
	}
	if err := l.snapshotOffline(term); err != nil {
		return err
	}
	if err := l.writeLog("wal.new", entries); err != nil {
		return err
	}
	if err := datadir.CloseSub(l.walDir); err != nil {
		return err
	}
	if err := datadir.Replace(l.dir.FS, "wal"); err != nil {
		return err
	}
	if l.walDir, err = l.dir.OpenSub("wal"); err != nil {
		return err
	}
	l.cfg.Logger.Warn("repaired the corrupt metadata log; no change was lost", "damage", corruption, "kept", len(entries))
	l.wal, err = wal.Open(l.walDir, l.walOptions)
	return err
}

// writeLog creates a log with the given entries in a subdirectory.
func (l *Log) writeLog(name string, entries []*raft.Log) error {
	d, err := l.dir.OpenSub(name)
	if err != nil {
		return err
	}
	w, err := wal.Open(d, l.walOptions)
	if err != nil {
		return errors.Join(err, datadir.CloseSub(d))
	}
	for len(entries) > 0 && err == nil {
		n := min(len(entries), 64)
		err = w.StoreLogs(entries[:n])
		entries = entries[n:]
	}
	return errors.Join(err, w.Close(), datadir.CloseSub(d))
}

// snapshotOffline writes a raft snapshot of the store before raft is started, so that no earlier
// entry is needed.
func (l *Log) snapshotOffline(term uint64) error {
	sink, err := l.snaps.Create(raft.SnapshotVersionMax, l.host.Applied(), max(term, 1), l.onlySelf(), 1, nil)
	if err != nil {
		return err
	}
	if err := (&checkpoint{l}).Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// coverStore writes a snapshot if the log ends before the store's applied index, for example
// because it was deleted. Otherwise raft would give new entries indexes that the store skips.
func (l *Log) coverStore() error {
	applied := l.host.Applied()
	last, err := l.wal.LastIndex()
	if err != nil || last >= applied {
		return err
	}
	records, err := l.snaps.Records()
	if err != nil || len(records) > 0 && records[0].Index >= applied {
		return err
	}
	term, err := l.storedTerm()
	if err != nil {
		return err
	}
	l.cfg.Logger.Warn("the metadata log ends before the store; starting a new log", "log", last, "store", applied)
	return l.snapshotOffline(term)
}
