package raftlog

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftgate"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// Start opens the log and starts raft. The caller then calls Run, and finally Close. If Start
// fails, the Log is closed.
func (l *Log) Start() error {
	if err := l.openStores(); err != nil {
		return err
	}
	if err := l.start(); err != nil {
		return errors.Join(err, l.closeStores())
	}
	return nil
}

// openStores opens raft's stable store and the write-ahead log, or neither.
func (l *Log) openStores() (err error) {
	l.stable, err = openStable(l.dir)
	if fs.KindOf(err) == fs.KindCorrupt {
		err = l.replaceStable(err)
	}
	if err != nil {
		return err
	}
	if err := l.openWAL(); err != nil {
		return errors.Join(err, l.closeStores())
	}
	if err := l.raiseTerm(); err != nil {
		return errors.Join(err, l.closeStores())
	}
	return nil
}

func (l *Log) openWAL() (err error) {
	soleVoter := !l.members.shared
	if err := datadir.RecoverReplace(l.dir.FS, "wal"); err != nil {
		return err
	}
	if l.walDir, err = l.dir.OpenSub("wal"); err != nil {
		return err
	}
	l.wal, err = wal.Open(l.walDir, l.walOptions)
	if fs.KindOf(err) == fs.KindCorrupt {
		err = l.repairWAL(err)
	}
	if err == nil && soleVoter {
		err = l.coverStore()
	}
	if err == nil {
		err = l.checkGap()
	}
	if err != nil {
		return err
	}
	return l.dropCovered()
}

// dropCovered deletes a log that ends before the newest snapshot. That happens after a crash
// between receiving a snapshot and truncating the log. Raft continues after the snapshot, and the
// log must not have a gap.
func (l *Log) dropCovered() error {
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

func (l *Log) closeStores() error {
	err := l.stable.Close()
	if l.wal != nil {
		err = errors.Join(err, l.wal.Close())
	}
	return errors.Join(err, datadir.CloseSub(l.walDir))
}

// maxAppend is how many entries raft sends in one request, and the length of its queue for Apply.
// See stub.go for the limit in bytes.
const maxAppend = 64

// raftConfig returns the configuration for hashicorp/raft.
func (l *Log) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(l.cfg.Name)
	conf.HeartbeatTimeout, conf.ElectionTimeout = l.cfg.Election+time.Millisecond, l.cfg.Election+time.Millisecond
	conf.LeaderLeaseTimeout = l.cfg.Election
	conf.CommitTimeout = l.cfg.Election / 4 // followers need not learn the commit index at once
	conf.MaxAppendEntries = maxAppend
	conf.BatchApplyCh = true // Append never blocks: the host has fewer than maxAppend in flight
	conf.NoSnapshotRestoreOnStart = true
	conf.SnapshotThreshold = 8192
	conf.TrailingLogs = 1 // logStore.DeleteRange retains more
	conf.NotifyCh = l.notify
	conf.ShutdownOnRemove = false // a removed member may be added again
	conf.Logger = newRaftLogger(l.cfg.Logger, l.members.soleVoter.Load)
	return conf
}

func (l *Log) start() error {
	conf := l.raftConfig()
	// No raft.LogCache: its limit is in entries, not bytes, and the page cache has the recent
	// writes.
	logs := logStore{l.wal, l}
	known, err := raft.HasExistingState(logs, l.stable, l.snaps)
	if err != nil {
		return err
	}
	if !known && l.cfg.Join {
		if err := l.members.markSharedLocked(); err != nil {
			return err
		}
		l.members.soleVoter.Store(false)
	}
	var inSnapshot raft.Configuration
	if newest, err := l.snaps.LoadNewest(); err != nil {
		return err
	} else if newest != nil {
		inSnapshot = newest.Configuration
		l.members.committed(newest.ConfigurationIndex, inSnapshot)
	}
	// The marker stays when the other voters are demoted.
	if known && (!l.members.shared || l.members.isSoleVoter(l.newestConfiguration(inSnapshot))) {
		if err := l.guardSoleVoter(); err != nil {
			return err
		}
	}
	if err := l.loadDiverged(); err != nil {
		return err
	}
	l.transport = newTransport(&l.cfg, l.members, l.wal, conf.Logger)
	l.transport.condition, l.transport.halted = l.Condition, l.halted
	l.transport.pace = l.watchdog.pace
	l.gate = raftgate.New(l.transport, &admission{l: l})
	l.transport.assembler.deliver = l.gate.Deliver
	l.transport.onEmptyMember, l.transport.onLaterTerm = l.snapshot, l.gate.StepDown
	l.snaps.OnStall, l.snaps.OnReceive = l.transport.disconnect, l.members.committed
	if err := l.startRaft(conf, logs, known); err != nil {
		l.gate.Close()
		l.gate.Wait()
		return errors.Join(err, l.transport.Close())
	}
	l.done.Go(l.followLeadership)
	l.done.Go(l.takeSnapshots)
	l.checkSpace()
	return nil
}

// bootstrap writes the first configuration, and then the term. raft.BootstrapCluster would write
// the term first. After a crash between the two, the directory would not count as new, and would
// have no voters.
func (l *Log) bootstrap(conf *raft.Config, logs logStore) error {
	founders := l.cfg.Bootstrap
	if founders == nil {
		founders = []Peer{{l.cfg.Name, l.cfg.Addr}}
	}
	var peers raft.Configuration
	for _, p := range founders {
		peers.Servers = append(peers.Servers,
			raft.Server{ID: raft.ServerID(p.Name), Address: raft.ServerAddress(p.Addr)})
	}

	if err := raft.BootstrapCluster(conf, logs, raft.NewInmemStore(), l.snaps, l.transport, peers); err != nil {
		return err
	}
	return l.raiseTerm()
}

func (l *Log) startRaft(conf *raft.Config, logs logStore, known bool) (err error) {
	if !known && !l.cfg.Join {
		if err := l.bootstrap(conf, logs); err != nil {
			return err
		}
	}
	gated := gatedTransport{l.transport, l.gate}
	if l.raft, err = raft.NewRaft(conf, &fsm{l}, logs, termStore{l.stable, l}, l.snaps, gated); err != nil {
		return err
	}
	l.transport.raft.Store(l.raft)
	if !l.members.isSoleVoter(l.raft.GetConfiguration().Configuration()) {
		return nil
	}
	// A single voter need not wait for another leader. Shortening the timeout makes raft check for
	// a leader at once, and so elect this node.
	soon := l.raft.ReloadableConfig()
	soon.HeartbeatTimeout, soon.ElectionTimeout = l.cfg.Election, l.cfg.Election
	return l.raft.ReloadConfig(soon)
}
