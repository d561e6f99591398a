package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"net"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount"
)

// dial returns a client for the named call: to the node that owns the data directory or, on a
// machine that only mounts, to the nodes of the mount.
func dial(ctx context.Context, name string) (*wire.Admin, error) {
	if err := findNode(); err != nil {
		return nil, err
	}
	if through != nil {
		return through.dial(ctx, name)
	}
	return admin.Dial(admin.Socket(dataDir)), nil
}

// findNode settles which node the command asks. If there is none, the error says what to do.
func findNode() error {
	if through != nil {
		return nil
	}
	err := findLocalNode()
	if errors.Is(err, iofs.ErrPermission) {
		return &exitError{
			exitNoNode, fmt.Errorf("the data directory %s belongs to another user: run this command as that user or as root",
				dataDir),
		}
	}
	if !errors.Is(err, iofs.ErrNotExist) {
		return nil
	}

	advice := howToStart(dataDir)
	if hasNoNode() {
		through = onlyRemoteMount()
		if through != nil {
			return nil
		}
		advice = cmp.Or(adviceForMounts(mountpoint.All()), advice)
	}
	return noNode(advice)
}

// findLocalNode returns the error of accessing the node's socket. If no node was named or found, it
// makes that of the system service the data directory.
func findLocalNode() error {
	err := unix.Access(admin.Socket(dataDir), unix.W_OK)
	if errors.Is(err, iofs.ErrNotExist) && !nodeIsNamed() {
		if data := serviceData(); data != "" {
			dataDir = data
			return unix.Access(admin.Socket(data), unix.W_OK)
		}
	}
	return err
}

func noNode(advice string) error {
	if pid := holderOf(dataDir); pid != "" {
		return &exitError{exitNoNode, fmt.Errorf("the node on %s takes no commands, because its process %s is starting "+
			"or stopping; its log says what it waits for", dataDir, pid)}
	}
	return &exitError{exitNoNode, fmt.Errorf("no node runs on %s (there is no %s): %s", dataDir, admin.Socket(dataDir), advice)}
}

// call sends a request to the node and decodes the response.
func call[Q, A any](ctx context.Context, method admin.Method[Q, A], request Q) (a A, err error) {
	node, err := dial(ctx, string(method))
	if err != nil {
		return a, err
	}
	defer node.Close()

	status := func(ctx context.Context) (admin.Status, error) { return admin.GetStatus.Call(ctx, node, admin.None{}) }
	defer reportStall(ctx, os.Stderr, status)()

	a, err = method.Call(ctx, node, request)
	return a, explainUnavailable(err)
}

// caller returns a function that makes a call, for the functions of package admin that read a list
// in pages.
func caller[Q, A any](ctx context.Context, method admin.Method[Q, A]) func(Q) (A, error) {
	return func(request Q) (A, error) { return call(ctx, method, request) }
}

// stream sends a request to the node and calls each for every response.
func stream[Q, A any](ctx context.Context, method admin.Stream[Q, A], request Q, each func(A) error) error {
	node, err := dial(ctx, string(method))
	if err != nil {
		return err
	}
	defer node.Close()
	return explainUnavailable(method.Each(ctx, node, request, each))
}

// isUnavailable reports whether a node does not respond, and may yet. A refusal of its release
// explains itself, and waiting does not help.
func isUnavailable(err error) bool {
	_, isRefused := errors.AsType[*wire.ReleaseError](err)
	return fs.KindOf(err) == fs.KindUnavailable && !isRefused
}

// explainUnavailable distinguishes a socket without a listener from a node that runs but cannot
// serve the request.
func explainUnavailable(err error) error {
	if through != nil {
		return through.explain(err)
	}
	if !isUnavailable(err) {
		return err
	}
	if c, dialled := net.Dial("unix", admin.Socket(dataDir)); dialled == nil {
		_ = c.Close()
		return &exitError{
			exitNoNode, fmt.Errorf("the node on %s runs, but: %w; `wakefs status --ready` explains why", dataDir, err),
		}
	}
	return &exitError{exitNoNode, fmt.Errorf("the node on %s does not respond: %w; %s", dataDir, err, howToStart(dataDir))}
}

// commandLine returns a command that a user can paste, and that reaches the same node as this one.
func commandLine(args ...string) string {
	if dataFlag != nil && dataFlag.Changed {
		args = append(args, "--data", dataDir)
	}
	return admin.CommandLine(args...)
}

// findNodeOf is findNode for a command with a path in the mount at point.
func findNodeOf(point string) error {
	err := findLocalNode()
	if err == nil || nodeIsNamed() {
		return nil
	}
	through = remoteMountAt(point)
	if through == nil && hasNoNode() {
		return noNode(adviceForMounts([]string{point}))
	}
	return nil
}

// A place is a path that the user has given.
type place struct {
	path  string // from the root of the file system
	mount string // the local mount point below which it was given, if any
}

// locate interprets a host path in a mount, or else a path from the root of the file system. The
// path need not exist.
func locate(ctx context.Context, name string) (place, error) {
	point, below, err := mountpoint.Split(name)
	relativeOutsideMounts := point == "" && !path.IsAbs(name)
	switch {
	case err != nil:
		return place{}, err
	case name == "" || relativeOutsideMounts:
		return place{}, usagef("%q is in no mount of wakefs; a path from the root of the file system begins with /", name)
	case point == "":
		return place{path: path.Clean(name)}, nil
	}
	if err := findNodeOf(point); err != nil || through != nil {
		return place{below, point}, err
	}
	status, err := call(ctx, admin.GetStatus, admin.None{})
	if err != nil {
		return place{}, err
	}
	dirs := []string{status.Mount}
	for _, m := range status.Mounts {
		_, dir, _ := strings.Cut(m.Name, ":")
		dirs = append(dirs, dir)
	}
	for _, dir := range dirs {
		if at, _ := mount.At(dir); dir != "" && at == point { // an error: it is on another machine
			return place{below, point}, nil
		}
	}
	return place{}, fmt.Errorf("the node on %s has no mount at %s: name that mount's node with --data, "+
		"or give the path from the root of the file system", dataDir, point)
}

// show returns a path of the file system as the user would give it.
func (p place) show(name string) string { return readable(path.Join(p.mount, name)) }
