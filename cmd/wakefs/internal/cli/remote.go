package cli

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/wire"
)

// On a machine that only mounts, a command reaches the nodes with the credentials of a mount: the
// one that its path is in, or else the only file system that is mounted.

// A remoteMount is a mount of nodes on other machines.
type remoteMount struct {
	dir string
	mountpoint.Origin
}

// through is the mount whose credentials the command uses, or nil if it asks a local node.
var through *remoteMount

// nodeIsNamed reports whether the user has said which local node to ask.
func nodeIsNamed() bool { return dataFlag.Changed || os.Getenv("WAKEFS_DATA") != "" }

// hasNoNode reports whether a node was neither named nor ever started on the data directory.
func hasNoNode() bool {
	_, err := os.Stat(filepath.Join(dataDir, "node.json"))
	return !nodeIsNamed() && errors.Is(err, iofs.ErrNotExist)
}

// remoteMountAt returns nil unless this user can reach other machines as the mount at dir does.
func remoteMountAt(dir string) *remoteMount {
	if origin := mountpoint.OriginOf(dir); origin.Node != "" {
		return &remoteMount{dir, origin}
	}
	return nil
}

// onlyRemoteMount returns a mount, writable if possible, if all are of the same remote nodes.
func onlyRemoteMount() (only *remoteMount) {
	for _, dir := range mountpoint.All() {
		m := remoteMountAt(dir)
		if m == nil || only != nil && m.Origin != only.Origin {
			return nil
		}
		if only == nil || only.isReadOnly() {
			only = m
		}
	}
	return only
}

// adviceForMounts says where to run a command that has found no node, or "" if nothing is mounted.
func adviceForMounts(dirs []string) string {
	if len(dirs) == 0 {
		return ""
	}
	switch origin := mountpoint.OriginOf(dirs[0]); {
	case len(dirs) > 1:
		return "wakefs has several mounts here: run this command on a node, and name that with --data. " +
			"Only undo, log and cp also work with a path in a mount"
	case origin.Data != "":
		return fmt.Sprintf("for the file system at %s, add --data %s", dirs[0], origin.Data)
	}
	return fmt.Sprintf("the mount at %s is another user's, or paused: run this command on a node. "+
		"Only undo, log, watch and cp also work here, for root or the mount's user", dirs[0])
}

func (m *remoteMount) config() node.AttachConfig {
	return node.AttachConfig{Addr: m.Node, State: m.State}
}

func (m *remoteMount) isReadOnly() bool {
	flags, _ := mountpoint.Flags(m.dir)
	return flags&unix.MS_RDONLY != 0
}

// checkWritable refuses a change through a mount that is read-only, whatever its token allows.
func (m *remoteMount) checkWritable() error {
	if m.isReadOnly() {
		return fmt.Errorf("%s is mounted read-only: run this command on a node, such as %s", m.dir, m.Node)
	}
	return nil
}

// dial returns a client for the named call, if a mount may make that.
func (m *remoteMount) dial(ctx context.Context, name string) (*wire.Admin, error) {
	if !wire.QuotaMount.MayCall(name) {
		return nil, &exitError{exitNoNode,
			fmt.Errorf("this machine only mounts the file system, at %s: run this command on a node, such as %s", m.dir, m.Node)}
	}
	if !wire.ReadOnlyMount.MayCall(name) {
		if err := m.checkWritable(); err != nil {
			return nil, err
		}
	}

	there, err := node.Ask(ctx, m.config())
	return there, m.explain(err)
}

// explain adds to the error of a call what to do about it.
func (m *remoteMount) explain(err error) error {
	switch {
	case isUnavailable(err):
		return &exitError{exitNoNode, fmt.Errorf("the nodes of the mount at %s are unavailable: %w", m.dir, err)}
	case fs.KindOf(err) == fs.KindPermission: // the token does not allow it
		return fmt.Errorf("%w; run this command on a node, such as %s", err, m.Node)
	}
	return err
}
