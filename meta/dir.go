package meta

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
)

// A node's directory:
//
//	FORMAT      the version of all this, in decimal
//	LOCK        locked while a process uses the directory; holds its pid
//	NAME        the node's name among the members; where it is missing, it is firstName
//	shared      is there if others vote too, see company
//	diverged    is there if the store must be replaced by a raft snapshot, see resync.go
//	raft.db     term, vote
//	wal/        the raft log
//	state/      the state store
//	snapshots/  raft's snapshots, see snapshot.go
//
// Format 1 had no Txs that begin a term; a node that reads only that must not meet them in the log. Format 3 may have entries with changes:
// a directory becomes one when it has other members, or is repaired.
const (
	newestFormat     = 3
	singleNodeFormat = 2
)

// dataDir is a locked directory.
type dataDir struct {
	FS   disk.FS
	path string // of it, for what opens its files itself; empty: it is no real one
	lock io.Closer
}

// Exists tells whether there is metadata in a directory, in whatever state.
func Exists(path string) bool {
	real, err := disk.OpenReal(path)
	if err != nil {
		return false
	}
	defer real.Close() //nolint:errcheck // nothing was written
	_, err = real.Stat("FORMAT")
	return err == nil
}

// openDir makes or opens a directory for this process alone. Errors: KindInvalid (of a newer version),
// KindUnavailable (in use; it says by whom). With other it is the root of that.
func openDir(path string, other disk.FS) (*dataDir, error) {
	d := &dataDir{FS: other}
	if other == nil {
		real, err := disk.MakeReal(path)
		if err != nil {
			return nil, fs.E("open metadata", fs.KindOf(err), path, err)
		}
		d.FS, d.path = real, real.Dir()
	}
	var err error
	if d.lock, err = d.FS.Lock("LOCK"); err != nil {
		kind := fs.KindOf(err)
		if kind == fs.KindWouldBlock {
			kind = fs.KindUnavailable
		}
		return nil, errors.Join(fs.E("open metadata", kind, path, err), closeFolder(d.FS))
	}
	if err := d.checkFormat(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *dataDir) checkFormat() error {
	b, err := disk.ReadFile(d.FS, "FORMAT", 100)
	if fs.KindOf(err) == fs.KindNotFound || err == nil && strings.TrimSpace(string(b)) == "1" {
		err = disk.WriteFile(d.FS, "FORMAT", fmt.Appendln(nil, singleNodeFormat))
		if err != nil {
			return fs.E("format metadata", fs.KindOf(err), d.path, err)
		}
		return nil
	}
	if err != nil {
		return fs.E("open metadata", fs.KindOf(err), d.path, err)
	}
	v, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil { // damaged: what it says of is told by the rest
		return disk.WriteFile(d.FS, "FORMAT", fmt.Appendln(nil, newestFormat))
	}
	if v > newestFormat {
		return fs.Errorf("open metadata", fs.KindInvalid, d.path,
			"has format %d, this version reads %d; use the version of wakefs that wrote it", v, newestFormat)
	}
	return nil
}

// hasDirFormat reports whether a directory has the newest format.
func hasDirFormat(d disk.FS) (bool, error) {
	b, err := disk.ReadFile(d, "FORMAT", 100)
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	return strings.TrimSpace(string(b)) == strconv.Itoa(newestFormat), err
}

// raiseFormat records that the log may have entries with changes.
func raiseFormat(d disk.FS) error {
	if has, err := hasDirFormat(d); has || err != nil {
		return err
	}
	return disk.WriteFile(d, "FORMAT", fmt.Appendln(nil, newestFormat))
}

// NodeName returns the node's name, which a new directory gets.
func (d *dataDir) NodeName(wanted string) (string, error) {
	b, err := disk.ReadFile(d.FS, "NAME", 300)
	if err == nil && len(b) > 0 {
		return strings.TrimSpace(string(b)), nil
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return "", err
	}
	for _, old := range []string{"raft.db", "snapshots"} { // of the first release, or put back from a copy
		if _, err := d.FS.Stat(old); err == nil {
			return firstName, nil
		}
	}
	return wanted, disk.WriteFile(d.FS, "NAME", []byte(wanted+"\n"))
}

func (d *dataDir) IsReal() bool { return d.path != "" }

func (d *dataDir) Path(name string) string { return filepath.Join(d.path, name) }

// OpenSub opens a directory in it, which is made if it is missing. closeFolder closes it.
func (d *dataDir) OpenSub(name string) (disk.FS, error) {
	if !d.IsReal() {
		return disk.Sub(d.FS, name), errors.Join(d.FS.MkdirAll(name), d.FS.SyncDir("."))
	}
	f, err := disk.MakeReal(d.Path(name))
	if err != nil {
		return nil, err
	}
	return f, nil
}

func closeFolder(f disk.FS) error {
	if c, ok := f.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// VFS is where Pebble finds it; nil: where the machine's files are.
func (d *dataDir) VFS() vfs.FS {
	if d.IsReal() {
		return nil
	}
	return pebblefs.New(d.FS)
}

// Close lets others use the directory.
func (d *dataDir) Close() error { return errors.Join(d.lock.Close(), closeFolder(d.FS)) }

// settleState completes or undoes a restore that a crash interrupted: state.new is complete only
// once it has been renamed, since state is moved out of its way last.
func settleState(d disk.FS) error {
	_, err := d.Stat("state")
	if fs.KindOf(err) == fs.KindNotFound {
		err = d.Rename("state.new", "state")
		if fs.KindOf(err) == fs.KindNotFound {
			err = nil // a new directory
		}
	}
	if err != nil {
		return err
	}
	for _, rest := range []string{"state.new", "state.old"} {
		if err := disk.RemoveAll(d, rest); err != nil {
			return fmt.Errorf("remove %s: %w", rest, err)
		}
	}
	return nil
}

// swapState puts state.new, which is complete and durable, in state's place. Neither is open.
func swapState(d disk.FS) error {
	if err := d.Rename("state", "state.old"); err != nil && fs.KindOf(err) != fs.KindNotFound {
		return err
	}
	if err := d.Rename("state.new", "state"); err != nil {
		return err
	}
	if err := d.SyncDir("."); err != nil {
		return err
	}
	return disk.RemoveAll(d, "state.old")
}
