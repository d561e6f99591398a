package raftlog

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// configTracker is what a node knows of the other members from raft's configurations. A configuration counts from the moment in which it is stored, not
// from when it is committed or applied: if others vote from then on, what this node has on its disk alone is no longer safe.
type configTracker struct {
	disk  disk.FS
	name  string // this node's
	lease leaderLease

	soleVoter  atomic.Bool // this node is the only voter
	soleMember atomic.Bool // nor has anybody else a copy

	mu     sync.Mutex
	stored uint64 // index of the newest configuration in the log
	shared bool   // there is a sharedMark
}

func openConfigTracker(d disk.FS, name string) *configTracker {
	_, err := d.Stat(datadir.SharedMarker)
	c := &configTracker{disk: d, name: name, shared: err == nil}
	c.lease.self = raft.ServerID(name)
	c.soleVoter.Store(!c.shared)
	c.soleMember.Store(!c.shared)
	return c
}

// isSoleVoter tells whether nobody else votes.
func (c *configTracker) isSoleVoter(conf raft.Configuration) bool {
	self := false
	for _, s := range conf.Servers {
		if s.Suffrage == raft.Voter {
			if s.ID != raft.ServerID(c.name) {
				return false
			}
			self = true
		}
	}
	return self
}

// markSharedLocked says on the disk that others vote, or will. c.mu is held, or nobody else has c yet.
func (c *configTracker) markSharedLocked() error {
	if c.shared {
		return nil
	}
	if err := datadir.RaiseFormat(c.disk); err != nil {
		return err
	}
	if err := disk.WriteFile(c.disk, datadir.SharedMarker, nil); err != nil {
		return err
	}
	c.shared = true
	return nil
}

// storing takes note of a configuration that is about to be in the log.
func (c *configTracker) storing(index uint64, conf raft.Configuration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = index
	c.lease.configure(conf)
	if len(conf.Servers) > 1 {
		if err := datadir.RaiseFormat(c.disk); err != nil {
			return err
		}
		c.soleMember.Store(false)
	}
	if c.isSoleVoter(conf) {
		return nil // others may vote until it is committed
	}
	c.soleVoter.Store(false)
	return c.markSharedLocked()
}

// truncated takes note that the end of the log is gone, or was never written.
func (c *configTracker) truncated(from uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored >= from {
		c.stored = 0 // what is committed next counts, older or not, and what raft says when this node leads
	}
}

// committed takes note of a configuration that nothing can undo.
func (c *configTracker) committed(index uint64, conf raft.Configuration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if index < c.stored {
		return
	}
	if index > c.stored { // it was in the log when the node was opened
		c.stored = index
		c.lease.configure(conf)
	}
	c.activateLocked(conf)
}

// activateLocked makes a configuration the one that counts. c.mu is held.
func (c *configTracker) activateLocked(conf raft.Configuration) {
	c.soleVoter.Store(c.isSoleVoter(conf))
	c.soleMember.Store(len(conf.Servers) == 1)
}

// elected takes note that this node leads, with a configuration that is committed unless a newer one is in the log by now.
func (c *configTracker) elected(conf raft.Configuration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored == 0 {
		c.lease.configure(conf)
		c.activateLocked(conf)
	}
	if len(conf.Servers) > 1 {
		if err := datadir.RaiseFormat(c.disk); err != nil {
			return err
		}
	}
	if !c.soleVoter.Load() || !c.shared {
		return nil
	}
	if err := c.disk.Remove(datadir.SharedMarker); err != nil {
		return err
	}
	c.shared = false
	return c.disk.SyncDir(".")
}
