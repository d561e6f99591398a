package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount"
)

// unmountGrace is how long the start waits for an existing mount, which may be unmounting, to go
// away.
const unmountGrace = 2 * time.Second

// checkMountPoint fails early if the mount would fail. The mount is the last step, after the node
// has created a file system or waited for a quorum.
func (n *Node) checkMountPoint(ctx context.Context) error {
	dir := n.cfg.Mount
	if dir == "" || n.keeper.Inherited() {
		return nil
	}
	if free, err := awaitUnmount(ctx, dir); !free {
		return err
	}
	// hidden files are logged when mounting
	o := mount.Options{Dir: dir, Hides: n.cfg.MountHides, Log: slog.New(slog.DiscardHandler)}
	return o.Check()
}

// awaitUnmount fails if wakefs is mounted at dir, and stays so. A dead mount is no error, because
// the new mount replaces it, but dir is not free then.
func awaitUnmount(ctx context.Context, dir string) (free bool, err error) {
	for end := time.Now().Add(unmountGrace); ; {
		at, err := mount.At(dir)
		if err != nil || at != "" && isDead(at, time.Until(end)) {
			return false, nil
		}
		if at == "" {
			return true, nil
		}
		if time.Now().After(end) {
			return false, fs.Errorf("mount", fs.KindOther, dir,
				"already a mount point: run `wakefs umount %s` first, or choose another directory; "+
					"to resume a paused mount, name its socket with --keeper", dir)
		}
		if err := fs.Sleep(ctx, 20*time.Millisecond); err != nil {
			return false, err
		}
	}
}

// isDead reports whether the process that served a mount has exited. A live mount without a quorum
// blocks instead, hence the timeout.
func isDead(at string, wait time.Duration) bool {
	result := make(chan error, 1)
	go func() {
		var st unix.Statfs_t
		result <- unix.Statfs(at, &st)
	}()
	select {
	case err := <-result:
		return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
	case <-time.After(wait):
		return false
	}
}

// mountPath returns the mount point without symbolic links, or "". It sends no request to a mount,
// which may be paused.
func (c *Config) mountPath() string {
	if c.Mount == "" {
		return ""
	}
	if at, err := mount.At(c.Mount); err == nil && at != "" {
		return at
	}
	return datadir.Resolve(c.Mount)
}
