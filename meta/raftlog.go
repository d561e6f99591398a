package meta

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftgate"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/statestore"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/wal"
)

// raftLog is the entryLog over hashicorp/raft.
type raftLog struct {
	n      *Node
	raft   *raft.Raft
	stable stableStore // term and vote
	walDir disk.FS     // of wal
	wal    *wal.Log
	snaps  *raftsnap.Store

	direct        directWrites
	reconfiguring sync.Mutex // held by change

	ballast  *datadir.Ballast
	lowSpace atomic.Bool // the disk is nearly full

	reclaimedIndex uint64    // applied index at the last tidy; for that goroutine
	reclaimedAt    time.Time // and its time

	opened    time.Time // this process had no lead before
	transport *transport
	gate      *raftgate.Gate
	members   *configTracker
	tail      logTail
	watchdog  diskWatchdog

	term       atomic.Uint64 // that raft has adopted in this process
	servedTerm atomic.Uint64 // in which this node served last

	diverged atomic.Bool // the store differs from the leader's, see resync.go

	sinceSnap    atomic.Int64 // bytes of entries applied since the last snapshot was asked for
	appliedBytes int64        // bytes of entries applied; for the applying goroutine
	snapshotCh   chan struct{}
	notify       chan bool         // raft's word on leading
	transfers    chan chan<- error // requests of requestTransfer
	halted       chan struct{}     // closed when raft is shut down
	stopped      raft.Future       // of that shutdown
	haltOnce     sync.Once
	done         sync.WaitGroup
	ctx          context.Context
	stop         context.CancelFunc
}

// Open opens or makes the node whose directory is o.Dir, and returns while it looks for a leader; a lone voter
// leads within a moment (see WaitLeader). Errors: KindUnavailable (the directory is in use), KindInvalid
// (it is of a newer version), KindCorrupt.
func Open(o Options) (*Node, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	dir, err := datadir.Open(o.Dir, o.Disk)
	if err != nil {
		return nil, err
	}
	n, err := openNode(o, dir, (*raftLog).start)
	if kv.Damaged(err) {
		if err = disk.WriteFile(dir.FS, datadir.DamagedMarker, nil); err == nil {
			n, err = openNode(o, dir, (*raftLog).start)
		}
	}
	if err != nil {
		return nil, errors.Join(fs.E("open metadata", kindOf(err), o.Dir, err), dir.Close())
	}
	n.startBackground()
	return n, nil
}

func kindOf(err error) fs.Kind {
	var e *fs.Error
	if errors.As(err, &e) {
		return e.Kind
	}
	return fs.KindOther
}

// openNode opens all that a node stands on and then starts it.
func openNode(o Options, dir *datadir.Dir, start func(*raftLog, *Options) error) (_ *Node, err error) {
	if err := datadir.RecoverReplace(dir.FS, "state"); err != nil {
		return nil, err
	}
	if o.Name, err = dir.NodeName(o.Name); err != nil {
		return nil, err
	}
	snaps, err := raftsnap.NewStore(dir.FS, "snapshots")
	if err != nil {
		return nil, err
	}
	spare := datadir.OpenBallast(dir.FS)
	storeConfig := statestore.Config{
		BlockCache: o.BlockCache, Cache: o.Cache, Copies: o.Copies, Logger: o.Logger,
		OnNoSpace: func() { spare.Release() },
	}
	store, err := statestore.Open(dir, storeConfig)
	if err != nil {
		return nil, err
	}
	n := newNode(o, store)
	n.dir, n.storeConfig = dir, storeConfig
	l := &raftLog{n: n, snaps: snaps, ballast: spare, snapshotCh: make(chan struct{}, 1), notify: make(chan bool, 64), opened: time.Now()}
	l.transfers, l.halted = make(chan chan<- error), make(chan struct{})
	l.members = openConfigTracker(dir.FS, o.Name)
	l.tail.grain = max(o.RetainBytes/tailMarks, 1)
	l.ctx, l.stop = context.WithCancel(context.Background())
	n.log = l
	if err := l.open(&o, dir, start); err != nil {
		return nil, errors.Join(err, n.store.Close()) // which a restore may have exchanged
	}
	return n, nil
}

