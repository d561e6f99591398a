package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount"
)

// leavesWithin is how long a mount that is at this node's mount point may take to go, as one that was just told to end.
const leavesWithin = time.Second

// vacant tells at the beginning what would keep the node from mounting at the end of its start, when it has made a file system or waited for others.
func (n *Node) vacant(ctx context.Context) error {
	dir := n.cfg.Mount
	if dir == "" {
		return nil
	}
	for end := time.Now().Add(leavesWithin); ; {
		at, err := mount.At(dir)
		if err != nil || at != "" && isDead(at, time.Until(end)) {
			return nil // which is taken away before this one mounts
		}
		if at == "" {
			break
		}
		if time.Now().After(end) {
			return fs.Errorf("mount", fs.KindOther, dir, "something is mounted there already: `wakefs umount %s` first, or choose another directory", dir)
		}
		if err := fs.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	o := mount.Options{Dir: dir, Hides: n.cfg.MountHides, Log: slog.New(slog.DiscardHandler)} // what is hidden the log is told when it is
	return o.Check()
}

// isDead tells whether the process that served a mount has ended. One whose nodes are away answers nobody.
func isDead(at string, wait time.Duration) bool {
	answer := make(chan error, 1)
	go func() {
		var st unix.Statfs_t
		answer <- unix.Statfs(at, &st)
	}()
	select {
	case err := <-answer:
		return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
	case <-time.After(wait):
		return false
	}
}
