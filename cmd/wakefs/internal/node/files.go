package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount"
	"github.com/wakefs/wakefs/mount/frontend"
)

// mountName returns the name of the mount's session, which is stable across restarts.
func (n *Node) mountName() string {
	if n.cfg.Mount == "" {
		return fs.SessionMount.Name(wire.HostName() + ", node on " + datadir.Abs(n.cfg.Data))
	}
	return fs.SessionMount.Name(wire.HostName() + ":" + n.cfg.Mount)
}

// openClient creates the mount's client, resumes a paused mount, and starts the janitor.
func (n *Node) openClient(ctx context.Context) error {
	s, err := n.front.OpenSession(ctx, func() (fs.Meta, error) { return n.sessions.Await(ctx, n.mountName()) })
	if err != nil {
		return err
	}
	n.mountGroup = lifecycle.New(n.group.Context(), n.log)
	n.mountGroup.OnClose("the mount's session", func(ctx context.Context) error {
		if n.front.Paused() {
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
		ReadCache:    int(n.cfg.sizes().ReadCache),
	}
	n.front.Open(o)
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
	if err := n.front.ResumeMount(ctx, n.mountOptions()); err != nil {
		return err
	}
	n.mountGroup.Go("the open files", n.front.Files().Run)
	n.group.Go("the janitor", janitorFiles.Run)
	n.group.Go("the janitor", func(ctx context.Context) { janitor.Run(chunks.Abandonable(ctx)) })
	n.group.Go("the janitor", func(ctx context.Context) { n.deleteUncommitted(ctx, abandoned) })
	return nil
}

func (n *Node) mountOptions() mount.Options {
	return mount.Options{
		Dir: n.cfg.Mount, Log: n.log.With("part", "mount"), Observe: n.metrics.ObserveRequest, Suid: n.cfg.Suid,
		Dev: n.cfg.Dev, LocalLocks: n.cfg.LocalLocks, Hides: n.cfg.MountHides, Changes: &n.stripes.Waits().Requests,
		Remote: n.router.Others, Shared: n.sharing.shared.Load, Background: n.cfg.sizes().BackgroundRequests(),
	}
}

// openMount mounts the file system, if a mount point is configured and no mount was resumed.
func (n *Node) openMount(ctx context.Context) error {
	if n.cfg.Mount == "" || n.front.Keeper().Inherited() {
		return nil
	}
	if n.router.Others() {
		if err := fs.Sleep(ctx, frontend.SessionPropagation); err != nil {
			return err
		}
	}
	return n.front.Attach(n.mountOptions())
}

func (n *Node) resumeMountSession(ctx context.Context) error {
	return n.front.ResumeSession(ctx, n.router, n.mountName(), n.log)
}

// checkKeptMount replaces the probe that sends a request to the mount; see device.Conn.Keep.
func (n *Node) checkKeptMount() error {
	at, err := mount.At(n.cfg.Mount)
	if err == nil && at == "" {
		return fmt.Errorf("%s is no longer mounted", n.cfg.Mount)
	}
	return err
}

// Unmounted returns a channel that is closed when the mount ends for any reason, or nil if there is
// no mount.
func (n *Node) Unmounted() <-chan struct{} { return n.front.Unmounted() }

// PauseOnClose makes Close leave the mount to the next process, if a keeper has it.
func (n *Node) PauseOnClose() { n.front.PauseOnClose() }
