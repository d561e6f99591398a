package frontend

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount"
)

// unmountGrace is how long the start waits for an existing mount, which may be unmounting, to go
// away.
const unmountGrace = 2 * time.Second

// AwaitUnmount fails if wakefs is mounted at dir, and stays so. A dead mount is no error, because
// the new mount replaces it, but dir is not free then.
func AwaitUnmount(ctx context.Context, dir string) (free bool, err error) {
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
