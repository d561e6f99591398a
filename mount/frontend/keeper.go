package frontend

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount"
)

// A takeover has these steps, of which only the first runs if no mount is paused:
//
//  1. DialKeeper, before anything uses the mount point.
//  2. ResumeSession, as soon as there is a leader, where other mounts may wait for the locks.
//  3. ResumeMount, before the client releases orphans and before functions see files as closed.

// DialKeeper connects to the keeper at socket, if that is not empty.
func (v *Frontend) DialKeeper(ctx context.Context, socket, dir string, log *slog.Logger) (err error) {
	if socket == "" {
		return nil
	}
	if dir == "" {
		mount.EndPaused(ctx, socket, log.With("part", "mount"))
		return nil
	}
	v.keeper, err = mount.DialKeeper(ctx, socket, dir, log.With("part", "mount"))
	return err
}

// StartContext returns the context for the rest of a start. A takeover outlasts ctx for a while,
// because only it can store the writes that a crash has left in the keeper's memory.
func (v *Frontend) StartContext(ctx context.Context) context.Context {
	if !v.keeper.Inherited() {
		return ctx
	}
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(FlushWait, cancel) })
	return later
}

// ResumeSession continues the session of a paused mount, if there is one.
func (v *Frontend) ResumeSession(ctx context.Context, service client.Resumer, name string, log *slog.Logger) (err error) {
	if !v.keeper.Inherited() {
		return nil
	}
	v.kept, err = client.ResumeSession(ctx, service, name, v.keeper.Memory(), log.With("part", "metadata"))
	switch fs.KindOf(err) {
	case fs.KindStale, fs.KindCorrupt, fs.KindReadOnly: // the last after a change of token
		return v.keeper.Abandon(err)
	}
	return err
}

// OpenSession returns the resumed session, or else one from open.
func (v *Frontend) OpenSession(ctx context.Context, open func() (fs.Meta, error)) (fs.Meta, error) {
	if v.kept != nil {
		return v.kept, nil
	}
	s, err := open()
	if err != nil || v.keeper == nil {
		return s, err
	}
	if v.kept, err = client.NewKeptSession(ctx, s, v.keeper.Memory()); err != nil {
		return nil, err // the session expires
	}
	return v.kept, nil
}

// ResumeMount serves a paused mount again, if there is one.
func (v *Frontend) ResumeMount(ctx context.Context, o mount.Options) error {
	if !v.keeper.Inherited() {
		return nil
	}
	o.Client, o.Keeper = v.files, v.keeper
	m, err := mount.Resume(ctx, o)
	v.mount.Store(m)
	return err
}

// PauseOnClose makes Close leave the mount and its session to the next process, if a keeper has
// them. The process must then exit.
func (v *Frontend) PauseOnClose() { v.pauses = true }

// KeepInherited is PauseOnClose for a process that has failed to start. A mount of its own ends.
func (v *Frontend) KeepInherited() { v.pauses = v.keeper.Inherited() }

// pause reports whether the mount is left to the next process.
func (v *Frontend) pause() bool {
	if m := v.mount.Load(); m != nil {
		return v.pauses && m.Pause()
	}
	return v.pauses && v.keeper.Inherited()
}

// keepOpenWait limits how long a pause waits for the leader to record the open files. The other
// nodes may be stopping too.
const keepOpenWait = 2 * time.Second

// closePaused is close after a successful pause. It stores the buffered writes, because there may
// be no next process.
func (v *Frontend) closePaused(ctx context.Context) error {
	defer v.keeper.Memory().Freeze()
	if v.mount.Load() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, FlushWait)
	defer cancel()
	if err := v.files.SyncAll(ctx); err != nil {
		return fmt.Errorf("the last writes are only in the keeper's memory; "+
			"start again before its timeout to store them: %w", err)
	}
	ctx, cancel = context.WithTimeout(ctx, keepOpenWait)
	defer cancel()
	v.files.ReturnKeptLocks(ctx)
	v.files.KeepOpenFiles(ctx)
	return nil
}

// CloseKeeper is the last step of a process. One that has paused its mount must exit instead.
func (v *Frontend) CloseKeeper() {
	if v.keeper != nil && (!v.paused || v.mount.Load() == nil) {
		v.keeper.Close()
	}
}