// open brings the store up to the newest snapshot and starts raft.
func (l *raftLog) open(o *Options, dir *datadir.Dir, start func(*raftLog, *Options) error) (err error) {
	if err := l.CatchUp(); err != nil {
		return err
	}
	if err := l.n.format(); err != nil {
		return err
	}
	if l.stable, err = openStable(dir); err != nil {
		return err
	}
	if err = l.openWAL(dir); err == nil {
		err = start(l, o)
	}
	if err != nil {
		return errors.Join(err, l.closeStores())
	}
	return nil
}

func (l *raftLog) openWAL(dir *datadir.Dir) (err error) {
	lone := !l.members.shared
	if err := datadir.RecoverReplace(dir.FS, "wal"); err != nil {
		return err
	}
	if l.walDir, err = dir.OpenSub("wal"); err != nil {
		return err
	}
	if l.wal, err = wal.Open(l.walDir, wal.Options{}); fs.KindOf(err) == fs.KindCorrupt && lone {
		err = l.repairWAL(dir, err)
	}
	if err == nil && lone {
		err = l.coverStore()
	}
	if err == nil {
		err = l.checkGap(dir)
	}
	if err != nil {
		return err
	}
	return l.dropCovered()
}

// dropCovered drops a log that ends before the newest snapshot: a crash came between receiving that and dropping
// it. Raft will go on behind the snapshot, and a log has no gaps.
func (l *raftLog) dropCovered() error {
	last, err := l.wal.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	records, err := l.snaps.Records()
	if err != nil || len(records) == 0 || records[0].Index <= last {
		return err
	}
	return l.wal.DeleteRange(0, last)
}

func (l *raftLog) closeStores() error {
	err := l.stable.Close()
	if l.wal != nil {
		err = errors.Join(err, l.wal.Close())
	}
	return errors.Join(err, datadir.CloseSub(l.walDir))
}

// maxAppend is how many entries raft sends a member at once, and how many may wait for it to take them.
const maxAppend = 64

// raftConfig is how raft is to be.
func (l *raftLog) raftConfig(o *Options) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(o.Name)
	conf.HeartbeatTimeout, conf.ElectionTimeout = o.Election+time.Millisecond, o.Election+time.Millisecond
	conf.LeaderLeaseTimeout = o.Election
	conf.CommitTimeout = o.Election / 4 // members that do not lead need not know at once what is committed
	conf.MaxAppendEntries = maxAppend
	conf.BatchApplyCh = true // append never waits: there are never more than maxUnapplied
	conf.NoSnapshotRestoreOnStart = true
	conf.SnapshotThreshold = 8192
	conf.TrailingLogs = o.Retention
	conf.NotifyCh = l.notify
	conf.ShutdownOnRemove = false // who is out may come back
	conf.Logger = newRaftLogger(o.Logger, l.members.soleVoter.Load)
	return conf
}

func (l *raftLog) start(o *Options) error {
	conf := l.raftConfig(o)
	// No raft.LogCache before it: that counts entries, not bytes, and the kernel has what was just written.
	logs := logStore{l.wal, l}
	known, err := raft.HasExistingState(logs, l.stable, l.snaps)
	if err != nil {
		return err
	}
	if !known && o.Join {
		if err := l.members.markSharedLocked(); err != nil {
			return err
		}
		l.members.soleVoter.Store(false)
	}
	if newest, err := l.snaps.LoadNewest(); err != nil {
		return err
	} else if newest != nil {
		l.members.committed(newest.ConfigurationIndex, newest.Configuration)
	}
	if known && !l.members.shared {
		if err := l.guardSoleVoter(o); err != nil {
			return err
		}
	}
	if err := l.loadDiverged(); err != nil {
		return err
	}
	l.transport = newTransport(o, l.members, l.wal.Durable, conf.Logger)
	l.gate = raftgate.New(l.transport, &admission{l: l})
	l.transport.onEmptyMember, l.transport.onLaterTerm = l.snapshot, l.gate.StepDown
	l.snaps.OnStall, l.snaps.OnReceive = l.transport.disconnect, l.members.committed
	if err := l.startRaft(o, conf, logs, known); err != nil {
		l.gate.Close()
		l.gate.Wait()
		return errors.Join(err, l.transport.Close())
	}
	l.done.Go(l.followLeadership)
	l.done.Go(l.takeSnapshots)
	l.checkSpace()
	l.watchSpace()
	l.n.every(func() time.Duration { return o.diskTimeout / 5 }, l.watchDisk)
	if o.Peers != nil {
		l.n.every(l.n.opts.reconfigureInterval, (&reconfigurer{l: l}).reconcile)
	}
	return nil
}

