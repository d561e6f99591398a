package model

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// An entry is a file, folder or symbolic link at one moment.
type entry struct {
	ino            uint64
	mode, uid, gid uint32
	size           int64
	content        string // or a link's target
	xattrs         map[string]string
	mtime, ctime   int64
	firstName      string  // of those that the inode has in its tree
	readers        []*user // who can reach it, and read or list it; only in a world's tree
}

func (e *entry) isDir() bool  { return e != nil && e.mode&unix.S_IFMT == unix.S_IFDIR }
func (e *entry) isFile() bool { return e != nil && e.mode&unix.S_IFMT == unix.S_IFREG }
func (e *entry) isLink() bool { return e != nil && e.mode&unix.S_IFMT == unix.S_IFLNK }

const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

// permissions describes all that decides who may use the entry.
func (e *entry) permissions() string {
	text := fmt.Sprintf("%o %d:%d", e.mode, e.uid, e.gid)
	for _, name := range []string{accessACL, defaultACL} {
		if e.xattrs[name] != "" {
			text += fmt.Sprintf(" %s=%x", name, e.xattrs[name])
		}
	}
	return text
}

// recent separates the times that steps set from those that clocks give.
var recent = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

// String describes what must be the same on both sides. The attributes that S3 keeps have their own
// judge.
func (e *entry) String() string {
	if e == nil {
		return "missing"
	}
	text := e.permissions() + " " + describe(e.content)
	for _, name := range slices.Sorted(maps.Keys(e.xattrs)) {
		if strings.HasPrefix(name, "user.") && !strings.HasPrefix(name, "user.s3.") {
			text += " " + name + "=" + e.xattrs[name]
		}
	}
	if e.mtime < recent {
		text += time.Unix(0, e.mtime).UTC().Format(" of 2006-01-02")
	}
	return text
}

// describe shortens a content, and loses nothing of it.
func describe(content string) string {
	var b strings.Builder
	for content != "" {
		text, _, _ := strings.Cut(content, "  ")
		b.WriteString(text)
		spaces := content[len(text):]
		content = strings.TrimLeft(spaces, " ")
		if spaces != "" {
			fmt.Fprintf(&b, "(%d spaces)", len(spaces)-len(content))
		}
	}
	return fmt.Sprintf("%q", b.String())
}

// A tree has the entries below a folder, by their paths from there.
type tree map[string]*entry

// paths returns the paths, each folder before its entries.
func (t tree) paths() []string { return slices.Sorted(maps.Keys(t)) }

// within reports whether p is dir or below it. The top of a tree is ".".
func within(p, dir string) bool { return dir == "." || p == dir || strings.HasPrefix(p, dir+"/") }

// above returns the folders between the top and p.
func above(p string) (dirs []string) {
	for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// hasLinkOn reports whether one of the paths is a symbolic link or leads through one.
func (t tree) hasLinkOn(paths ...string) bool {
	for _, p := range paths {
		if t[p].isLink() || slices.ContainsFunc(above(p), func(dir string) bool { return t[dir].isLink() }) {
			return true
		}
	}
	return false
}

// pathsOfBoth returns the paths that are in either tree.
func pathsOfBoth(a, b tree) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all.paths()
}

// difference describes the first path that differs, or returns "".
func difference(got, want tree) string {
	for _, p := range pathsOfBoth(got, want) {
		g, w := got[p], want[p]
		if g.String() != w.String() {
			return fmt.Sprintf("%s is %v, and should be %v", p, g, w)
		}
		if g.firstName != w.firstName {
			return fmt.Sprintf("%s is the same file as %s, and should be the same as %s", p, g.firstName, w.firstName)
		}
	}
	return ""
}

// scan reads a tree. It takes contents and attributes from known where the times are unchanged.
func scan(top string, known tree) (tree, error) {
	t := tree{}
	err := t.scanFolder(unix.AT_FDCWD, top, ".", known)
	first := map[uint64]string{}
	for _, p := range t.paths() {
		e := t[p]
		if first[e.ino] == "" {
			first[e.ino] = p
		}
		e.firstName = first[e.ino]
	}
	return t, err
}

