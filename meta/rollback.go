package meta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// Raft assumes that a member never forgets its term or its log; a machine that is restored from an
// older image forgets both. Among several voters it cannot win an election, and catches up like any
// late follower. A sole voter elects itself, so it asks the other members first (guardSoleVoter).
// If none answers then, they notice later that its entries are not theirs (checkHistory).

// RollbackError says that a sole voter's directory is older than what it has sent to other members.
type RollbackError struct {
	Peer       string // address of the node that is ahead
	Own, Peers uint64 // last index here and there
}

func (e *RollbackError) Error() string {
	return fmt.Sprintf("this node's metadata is older than the copy at %s (entry %d here, %d there)",
		e.Peer, e.Own, e.Peers)
}

// ForkError stops a member whose log contradicts the leader's. Its directory stays as it is.
type ForkError struct {
	Leader string // address
	Index  uint64 // of the first entry that was seen to differ
}

func (e *ForkError) Error() string {
	return fmt.Sprintf("the leader at %s has lost metadata that this node has (from entry %d on)",
		e.Leader, e.Index)
}

// Position is the index of the last entry that this node has applied.
func (n *Node) Position() uint64 { return n.applied.Load() }

// maxTermJump bounds how many terms a sole voter skips.
const maxTermJump = 1 << 20

// guardSoleVoter refuses to start if another member has entries that this log lacks. Otherwise it
// skips a random number of terms: if the directory was rolled back after all, the next term may
// have been used, and the members would take this node's new entries for those that they have.
func (l *raftLog) guardSoleVoter(o *Options) error {
	own, err := l.lastIndex()
	if err != nil {
		return err
	}
	if o.Furthest != nil {
		if index, addr := o.Furthest(); index > own {
			return &RollbackError{Peer: addr, Own: own, Peers: index}
		}
	}
	if hadMembers, err := datadir.HasNewestFormat(l.n.dir.FS); !hadMembers || err != nil {
		return err
	}
	term, err := l.storedTerm()
	if err != nil {
		return err
	}
	var random [8]byte
	if _, err := io.ReadFull(o.Random, random[:]); err != nil {
		return err
	}
	return l.stable.SetUint64(termKey, term+binary.BigEndian.Uint64(random[:])%maxTermJump)
}

// LastChange returns when the newest entry in the directory o.Dir was made, by its leader's clock;
// zero if the log is empty. Errors are those of Promote.
func LastChange(o Options) (at time.Time, err error) {
	err = withClosedDir("inspect metadata", o, func(l *raftLog, _ *Options) error {
		last, err := l.wal.LastIndex()
		if err != nil || last == 0 {
			return err
		}
		var e raft.Log
		err = l.wal.GetLog(last, &e)
		at = e.AppendedAt
		return err
	})
	return at, err
}

// withClosedDir opens a directory that no node uses, without raft, and calls use.
func withClosedDir(op string, o Options, use func(*raftLog, *Options) error) error {
	o.Streams, o.Transport, o.Join = nil, nil, false
	o = o.withDefaults()
	if !Exists(o.Dir) {
		return fs.Errorf(op, fs.KindNotFound, o.Dir, "there is no metadata")
	}
	dir, err := datadir.Open(o.Dir, nil)
	if err != nil {
		return err
	}
	n, err := openNode(o, dir, use)
	if err != nil {
		return errors.Join(fs.E(op, kindOf(err), o.Dir, err), dir.Close())
	}
	n.stop()
	n.scans.Abort()
	return errors.Join(n.log.(*raftLog).closeStores(), n.store.Close(), dir.Close())
}
