package node

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/mount"
	"github.com/wakefs/wakefs/mount/frontend"
)

// checkMountPoint fails early if the mount would fail. The mount is the last step, after the node
// has created a file system or waited for a quorum.
func (n *Node) checkMountPoint(ctx context.Context) error {
	dir := n.cfg.Mount
	if dir == "" || n.front.Keeper().Inherited() {
		return nil
	}
	if free, err := frontend.AwaitUnmount(ctx, dir); !free {
		return err
	}
	// hidden files are logged when mounting
	o := mount.Options{Dir: dir, Hides: n.cfg.MountHides, Log: slog.New(slog.DiscardHandler)}
	return o.Check()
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