func (l *raftLog) startRaft(o *Options, conf *raft.Config, logs logStore, known bool) (err error) {
	if !known && !o.Join {
		founders := o.Bootstrap
		if founders == nil {
			founders = []Peer{{o.Name, o.Addr}}
		}
		var peers raft.Configuration
		for _, p := range founders {
			peers.Servers = append(peers.Servers, raft.Server{ID: raft.ServerID(p.Name), Address: raft.ServerAddress(p.Addr)})
		}
		if err := raft.BootstrapCluster(conf, logs, l.stable, l.snaps, l.transport, peers); err != nil {
			return err
		}
	}
	if l.raft, err = raft.NewRaft(conf, &fsm{l}, logs, termStore{l.stable, l}, l.snaps, gatedTransport{l.transport, l.gate}); err != nil {
		return err
	}
	l.transport.raft.Store(l.raft)
	if !l.members.isSoleVoter(l.raft.GetConfiguration().Configuration()) {
		return nil
	}
	// There is nobody to wait for. A timeout that becomes shorter makes raft look at once whether there is a leader, and so elect this node.
	soon := l.raft.ReloadableConfig()
	soon.HeartbeatTimeout, soon.ElectionTimeout = o.Election, o.Election
	return l.raft.ReloadConfig(soon)
}

// CatchUp restores the newest snapshot if the store is older than what is in it: a crash came between
// receiving a snapshot and restoring it. It sets Node.applied.
//
// A snapshot of our own never needs that: it is a checkpoint of the store, flushed before. Its index may
// be greater than the index in it, by entries that do not reach the store, as configurations do.
func (l *raftLog) CatchUp() error {
	if err := l.n.loadPosition(); err != nil {
		return err
	}
	index := l.n.applied.Load()
	records, err := l.snaps.Records()
	if err != nil || len(records) == 0 || records[0].Applied <= index {
		return err
	}
	_, r, err := l.snaps.Open(records[0].ID)
	if err != nil {
		return err
	}
	return errors.Join(l.n.restore(r), r.Close())
}

// shutdown stops raft and releases those who wait for it. Raft has ended when the future has.
func (l *raftLog) shutdown() raft.Future {
	l.haltOnce.Do(func() {
		l.stopped = l.raft.Shutdown()
		close(l.halted)
		l.gate.Close()
	})
	return l.stopped
}

// Halt stops raft without waiting: it would go on electing this node, which can't serve.
func (l *raftLog) Halt() {
	if l.transport.raft.Load() == nil {
		return // the directory is open without raft
	}
	l.shutdown()
	go l.transport.Close() //nolint:errcheck // others notice at once
}

func (l *raftLog) Close() error {
	l.n.HandOver()
	err := l.shutdown().Error()
	l.stop()
	l.done.Wait()
	l.gate.Wait()
	return errors.Join(err, l.transport.Close(), l.closeStores())
}

// snapshot takes a raft snapshot of all that is applied.
func (l *raftLog) snapshot() error {
	if err := l.raft.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// takeSnapshots takes one whenever enough log has been written. (Raft takes them by the
// number of entries.)
func (l *raftLog) takeSnapshots() {
	for {
		select {
		case <-l.snapshotCh:
			if err := l.snapshot(); err != nil && !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				l.n.opts.Logger.Warn("metadata snapshot", "err", err)
			}
		case <-l.ctx.Done():
			return
		}
	}
}

// countApplied counts log that a restart would have to read.
func (l *raftLog) countApplied(bytes int) {
	if before := l.appliedBytes; before/spaceStep != (before+int64(bytes))/spaceStep {
		l.checkSpace()
	}
	l.appliedBytes += int64(bytes)
	if l.sinceSnap.Add(int64(bytes)) < l.n.opts.SnapshotBytes {
		return
	}
	l.sinceSnap.Store(0)
	select {
	case l.snapshotCh <- struct{}{}:
	default:
	}
}

// Exists reports whether a directory holds metadata, in whatever condition.
func Exists(path string) bool { return datadir.Exists(path) }
