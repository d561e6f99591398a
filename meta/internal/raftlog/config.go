package raftlog

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// configTracker follows the raft configuration. A configuration that adds a voter takes effect as
// soon as it is stored, before it is committed or applied: from then on, an entry on this node's
// disk alone is no longer committed.
type configTracker struct {
	dir   *datadir.Dir
	name  string // this node's name
	lease leaderLease

	soleVoter  atomic.Bool // this node is the only voter
	soleMember atomic.Bool // and the only member

	mu     sync.Mutex
	stored uint64 // index of the newest configuration in the log
	shared bool   // datadir.SharedMarker exists
}

func openConfigTracker(dir *datadir.Dir, name string) *configTracker {
	_, err := dir.FS.Stat(datadir.SharedMarker)
	c := &configTracker{dir: dir, name: name, shared: err == nil}
	c.lease.self = raft.ServerID(name)
	c.soleVoter.Store(!c.shared)
	c.soleMember.Store(!c.shared)
	return c
}

// isSoleVoter reports whether this node is the only voter in conf.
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

// markSharedLocked records on disk that other members vote, or will. The caller holds c.mu, or has
// not shared c yet.
func (c *configTracker) markSharedLocked() error {
	if c.shared {
		return nil
	}
	if err := c.dir.NoteMembers(); err != nil {
		return err
	}
	if err := disk.WriteFile(c.dir.FS, datadir.SharedMarker, nil); err != nil {
		return err
	}
	c.shared = true
	return nil
}

// storing is called before a configuration is written to the log.
func (c *configTracker) storing(index uint64, conf raft.Configuration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = index
	c.lease.configure(conf)
	if len(conf.Servers) > 1 {
		if err := c.dir.NoteMembers(); err != nil {
			return err
		}
		c.soleMember.Store(false)
	}
	if c.isSoleVoter(conf) {
		return nil // the others keep their votes until it is committed
	}
	c.soleVoter.Store(false)
	return c.markSharedLocked()
}

// truncated is called when the entries from an index on are deleted, or could not be written.
func (c *configTracker) truncated(from uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored >= from {
		// Trust the next committed configuration, even an older one, or raft's on election.
		c.stored = 0
	}
}

// committed is called when a configuration is committed.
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

// activateLocked makes conf the configuration in effect.
func (c *configTracker) activateLocked(conf raft.Configuration) {
	c.soleVoter.Store(c.isSoleVoter(conf))
	c.soleMember.Store(len(conf.Servers) == 1)
}

// elected is called when this node begins a term. conf is committed, unless a newer configuration
// has been stored in the meantime.
func (c *configTracker) elected(conf raft.Configuration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored == 0 {
		c.lease.configure(conf)
		c.activateLocked(conf)
	}
	if len(conf.Servers) > 1 {
		if err := c.dir.NoteMembers(); err != nil {
			return err
		}
	}
	if !c.soleVoter.Load() || !c.shared {
		return nil
	}
	if err := c.dir.FS.Remove(datadir.SharedMarker); err != nil {
		return err
	}
	c.shared = false
	return c.dir.FS.SyncDir(".")
}
