// Package frontend is a process's access to the files: a client and, optionally, its FUSE mount,
// which a keeper may hand from one process to the next. A node and a machine that only mounts both
// have one.
package frontend

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount"
)

// Heartbeat is how often a node sends a heartbeat to the leader.
const Heartbeat = time.Second

// SessionPropagation is the time until all nodes have seen a new mount's session and their kernels'
// cached entries have expired.
const SessionPropagation = Heartbeat + mount.ShortTTL

// FlushWait is how long a process that stops may take to flush its buffers.
const FlushWait = 15 * time.Second

// A Frontend is a client and, optionally, its mount. The zero value is ready for Open.
type Frontend struct {
	files *client.Client
	mount atomic.Pointer[mount.Mount]

	keeper *mount.Keeper       // nil if the mount ends with the process; see keeper.go
	kept   *client.KeptSession // nil without a keeper
	pauses bool                // see PauseOnClose
	paused bool                // the mount and its session are left to the next process
}

// Open creates the client. The mount may follow later.
func (v *Frontend) Open(o client.Options) {
	o.Holds = func(ino fs.Ino) bool {
		m := v.mount.Load()
		return m != nil && m.Holds(ino)
	}
	o.Evict = func(ino fs.Ino) {
		if m := v.mount.Load(); m != nil {
			m.Evict(ino)
		}
	}
	o.Changed = func(c fs.Change) {
		if m := v.mount.Load(); m != nil {
			m.Changed(c)
		}
	}
	o.Failed = func(ino fs.Ino) {
		if m := v.mount.Load(); m != nil {
			m.Failed(ino)
		}
	}
	o.Prompt = func() bool {
		m := v.mount.Load()
		return m != nil && !m.DropsPages()
	}
	o.Recalled = func(list []fs.Change) {
		if m := v.mount.Load(); m != nil {
			m.Invalidate(list)
		}
	}
	o.Kept = v.kept
	v.files = client.New(o)
}

// Attach mounts the file system.
func (v *Frontend) Attach(o mount.Options) error {
	o.Client, o.Keeper = v.files, v.keeper
	m, err := mount.New(o)
	if err == nil {
		v.mount.Store(m)
	}
	return err
}

// Unmounted returns a channel that is closed when the mount ends for any reason, or nil if there is
// no mount.
func (v *Frontend) Unmounted() <-chan struct{} {
	if m := v.mount.Load(); m != nil {
		return m.Done()
	}
	return nil
}

// UnmountWait is how long an unmount waits for programs to close their files.
const UnmountWait = 5 * time.Second

// Close unmounts and makes all writes durable.
func (v *Frontend) Close(ctx context.Context) error {
	v.paused = v.pause()
	if v.paused {
		return v.closePaused(ctx)
	}
	var err error
	if m := v.mount.Load(); m != nil {
		timeout, cancel := context.WithTimeout(ctx, UnmountWait)
		err = m.Close(timeout)
		cancel()
	}
	if v.files != nil {
		err = errors.Join(err, v.files.SyncAll(ctx))
	}
	return err
}

// Files returns the client, or nil before Open.
func (v *Frontend) Files() *client.Client { return v.files }

// Mount returns the mount, or nil while there is none.
func (v *Frontend) Mount() *mount.Mount { return v.mount.Load() }

// Keeper returns the keeper, or nil if the mount ends with the process.
func (v *Frontend) Keeper() *mount.Keeper { return v.keeper }

// Paused reports whether Close has left the mount and its session to the next process.
func (v *Frontend) Paused() bool { return v.paused }
