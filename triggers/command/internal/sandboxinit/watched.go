package sandboxinit

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// The kernel refuses a write to a read-only mount, and a name that a directory lacks, without the
// node hearing of it. These mounts send both to the node.

// MissingDir is a directory of the view. It lies below each of programDirs, and so gets the lookups
// that have failed there.
const MissingDir = "/.missing"

// programDirs are in every PATH.
var programDirs = []string{"/usr/bin", "/usr/local/bin"}

// watchPrograms puts MissingDir below programDirs. Not every machine allows an overlay there.
func watchPrograms() error {
	for _, dir := range programDirs {
		if err := mountOverlay(newRoot+dir, newRoot+MissingDir); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("overlay %s: %w", dir, err)
		}
	}
	return nil
}

// changeRootWatching is changeRoot. It then gives the node each of the paths, and covers it with
// the node's FUSE mount of it.
func changeRootWatching(paths []string) error {
	if len(paths) == 0 {
		return changeRoot()
	}
	device, err := openFUSE() // the new root lacks it
	if err != nil {
		return err
	}
	defer unix.Close(device)
	if err := changeRoot(); err != nil {
		return err
	}

	var passed []string
	for _, at := range paths {
		err := passTree(at)
		if err == nil {
			passed = append(passed, at)
		} else if err != unix.ENOENT && err != unix.ELOOP { // only a path below another bind can be so
			return fmt.Errorf("%s: %w", at, err)
		}
	}

	const staging = "/dev"
	if err := mountFUSE(device, staging, 0, Message{Watched: true}); err != nil {
		return err
	}
	for i, at := range passed {
		if err := unix.Mount(fmt.Sprint(staging, "/", i), at, "", unix.MS_BIND, ""); err != nil {
			return &os.PathError{Op: "bind", Path: at, Err: err}
		}
	}
	return unix.Unmount(staging, unix.MNT_DETACH)
}

func passTree(at string) error {
	tree, err := copyTree(at, false)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	return Message{Tree: at}.send(tree)
}
