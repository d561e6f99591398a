package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/lifecycle"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount"
)

// frontend is a process's access to the files: a client and, optionally, its FUSE mount.
type frontend struct {
	files *client.Client
	mount atomic.Pointer[mount.Mount]

	keeper *mount.Keeper       // nil if the mount ends with the process; see keeper.go
	kept   *client.KeptSession // nil without a keeper
	pauses bool                // see PauseOnClose
	paused bool                // the mount and its session are left to the next process
}

// open creates the client. The mount may follow later.
func (v *frontend) open(o client.Options) {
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

// attach mounts the file system.
func (v *frontend) attach(o mount.Options) error {
	o.Client, o.Keeper = v.files, v.keeper
	m, err := mount.New(o)
	if err == nil {
		v.mount.Store(m)
	}
	return err
}

// Unmounted returns a channel that is closed when the mount ends for any reason, or nil if there is
// no mount.
func (v *frontend) Unmounted() <-chan struct{} {
	if m := v.mount.Load(); m != nil {
		return m.Done()
	}
	return nil
}

// unmountWait is how long an unmount waits for programs to close their files.
const unmountWait = 5 * time.Second

// close unmounts and makes all writes durable.
func (v *frontend) close(ctx context.Context) error {
	v.paused = v.pause()
	if v.paused {
		return v.closePaused(ctx)
	}
	var err error
	if m := v.mount.Load(); m != nil {
		timeout, cancel := context.WithTimeout(ctx, unmountWait)
		err = m.Close(timeout)
		cancel()
	}
	if v.files != nil {
		err = errors.Join(err, v.files.SyncAll(ctx))
	}
	return err
}

// mountName returns the name of the mount's session, which is stable across restarts.
func (n *Node) mountName() string {
	if n.cfg.Mount == "" {
		return fs.SessionMount.Name(peers.HostName() + ", node on " + datadir.Abs(n.cfg.Data))
	}
	return fs.SessionMount.Name(peers.HostName() + ":" + n.cfg.Mount)
}

// openClient creates the mount's client, resumes a paused mount, and starts the janitor.
func (n *Node) openClient(ctx context.Context) error {
	s, err := n.openSession(ctx, func() (fs.Meta, error) { return n.sessions.Await(ctx, n.mountName()) })
	if err != nil {
		return err
	}
	n.mountGroup = lifecycle.New(n.group.Context(), n.log)
	n.mountGroup.OnClose("the mount's session", func(ctx context.Context) error {
		if n.paused {
			return nil
		}
		return n.sessions.Close(ctx, s)
	})
	n.sessions.SuspendPredecessors(ctx, s)
	storing, abandoned := n.openStoring()
	// A resumed session has decided all Txs of the previous process.
	abandoned.Sessions = slices.DeleteFunc(abandoned.Sessions, func(id fs.SessionID) bool { return id == s.Session() })
	o := client.Options{
		Meta: s, Stripes: n.stripes, Clock: n.clock, Log: n.log.With("part", "files"), Postpones: true,
		Relaxed: n.cfg.Relaxed, Distant: n.router.Others, Shared: n.sharing.shared.Load, Storing: storing,
		RemoteLeader: func() bool { return n.router.Others() && !n.meta.Leads() },
		Connections:  n.router.Remote().Connections, // its own replica is not exchanged while it runs
		Ragged:       func(ino fs.Ino) { n.janitor.Load().QueueCompaction(ino) },
		Inlined:      func(ino fs.Ino) { n.janitor.Load().QueuePacking(ino) },
		ReadCache:    int(n.cfg.sizes().readCache),
	}
	n.frontend.open(o)
	own, err := n.sessions.Open(ctx, n.group, "janitor")
	if err != nil {
		return err
	}
	janitorFiles := client.New(client.Options{
		Meta: own, Stripes: n.stripes, Clock: n.clock, Log: n.log.With("part", "janitor"), Storing: storing,
	})
	janitor := client.NewJanitor(janitorFiles, n.servers.All)
	janitor.KeepsUnknown = func() bool { return n.copier.Behind() || n.grace.Lasts() }
	janitor.Busy = n.metrics.MountBusy
	janitor.MetadataShort = n.meta.ShortOfSpace
	janitor.Victims, janitor.Stranded = n.meta, n.meta.Stranded
	janitor.Inline = n.meta
	n.janitor.Store(janitor)
	n.stripes.Degraded = janitor.QueueRepair
	if err := n.resumeMount(ctx, n.mountOptions()); err != nil {
		return err
	}
	n.mountGroup.Go("the open files", n.files.Run)
	n.group.Go("the janitor", janitorFiles.Run)
	n.group.Go("the janitor", func(ctx context.Context) { janitor.Run(chunks.Abandonable(ctx)) })
	n.group.Go("the janitor", func(ctx context.Context) { n.deleteUncommitted(ctx, abandoned) })
	return nil
}

func (n *Node) mountOptions() mount.Options {
	return mount.Options{
		Dir: n.cfg.Mount, Log: n.log.With("part", "mount"), Observe: n.metrics.ObserveRequest, Suid: n.cfg.Suid,
		Dev: n.cfg.Dev, LocalLocks: n.cfg.LocalLocks, Hides: n.cfg.MountHides, Changes: &n.stripes.Waits().Requests,
		Remote: n.router.Others, Shared: n.sharing.shared.Load, Background: n.cfg.sizes().backgroundRequests(),
	}
}

// openMount mounts the file system, if a mount point is configured and no mount was resumed.
func (n *Node) openMount(ctx context.Context) error {
	if n.cfg.Mount == "" || n.keeper.Inherited() {
		return nil
	}
	if n.router.Others() {
		if err := fs.Sleep(ctx, sessionPropagation); err != nil {
			return err
		}
	}
	return n.attach(n.mountOptions())
}
