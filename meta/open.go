package meta

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// Open opens or creates the node in o.Dir. It does not wait for a leader; a single voter elects
// itself at once (see WaitLeader). Errors: KindUnavailable (the directory is in use), KindInvalid
// (it was written by a newer release), KindNoSpace (see format.go), KindCorrupt.
func Open(o Options) (*Node, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	dir, err := datadir.Open(o.Dir, o.Disk)
	if err != nil {
		return nil, err
	}
	n, err := openNode(o, dir, (*Node).claimDirectory, (*Node).startLog)
	if kv.Damaged(err) {
		if err = disk.WriteFile(dir.FS, datadir.DamagedMarker, nil); err == nil {
			n, err = openNode(o, dir, (*Node).claimDirectory, (*Node).startLog)
		}
	}
	if err != nil {
		return nil, errors.Join(fs.E("open metadata", kindOf(err), o.Dir, err), dir.Close())
	}
	n.background.Go(func() { n.raft.Run(n.ctx) })
	n.startBackground()
	return n, nil
}

func (n *Node) startLog() error { return n.raft.Start() }

func kindOf(err error) fs.Kind {
	var e *fs.Error
	if errors.As(err, &e) {
		return e.Kind
	}
	return fs.KindOther
}

// Exists reports whether a directory holds metadata, in whatever condition.
func Exists(path string) bool { return datadir.Exists(path) }

// Promote makes the stopped node in o.Dir the only member of its partition. It is for when the
// quorum is lost for good: the voter of two nodes, or any two of three. When the node is opened
// again it serves, and others may join it.
//
// The last commits of the lost voters may be missing, because replication lags by milliseconds.
// Every entry in this node's log is treated as committed, whether it was or not. No lost node may
// ever return with its old directory, or there would be two file systems with the same ID.
//
// Errors: KindUnavailable (the directory is in use), KindNotFound (it has no metadata),
// KindNoSpace (see format.go), KindCorrupt.
func Promote(o Options) error {
	promote := func(n *Node) error { return n.raft.RecoverAsSoleVoter() }
	return withClosedDir("promote metadata", o, (*Node).claimDirectory, promote)
}

// LogEnd describes the last entry that a member has stored.
type LogEnd = raftlog.End

// ReadLogEnd returns the last entry in the directory o.Dir, by which the member to promote is
// chosen. It has the same errors as Promote.
func ReadLogEnd(o Options) (end LogEnd, err error) {
	err = withClosedDir("inspect metadata", o, func(n *Node) (err error) {
		end, err = n.raft.ReadEnd()
		return err
	})
	return end, err
}

// withClosedDir opens the directory of a node that is not running, and takes some steps.
func withClosedDir(op string, o Options, steps ...func(*Node) error) error {
	o.Streams, o.Transport, o.Join = nil, nil, false
	o = o.withDefaults()
	if !Exists(o.Dir) {
		return fs.Errorf(op, fs.KindNotFound, o.Dir, "there is no metadata")
	}
	dir, err := datadir.Open(o.Dir, nil)
	if err != nil {
		return err
	}
	n, err := openNode(o, dir, steps...)
	if err != nil {
		return errors.Join(fs.E(op, kindOf(err), o.Dir, err), dir.Close())
	}
	n.stop()
	n.scans.Abort()
	return errors.Join(n.store.Close(), dir.Close())
}

// openNode opens the store, brings it up to the newest raft snapshot, and takes some steps.
func openNode(o Options, dir *datadir.Dir, steps ...func(*Node) error) (_ *Node, err error) {
	if err := datadir.RecoverReplace(dir.FS, "state"); err != nil {
		return nil, err
	}
	for _, leftover := range []string{cutDir, rehearsalDir} { // of a crash
		if err := disk.RemoveAll(dir.FS, leftover); err != nil {
			return nil, err
		}
	}
	if o.Name, err = dir.NodeName(o.Name); err != nil {
		return nil, err
	}
	snaps, err := raftsnap.NewStore(dir.FS, "snapshots")
	if err != nil {
		return nil, err
	}
	ballast := datadir.OpenBallast(dir.FS)
	storeConfig := statestore.Config{
		BlockCache: o.BlockCache, Cache: o.Cache, Copies: o.Copies, Logger: o.Logger,
		OnNoSpace: ballast.Release, Reads: o.Reads,
	}
	store, err := statestore.Open(dir, storeConfig)
	if err != nil {
		return nil, err
	}
	n := newNode(o, store)
	n.dir, n.storeConfig = dir, storeConfig
	n.raft = raftlog.New(o.raftConfig(), raftHost{n}, dir, snaps, ballast)
	n.log = n.raft
	catchUp := func(n *Node) error { return n.raft.CatchUp() }
	for _, step := range append([]func(*Node) error{(*Node).loadPosition, catchUp, (*Node).format}, steps...) {
		if err := step(n); err != nil {
			// Close n.store, because a restore may have replaced store.
			return nil, errors.Join(err, n.store.Close())
		}
	}
	return n, nil
}
