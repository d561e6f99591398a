package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/lifecycle"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/mount"
)

// view is the file system as this process sees it: a client, and the kernel's mount of it if there is one.
type view struct {
	files *client.Client
	mount atomic.Pointer[mount.Mount]

	shared atomic.Bool // other mounts may change what this one shows
}

// open makes the client. Its kernel's mount may come later.
func (v *view) open(o client.Options) {
	o.Holds = func(ino fs.Ino) bool {
		m := v.mount.Load()
		return m != nil && m.Holds(ino)
	}
	o.Changed = func(c fs.Change) {
		if m := v.mount.Load(); m != nil {
			m.Changed(c)
		}
	}
	o.Prompt = func() bool {
		m := v.mount.Load()
		return m != nil && !m.DropsPages()
	}
	o.Recalled = func(list []fs.Change) {
		if m := v.mount.Load(); m != nil {
			m.Recalled(list)
		}
	}
	v.files = client.New(o)
}

// attach mounts the file system; a dead mount that a killed process left there is cleared.
func (v *view) attach(o mount.Options) error {
	if err := mount.Detach(o.Dir); err != nil {
		return err
	}
	o.Client = v.files
	m, err := mount.New(o)
	if err == nil {
		v.mount.Store(m)
	}
	return err
}

// Unmounted is closed when the mount has ended, whoever unmounted it; nil if there is none.
func (v *view) Unmounted() <-chan struct{} {
	if m := v.mount.Load(); m != nil {
		return m.Done()
	}
	return nil
}

// unmountWait is how long whoever still has files open in a mount that ends may go on.
const unmountWait = 5 * time.Second

// close unmounts and makes durable what was written.
func (v *view) close(ctx context.Context) error {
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

// mountName is the name of the session of this node's mount, the same at each start.
func (n *Node) mountName() string {
	if n.cfg.Mount == "" {
		return fs.SessionMount.Name(peers.HostName() + ", node on " + datadir.Abs(n.cfg.Data))
	}
	return fs.SessionMount.Name(peers.HostName() + ":" + n.cfg.Mount)
}

// severalMounts tells whether there are others than the one of that name. Machines that were set up alike may give theirs the same name.
func severalMounts(sessions []fs.SessionInfo, name string) bool {
	mine := 0
	for i := range sessions {
		if s := &sessions[i]; s.Keeps() {
			if mine++; s.Name != name || mine > 1 {
				return true
			}
		}
	}
	return false
}

func (n *Node) openClient(ctx context.Context) error {
	s, err := n.sessions.Await(ctx, n.mountName())
	if err != nil {
		return err
	}
	n.viewing = lifecycle.New(n.group.Context(), n.log)
	n.viewing.OnClose(func(ctx context.Context) error { return n.sessions.Close(ctx, s) })
	o := client.Options{
		Meta: s, Stripes: n.stripes, Clock: n.clock, Log: n.log.With("part", "files"), Postpones: true, Relaxed: n.cfg.Relaxed, Distant: n.router.Others, Shared: n.shared.Load,
		Ragged:   func(ino fs.Ino) { n.janitor.Load().Ragged(ino) },
		Inlined:  func(ino fs.Ino) { n.janitor.Load().Inlined(ino) },
		Released: n.functions.Released,
	}
	n.view.open(o)
	own, err := n.sessions.Open(ctx, n.group, "janitor")
	if err != nil {
		return err
	}
	keeper := client.New(client.Options{Meta: own, Stripes: n.stripes, Clock: n.clock, Log: n.log.With("part", "janitor")})
	janitor := client.NewJanitor(keeper, n.servers.All)
	janitor.SweepAfter, janitor.Busy = n.layout.SweepAfter, n.metrics.MountBusy
	n.janitor.Store(janitor)
	n.stripes.Degraded = janitor.Degraded
	n.viewing.Go(n.files.Run)
	n.group.Go(keeper.Run)
	n.group.Go(janitor.Run)
	return nil
}

func (n *Node) openMount(ctx context.Context) error {
	if n.cfg.Mount == "" {
		return nil
	}
	o := mount.Options{Dir: n.cfg.Mount, Log: n.log.With("part", "mount"), Observe: n.metrics.ObserveRequest, Suid: n.cfg.Suid, Dev: n.cfg.Dev, LocalLocks: n.cfg.LocalLocks, Hides: n.cfg.MountHides}
	o.Remote, o.Shared = n.router.Others, n.shared.Load
	if n.router.Others() {
		if err := fs.Sleep(ctx, noticed); err != nil {
			return err
		}
	}
	return n.attach(o)
}
