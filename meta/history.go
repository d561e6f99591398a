package meta

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/history"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// The defaults of history.
const (
	DefaultSnapshotEvery = 15 * time.Minute
	DefaultMinAge        = 10 * time.Second // see fs.SetHistory
)

// HistoryState is the mode of history, and what it holds.
type HistoryState struct {
	Mode   fs.HistoryMode
	MinAge time.Duration
	Keep   Retention
	// GaveWay is when history was last deleted to free space, or zero.
	GaveWay time.Time

	Records       uint64 // undo records
	DataBytes     uint64 // of the stripes that only history needs
	Reclaimable   uint64 // the part of DataBytes that no named snapshot needs
	MetadataBytes uint64
}

// HistoryState returns the state of history, at the cost of a few reads. Errors: KindNotLeader,
// KindUnavailable.
func (n *Node) HistoryState() (HistoryState, error) {
	st, err := readApplied(n, historyState)
	return st, checkStoreError(n, err)
}

func historyState(r kv.Reader) (HistoryState, error) {
	c, err := state.GetCounters(r)
	if err != nil {
		return HistoryState{}, err
	}
	h := &c.History
	st := HistoryState{
		Mode: h.Mode, MinAge: time.Duration(h.MinAge), Records: h.Records,
		DataBytes: h.Retained, Reclaimable: h.Reclaimable, MetadataBytes: h.ImageBytes + h.RecordBytes,
	}
	if st.Keep, err = history.GetRetention(r); err != nil {
		return st, err
	}
	st.GaveWay, err = history.GaveWay(r)
	return st, err
}

// SetHistory sets the mode of history; see fs.SetHistory. Errors: KindNotLeader, KindUnavailable,
// KindInvalid.
func (n *Node) SetHistory(ctx context.Context, mode fs.HistoryMode, minAge time.Duration) error {
	for {
		err := n.keeper.SetMode(ctx, &fs.SetHistory{Mode: mode, MinAge: int64(minAge)})
		if fs.KindOf(err) != fs.KindConflict {
			return err
		}
		if err := n.Drain(ctx); err != nil { // the keeper has just noted a loss
			return err
		}
	}
}

// The types of SetRetention and Expiring.
type (
	Retention = history.Retention
	Expiry    = history.Expiry
)

// SetRetention sets how long automatic history is kept. Errors: KindNotLeader, KindUnavailable,
// KindInvalid, KindConflict.
func (n *Node) SetRetention(ctx context.Context, keep Retention) error {
	return n.keeper.SetRetention(ctx, keep)
}

// Expiring returns what SetRetention would delete. Errors: KindNotLeader, KindUnavailable,
// KindInvalid.
func (n *Node) Expiring(ctx context.Context, keep Retention) (e Expiry, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		e, err = n.keeper.Expiring(r, keep)
		return err
	})
	return e, err
}

// Snapshot describes a snapshot.
type Snapshot struct {
	Name      string
	Num       fs.TxNum
	Taken     time.Time
	Automatic bool
}

// Snapshots returns all snapshots, oldest first. Errors: KindNotLeader, KindUnavailable.
func (n *Node) Snapshots(ctx context.Context) (list []Snapshot, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		list, err = snapshots(r)
		return err
	})
	return list, err
}

func snapshots(r kv.Reader) (list []Snapshot, err error) {
	holds, err := state.Snapshots(r)
	for _, h := range holds {
		list = append(list, Snapshot{h.Name, h.Num, time.Unix(0, h.Time), h.Kind == state.AutomaticSnapshot})
	}
	return list, err
}

// HistoryReport is the reach and the cost of history.
type HistoryReport struct {
	HistoryState
	Every        time.Duration // between automatic snapshots
	Snapshots    []Snapshot    // oldest first
	OldestRecord time.Time     // zero if there is no undo record
	Costliest    []FileCost    // the largest first
}

// FileCost is how much of a file's former content history refers to.
type FileCost struct {
	Path  string // its present path or, if it has none, one in the past
	Bytes int64
}

// History describes history, with up to files of the files that take the most space in it. For
// those it reads all before-images. Errors: KindNotLeader, KindUnavailable.
func (n *Node) History(ctx context.Context, files int) (h HistoryReport, err error) {
	h.Every = n.opts.SnapshotEvery
	err = n.scanState(ctx, func(r kv.Reader) error {
		if h.HistoryState, err = historyState(r); err != nil {
			return err
		}
		if h.Snapshots, err = snapshots(r); err != nil {
			return err
		}
		err := state.EachHold(r, 0, ^fs.TxNum(0), false, func(hold *state.Hold) bool {
			if !hold.IsSnapshot() {
				h.OldestRecord = time.Unix(0, hold.Time)
			}
			return hold.IsSnapshot()
		})
		if err == nil && files > 0 {
			h.Costliest, err = costliest(r, files)
		}
		return err
	})
	return h, err
}

