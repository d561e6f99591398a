package meta

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// Promote makes a node the only member there is, for the day on which the majority of the voters is lost for good: of two nodes the one that
// votes, of three any two. Its directory is o.Dir, which nobody has open; opened again afterwards it serves, and others may join it.
//
// What the lost ones had committed a moment before their end may be missing: a copy follows them by milliseconds. Whatever this node has is
// taken for committed, whether it was or not. None of the lost ones may ever come back with its old directory: there would be two file systems that say they
// are the same. Errors: KindUnavailable (it is in use), KindNotFound (there is no metadata in it), KindCorrupt.
func Promote(o Options) error {
	return withClosedDir("promote metadata", o, (*raftLog).recoverAsSoleVoter)
}

// recoverAsSoleVoter brings the store up to the end of the log and leaves a snapshot of it whose configuration has this node alone.
func (l *raftLog) recoverAsSoleVoter(o *Options) error {
	l.transport = newTransport(o, l.members, l.wal.Durable, nil)
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(o.Name), Address: raft.ServerAddress(o.Addr)}}}
	err := raft.RecoverCluster(l.raftConfig(o), &fsm{l}, logStore{l.wal, l}, l.stable, l.snaps, l.transport, alone)
	if failed := l.n.failure.Load(); failed != nil {
		err = *failed
	} else if behind := l.n.stalled.Load(); behind != nil {
		err = *behind
	}
	if err == nil {
		err = disk.RemoveAll(l.n.dir.FS, datadir.DivergedMarker) // there is no better state any more
	}
	return errors.Join(err, l.transport.Close())
}
