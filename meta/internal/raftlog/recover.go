package raftlog

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// RecoverAsSoleVoter applies the whole log, committed or not, and writes a raft snapshot whose
// configuration has only this node. It is called instead of Start, and leaves the Log closed.
func (l *Log) RecoverAsSoleVoter() error {
	if err := l.openStores(); err != nil {
		return err
	}
	l.transport = newTransport(&l.cfg, l.members, l.wal, nil)
	err := raft.RecoverCluster(l.raftConfig(), &fsm{l}, logStore{l.wal, l}, l.stable, l.snaps, l.transport, l.onlySelf())
	if failed := l.applyError(); failed != nil {
		err = failed
	}
	if err == nil {
		err = disk.RemoveAll(l.dir.FS, datadir.DivergedMarker) // no member has a better state now
	}
	return errors.Join(err, l.transport.Close(), l.closeStores())
}

// onlySelf returns the configuration in which this node is the only member.
func (l *Log) onlySelf() raft.Configuration {
	self := raft.Server{ID: raft.ServerID(l.cfg.Name), Address: raft.ServerAddress(l.cfg.Addr)}
	return raft.Configuration{Servers: []raft.Server{self}}
}

// End describes the last entry that a member has stored. Of two members, the one with the higher
// Term, or with the same Term and the higher Index, has every committed entry that the other has
// (the Raft paper, section 5.4.1). Time cannot decide that, because the leaders' clocks may differ.
type End struct {
	Term, Index uint64    // zero if the member has received nothing
	Time        time.Time // by the leader's clock; zero if the entry is only in a raft snapshot
}

// ReadEnd returns the End of the log, or that of the newest raft snapshot if the log is empty. It
// is called instead of Start, and leaves the Log closed.
func (l *Log) ReadEnd() (_ End, err error) {
	if err := l.openStores(); err != nil { // empties a log that ends before the snapshot
		return End{}, err
	}
	defer func() { err = errors.Join(err, l.closeStores()) }()
	return l.end()
}

func (l *Log) end() (End, error) {
	last, err := l.wal.LastIndex()
	if err != nil {
		return End{}, err
	}
	if last > 0 {
		var e raft.Log
		err := l.wal.GetLog(last, &e)
		return End{Term: e.Term, Index: e.Index, Time: e.AppendedAt}, err
	}
	newest, err := l.snaps.LoadNewest()
	if err != nil || newest == nil {
		return End{}, err
	}
	return End{Term: newest.Term, Index: newest.Index}, nil
}