// openAt opens a file that Go's poller does not know, which would ask the mount about it.
func openAt(dir int, name string) (*os.File, error) {
	fd, err := unix.Openat(dir, name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

func (t tree) scanFolder(parent int, name, p string, known tree) error {
	dir, err := openAt(parent, name)
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if err != nil {
		return err
	}
	for _, name := range names {
		child := path.Join(p, name)
		e, err := scanEntry(int(dir.Fd()), name, known[child])
		if err == nil && e.isDir() {
			err = t.scanFolder(int(dir.Fd()), name, child, known)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", child, err)
		}
		t[child] = e
	}
	return nil
}

func scanEntry(dir int, name string, known *entry) (*entry, error) {
	var st unix.Stat_t
	err := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return nil, err
	}
	e := &entry{
		ino: st.Ino, mode: st.Mode, uid: st.Uid, gid: st.Gid, size: st.Size, mtime: st.Mtim.Nano(), ctime: st.Ctim.Nano(),
	}
	if known != nil && known.ino == e.ino && known.ctime == e.ctime && known.size == e.size {
		e.content = known.content
		e.xattrs = known.xattrs
		return e, nil
	}
	if e.isLink() {
		buf := make([]byte, e.size)
		_, err := unix.Readlinkat(dir, name, buf)
		e.content = string(buf)
		return e, err
	}
	f, err := openAt(dir, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	e.xattrs, err = readXattrs(int(f.Fd()))
	if err != nil || e.isDir() {
		return e, err
	}
	var content strings.Builder
	_, err = io.CopyBuffer(&content, io.LimitReader(f, e.size+1), make([]byte, e.size+1))
	e.content = content.String()
	return e, err
}

func readXattrs(fd int) (map[string]string, error) {
	buf := make([]byte, 1024)
	n, err := unix.Flistxattr(fd, buf)
	if err != nil {
		return nil, err
	}
	xattrs := map[string]string{}
	for name := range strings.FieldsFuncSeq(string(buf[:n]), func(r rune) bool { return r == 0 }) {
		n, err := unix.Fgetxattr(fd, name, buf)
		if err != nil {
			return nil, err
		}
		xattrs[name] = string(buf[:n])
	}
	return xattrs, nil
}

// plant makes a local directory that has the tree. Attributes come last and from the bottom, so
// that nothing inherits an ACL and no time changes again.
func (t tree) plant(top string) error {
	err := makeFolder(top, 0o777)
	paths := t.paths()
	for _, p := range paths {
		e, name := t[p], filepath.Join(top, p)
		switch {
		case err != nil:
			return err
		case e.firstName != p:
			err = os.Link(filepath.Join(top, e.firstName), name)
		case e.isDir():
			err = os.Mkdir(name, 0o700)
		case e.isLink():
			err = os.Symlink(e.content, name)
		default:
			err = os.WriteFile(name, []byte(e.content), 0o600)
		}
	}
	for _, p := range slices.Backward(paths) {
		name := filepath.Join(top, p)
		times := []unix.Timespec{unix.NsecToTimespec(t[p].mtime), unix.NsecToTimespec(t[p].mtime)}
		err = errors.Join(err, t[p].giveAttributes(name),
			unix.UtimesNanoAt(unix.AT_FDCWD, name, times, unix.AT_SYMLINK_NOFOLLOW))
	}
	return err
}

// giveAttributes gives a local file the entry's owner, mode and extended attributes.
func (e *entry) giveAttributes(name string) error {
	err := os.Lchown(name, int(e.uid), int(e.gid))
	if err != nil || e.isLink() {
		return err
	}
	for attr, value := range e.xattrs {
		err = errors.Join(err, unix.Setxattr(name, attr, []byte(value), 0))
	}
	return errors.Join(err, unix.Chmod(name, e.mode&^unix.S_IFMT))
}
