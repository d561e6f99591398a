package meta

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/wal"
)

// Damage of the store is mended from copies on other disks. Damage of the log, a lone voter mends; members of a larger partition must not: they may
// have promised what is lost.

// checkGap refuses a log that begins after what the store has. The store has all of the newest
// snapshot, whose last entries may be ones that never reach a store, such as configurations.
func (l *raftLog) checkGap(dir *datadir.Dir) error {
	first, err := l.wal.FirstIndex()
	if err != nil || first <= l.n.applied.Load()+1 {
		return err
	}
	records, err := l.snaps.Records()
	if err != nil || len(records) > 0 && first <= records[0].Index+1 {
		return err
	}
	return fs.Errorf("open metadata", fs.KindCorrupt, dir.Path(""), "the store is lost, and the log does not reach back to its last snapshot: move the directory away and bring back the newest copy with `wakefs restore`")
}

// termKey is where raft keeps its term in the stable store.
var termKey = []byte("CurrentTerm")

// storedTerm reads raft's term; 0 if it has stored none.
func (l *raftLog) storedTerm() (uint64, error) {
	term, err := l.stable.GetUint64(termKey)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return 0, nil
	}
	return term, err
}

// repairWAL replaces a damaged log by what is whole of it, if the store has all the rest.
func (l *raftLog) repairWAL(dir *datadir.Dir, damage error) error {
	applied := l.n.applied.Load()
	entries, err := wal.Salvage(l.walDir, applied)
	if err != nil {
		return fmt.Errorf("%w; what it lost is in no snapshot (%w): move %s away and bring back the newest copy with `wakefs restore`", damage, err, dir.Path(""))
	}
	term, err := l.stable.GetUint64(termKey)
	if err != nil {
		return err
	}
	if len(entries) > 0 {
		term = entries[0].Term
	}
	if err := l.snapshotOffline(term); err != nil {
		return err
	}
	if err := l.writeLog(dir, "wal.new", entries); err != nil {
		return err
	}
	if err := datadir.CloseSub(l.walDir); err != nil {
		return err
	}
	if err := datadir.Replace(dir.FS, "wal"); err != nil {
		return err
	}
	if l.walDir, err = dir.OpenSub("wal"); err != nil {
		return err
	}
	l.n.opts.Logger.Warn("the metadata log was damaged where nothing needs it any more; it is mended", "damage", damage, "kept", len(entries))
	l.wal, err = wal.Open(l.walDir, wal.Options{})
	return err
}

// writeLog makes a log of entries in a directory.
func (l *raftLog) writeLog(dir *datadir.Dir, name string, entries []*raft.Log) error {
	d, err := dir.OpenSub(name)
	if err != nil {
		return err
	}
	w, err := wal.Open(d, wal.Options{})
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

// snapshotOffline makes a snapshot for raft of the store as it is, so that no entry before is needed.
func (l *raftLog) snapshotOffline(term uint64) error {
	conf := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(l.n.opts.Name), Address: raft.ServerAddress(l.n.opts.Addr)}}}
	sink, err := l.snaps.Create(raft.SnapshotVersionMax, l.n.applied.Load(), max(term, 1), conf, 1, nil)
	if err != nil {
		return err
	}
	if err := (&checkpoint{l.n}).Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// coverStore makes a snapshot if the log ends before what the store has: it was removed. Otherwise raft would number new entries as
// if the store had them already.
func (l *raftLog) coverStore() error {
	applied := l.n.applied.Load()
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
	l.n.opts.Logger.Warn("the metadata log ends before the store; it begins anew", "log", last, "store", applied)
	return l.snapshotOffline(term)
}
