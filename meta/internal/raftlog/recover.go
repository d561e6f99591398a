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
	l.transport = newTransport(&l.cfg, l.members, l.wal.Durable, nil)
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

// LastAppendTime returns when the last entry was made, by its leader's clock, or the zero time if
// the log is empty. It is called instead of Start, and leaves the Log closed.
func (l *Log) LastAppendTime() (time.Time, error) {
	if err := l.openStores(); err != nil {
		return time.Time{}, err
	}
	var e raft.Log
	last, err := l.wal.LastIndex()
	if err == nil && last > 0 {
		err = l.wal.GetLog(last, &e)
	}
	return e.AppendedAt, errors.Join(err, l.closeStores())
}