func costliest(r kv.Reader, limit int) (list []FileCost, err error) {
	files, err := state.Costliest(r, limit)
	for _, f := range files {
		path, err := state.Path(r, f.Ino)
		if fs.KindOf(err) == fs.KindNotFound {
			path, err = state.Path(r, f.Shown)
		}
		if err == nil {
			list = append(list, FileCost{path, f.Bytes})
		} else if fs.KindOf(err) != fs.KindNotFound { // otherwise it only waits to be trimmed
			return nil, err
		}
	}
	return list, err
}

// Forget removes from all snapshots and undo records every file that has, or once had, the path or
// one below it, and the former attributes of such folders. It returns how many files and folders
// that were. The present files stay. It may be repeated after an error. Errors: KindNotLeader,
// KindUnavailable, and those of fs.Purge.
func (n *Node) Forget(ctx context.Context, path string) (files int, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		files, err = history.Forget(ctx, backgroundHost{n}, r, path)
		return err
	})
	return files, err
}

// Forgettable returns how many files Forget would remove, and for the first limit of them a path
// at which each can be read. Errors: KindNotLeader, KindUnavailable.
func (n *Node) Forgettable(ctx context.Context, path string, limit int) (files int, paths []string, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		return history.Forgettable(r, path, func(_, shown fs.Ino) error {
			files++
			if len(paths) == limit {
				return nil
			}
			p, err := state.Path(r, shown)
			paths = append(paths, p)
			return err
		})
	})
	return files, paths, err
}

// auditSnapshots logs the snapshots that a Tx has made or removed with mkdir or rmdir.
func (svc *service) auditSnapshots(ctx context.Context, tx *fs.Tx) {
	audit := func(action string, parent fs.Ino, name string) {
		if parent == fs.PastIno {
			_, label := fs.ParseSessionName(svc.session().name)
			fs.Audit(ctx, svc.n.opts.Logger, action, "name", name, "mount", label, "uid", tx.Cred.UID)
		}
	}
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			audit("snapshot.create", op.Parent, op.Name)
		case *fs.Unlink:
			audit("snapshot.delete", op.Parent, op.Name)
		}
	}
}

// admitHistory is called for a valid Tx before it is accepted, with the proposer's lock held.
func (n *Node) admitHistory(s *session, tx *fs.Tx, effects *state.Effects) error {
	if effects.KeptFor == 0 || s == nil || !n.log.DiskFull() {
		return nil
	}
	if tx.OnlyRecordsUse() { // or a function could remove the file under its writer
		return nil
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	h, err := state.GetHold(n.mu.pending.View(n.store, s.id), effects.KeptFor)
	if err != nil {
		return err
	}
	return fs.Errorf("propose", fs.KindNoSpace, n.opts.Name,
		"the metadata disk is full, and snapshot %q would keep what this changes; delete that snapshot first", h.Name)
}

// readRange is like read, for a listing or the extents of an inode. In the past, these step over
// the before-images of other times, so they are read from a frozen state, without blocking writers.
func readRange[T any](ctx context.Context, svc *service, ino fs.Ino, f func(kv.Reader) (T, error)) (out T, err error) {
	if !ino.IsPast() {
		return read(ctx, svc, f)
	}
	if err := svc.ready(ctx); err != nil {
		return out, err
	}
	changes := ino == fs.PastIno || ino.Partition() == fs.TrashIno.Partition()
	run := func(r kv.Reader) (err error) { out, err = f(r); return err }
	if !changes { // a snapshot is complete as soon as it is applied
		if err := svc.n.scanApplied(ctx, run); fs.KindOf(err) != fs.KindNotFound {
			return out, err
		}
	}
	err = svc.n.scanState(ctx, run)
	return out, err
}

// scanState calls f with a frozen state that has every Tx accepted before the call. It holds no
// lock meanwhile, so f may take long and may propose Txs. Errors: KindNotLeader, KindUnavailable,
// those of f.
func (n *Node) scanState(ctx context.Context, f func(kv.Reader) error) error {
	if err := n.leaderCheck.check(ctx); err != nil {
		return err
	}
	e, err := n.proposer.flush()
	if err == nil && e != nil {
		err = e.wait(ctx)
	}
	if err != nil {
		return err
	}
	return n.scanApplied(ctx, f)
}

// scanApplied is like scanState, but does not wait for the Txs that are only accepted.
func (n *Node) scanApplied(ctx context.Context, f func(kv.Reader) error) error {
	s, err := n.beginScan(ctx)
	if err != nil {
		return err
	}
	if err = f(s); s.Interrupted() != nil {
		err = s.Interrupted() // not a failure of the store
	}
	if closed := s.Close(); closed != nil {
		err = errors.Join(err, closed)
	}
	return checkStoreError(n, err)
}
