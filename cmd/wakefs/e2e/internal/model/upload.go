package model

import (
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// An upload makes or replaces a file, through S3 or the console.
type upload struct {
	user          *user
	path          string
	source        string // a command that prints the content
	product       func() (outcome, error)
	copyOf        string // the path of the source, if it is a copy
	sharesFolders bool   // the folders that it makes can be written by their group
	// rewrites is set if only the file's permissions count: it writes into a file that the user may
	// write, in a folder that she may not, and it refuses another user's file that she may not write.
	rewrites bool
}

// upload is act for an upload. On the twin, the user makes the folders and renames a new file to
// the path. If that replaces a file which the user may write, it has that file's owner, mode and
// ACL. Otherwise it is the user's, as after sed -i, and nobody else gains a right to read.
func (w *world) upload(up upload) error {
	old := w.tree[up.path]
	twin := w.noLinks(func() (outcome, error) { return w.uploadOnTwin(up, old) }, up.path)
	a := action{product: up.product, twin: twin, cause: overwrites, atomic: true}
	if up.copyOf != "" { // TestCopiesPassBarriers judges how far it is narrowed
		a.adjusted = []string{up.path}
	}
	err := w.act(a)
	if err != nil || !old.isFile() {
		return err
	}
	for _, u := range w.tree[up.path].readers {
		if !slices.Contains(old.readers, u) && u != up.user && u.uid != int(old.uid) {
			return faultf("rights: an upload opens a file to others", "%s reads %s", u.name, up.path)
		}
	}
	return nil
}

func (w *world) uploadOnTwin(up upload, old *entry) (outcome, error) {
	name := filepath.Join(w.twin, up.path)
	mayWrite := up.user.access(name, unix.W_OK) == nil
	isFolderClosed := up.user.access(filepath.Dir(name), unix.W_OK|unix.X_OK) != nil
	if up.rewrites && isFolderClosed && old.isFile() && up.user.access(name, unix.R_OK|unix.W_OK) == nil {
		return w.onTwin(up.user, up.source+sh(" >%s", up.path))()
	}
	if up.rewrites && old.isFile() && !mayWrite && int(old.uid) != up.user.uid {
		return w.onTwin(up.user, up.source+sh(" >%s", up.path))()
	}
	line := sh("mkdir -p %s && umask 022 && ", path.Dir(up.path)) + up.source +
		sh(" >%[1]s && mv -fT %[1]s %[2]s", path.Join(path.Dir(up.path), ".upload"), up.path)
	if up.sharesFolders {
		line = "umask 002; " + line
	}
	want, err := w.onTwin(up.user, line)()
	if err != nil || !want.ok || !old.isFile() {
		return want, err
	}
	like := old
	if !mayWrite && int(old.uid) != up.user.uid {
		like, err = scanEntry(unix.AT_FDCWD, filepath.Join(w.top(0), up.path), nil)
		if err != nil {
			return want, err
		}
		like.uid = uint32(up.user.uid)
	}
	return want, like.givePermissions(name)
}

// givePermissions gives a local file the entry's owner, mode and ACL, and no other attribute.
func (e *entry) givePermissions(name string) error {
	bare := entry{mode: e.mode, uid: e.uid, gid: e.gid, xattrs: map[string]string{accessACL: e.xattrs[accessACL]}}
	return bare.giveAttributes(name) // an empty ACL removes one that the file has inherited
}
