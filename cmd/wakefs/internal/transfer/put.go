package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// destDir is a directory that files are copied into.
type destDir struct {
	ino fs.Ino
	acl bool // it may have a default ACL, which new files inherit
	gid bool // it is setgid, so new files inherit its group
}

// put is the state of one Put.
type put struct {
	*Copy
	ctx   context.Context
	bulk  *client.Bulk
	ready bool // bulk has created all directories so far, so other calls can create files in them
	last  []fs.Op
	names []pendingLink
	buf   []byte
}

// Put copies a local file or tree to name in dir. If name is empty, it merges the tree's contents
// into dir. It returns when everything is durable.
func (c *Copy) Put(ctx context.Context, src string, dir fs.Ino, name string) error {
	c.begin()
	p := &put{Copy: c, ctx: ctx, ready: true, buf: make([]byte, client.MaxBulk)}
	p.bulk = c.Client.NewBulk(ctx, &c.Cred, func(f *client.NewFile, err error) {
		c.Files.Add(-1)
		c.Bytes.Add(-int64(len(f.Data)))
		c.fail(ctx, f.Name, err)
	})
	in, err := p.Client.GetAttr(ctx, dir)
	existing := in
	if err == nil && name != "" {
		existing, err = p.Client.Lookup(ctx, dir, name)
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return errors.Join(err, p.bulk.Close())
	}
	p.entry(src, destDir{ino: dir, acl: in.HasXattr, gid: in.Mode&fs.ModeSetGID != 0}, name, existing, true)
	c.busy.Wait()
	if err := errors.Join(p.bulk.Close(), ctx.Err()); err != nil {
		return err
	}
	if err := p.links(); err != nil {
		return err
	}
	return c.dirTimes(ctx, p.last)
}

// entry copies src, whatever its type. existing is the destination; its Ino is 0 if there is none.
func (p *put) entry(src string, dir destDir, name string, existing fs.Attr, follow bool) {
	st, err := lstat(src)
	// follow a symlink that is given as an argument, as cp does
	if err == nil && follow && st.Mode&unix.S_IFMT == unix.S_IFLNK {
		err = unix.Stat(src, &st)
	}
	if err == nil {
		err = p.copy(src, &st, dir, name, existing)
	}
	p.fail(p.ctx, src, err)
}

func (p *put) copy(src string, st *unix.Stat_t, dir destDir, name string, existing fs.Attr) error {
	f := client.NewFile{Parent: dir.ino, Name: name, Mode: modeOf(st), SetGID: dir.gid, Mtime: st.Mtim.Nano()}
	if p.asRoot() {
		f.Owner = &fs.Cred{UID: st.Uid, GID: st.Gid}
	}
	if existing.Ino != 0 && existing.Mode&fs.ModeType != f.Mode&fs.ModeType {
		return fmt.Errorf("%s already exists in wakefs with a different file type; remove it there, and copy again", name)
	}
	switch f.Mode & fs.ModeType {
	case fs.ModeDir:
		if err := p.xattrs(src, &f, dir, &existing); err != nil {
			return err
		}
		return p.tree(src, f, existing)
	case fs.ModeSymlink:
		return p.symlink(src, f, existing)
	case fs.ModeRegular:
		if p.deferLink(src, st, dentry{dir.ino, name}, existing.Ino) {
			return nil
		}
		if existing.Ino != 0 && existing.Size == st.Size && existing.Mtime == f.Mtime {
			return p.syncAttrs(src, f, dir, existing)
		}
		if existing.Nlink > 1 { // its other names keep their content
			_, err := p.Client.Unlink(p.ctx, &p.Cred, dir.ino, name, false)
			if err != nil {
				return err
			}
			existing = fs.Attr{}
		}
		if err := p.xattrs(src, &f, dir, &existing); err != nil {
			return err
		}
		if existing.Ino != 0 || st.Size > client.MaxBulk {
			p.large(src, st, f, existing)
			return nil
		}
		return p.small(src, st, f)
	}
	return errFileType
}

// xattrs sets f.Xattrs to the extended attributes that the copy should have.
func (p *put) xattrs(src string, f *client.NewFile, dir destDir, existing *fs.Attr) (err error) {
	f.Xattrs, err = p.local(src)
	if dir.acl || existing.HasXattr {
		f.Xattrs = withACLs(f.Xattrs, f.Mode)
	}
	return err
}

func (p *put) tree(src string, f client.NewFile, existing fs.Attr) error {
	list, err := os.ReadDir(src)
	if err != nil {
		return err
	}
	ino, names, mode := existing.Ino, map[string]fs.Attr{}, f.Mode
	// keep the parent's setgid bit until the end, so that a non-root user's files inherit the group
	if ino == 0 && f.SetGID && f.Owner == nil {
		f.Mode |= fs.ModeSetGID
	}
	in := destDir{
		acl: existing.HasXattr || existing.Ino == 0 && hasDefault(f.Xattrs), gid: (existing.Mode|f.Mode)&fs.ModeSetGID != 0,
	}
	if ino == 0 {
		f.Mode |= 0o700 // so that its entries can be created
		if ino, err = p.bulk.Add(f); err != nil {
			return err
		}
		p.ready, f.Xattrs, f.Owner = false, nil, nil // Add has set them
	} else if names, err = p.list(ino); err != nil {
		return err
	}
	in.ino, f.Mode = ino, mode
	// An earlier copy may have been interrupted before it set the directory's attributes.
	if f.Name != "" && (existing.Ino == 0 || p.mayChange(existing.UID)) {
		changed, err := p.attrsDiffer(&f, &existing)
		if err != nil {
			return err
		}
		if changed || existing.Mtime != f.Mtime {
			p.last = append(p.last, p.finish(ino, &f)...)
		}
	}
	for _, e := range list {
		if err := p.ctx.Err(); err != nil {
			return err
		}
		p.entry(filepath.Join(src, e.Name()), in, e.Name(), names[e.Name()], false)
	}
	return nil
}

// list returns the entries of an existing directory.
func (p *put) list(dir fs.Ino) (map[string]fs.Attr, error) {
	all := map[string]fs.Attr{}
	for e, err := range fs.Entries(p.ctx, p.Client.Meta(), dir, "") {
		if err != nil {
			return nil, err
		}
		all[e.Name] = e.Attr
	}
	return all, nil
}

func (p *put) symlink(src string, f client.NewFile, existing fs.Attr) error {
	target, err := os.Readlink(src)
	if err != nil {
		return err
	}
	if existing.Ino != 0 {
		if was, err := p.Client.Meta().Readlink(p.ctx, existing.Ino); err != nil || was == target {
			if err == nil && f.Owner != nil && (f.Owner.UID != existing.UID || f.Owner.GID != existing.GID) {
				p.Changed.Add(1)
				p.last = append(p.last,
					&fs.SetAttr{Ino: existing.Ino, Set: fs.SetUID | fs.SetGID, UID: f.Owner.UID, GID: f.Owner.GID})
				return nil
			}
			p.Same.Add(1)
			return err
		}
		if _, err := p.Client.Unlink(p.ctx, &p.Cred, f.Parent, f.Name, false); err != nil {
			return err
		}
	}
	f.Target, f.Mode = target, fs.ModeSymlink|0o777
	_, err = p.bulk.Add(f)
	p.copied(0)
	return err
}

// small adds a small file to the bulk-create batch.
func (p *put) small(src string, st *unix.Stat_t, f client.NewFile) error {
	in, err := os.Open(src)
	if err != nil {
		return err
	}
	defer in.Close()
	n, err := io.ReadFull(in, p.buf)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return err
	}
	f.Data = p.buf[:n]
	changed := checkUnchanged(in, st)
	p.copied(int64(n)) // count it first: the failure callback subtracts it
	_, err = p.bulk.Add(f)
	return errors.Join(err, changed)
}

// checkUnchanged returns errMixed if a source has been written to since its stat. Its copy has the
// earlier mtime, so the next run replaces it.
func checkUnchanged(in *os.File, was *unix.Stat_t) error {
	now, err := in.Stat()
	if err == nil && (now.Size() != was.Size || !now.ModTime().Equal(time.Unix(was.Mtim.Unix()))) {
		return errMixed
	}
	return err
}

// large copies a file outside the batch, because it is large or overwrites an existing one.
func (p *put) large(src string, st *unix.Stat_t, f client.NewFile, existing fs.Attr) {
	if !p.ready {
		p.bulk.Flush()
		p.ready = true
	}
	sparse := st.Blocks*512 < st.Size
	p.do(p.ctx, src, func() error {
		in, err := os.Open(src)
		if err != nil {
			return err
		}
		defer in.Close()
		var h *client.Handle
		if existing.Ino != 0 {
			h, _, err = p.Client.Open(p.ctx, &p.Cred, existing.Ino, client.Write|client.Truncate)
		} else {
			// private until it has its owner and ACL
			h, _, err = p.Client.Create(p.ctx, &p.Cred, f.Parent, f.Name, f.Mode&^0o077, 0, client.Write)
		}
		if err != nil {
			return err
		}
		n, err := p.write(in, h, st.Size, sparse)
		changed := checkUnchanged(in, st)
		written := err == nil
		if written {
			err = h.Flush(p.ctx)
		}
		if err == nil {
			_, err = p.Client.Meta().Propose(p.ctx, &fs.Tx{Cred: p.Cred, Check: true, Ops: p.finish(h.Ino(), &f)},
				fs.Accepted)
		}
		if err != nil && existing.Ino == 0 {
			p.remove(h.Ino(), &f)
		} else if err != nil {
			h.BreakOff("its copy has failed")
		}
		if !written {
			// Without a close, the client would report a lack of space again when the copy ends.
			// The file has already failed, so a second error adds nothing.
			_ = h.Flush(p.ctx)
		}
		if releaseErr := h.Release(p.ctx); err == nil { // otherwise it failed for the same reason
			err = releaseErr
		}
		if err == nil {
			p.copied(n)
		}
		return errors.Join(err, changed)
	})
}

// remove deletes a partly copied file and discards its buffered writes, so that it is not mistaken
// for complete and does not occupy a full disk.
func (p *put) remove(ino fs.Ino, f *client.NewFile) {
	_, err := p.Client.Meta().Propose(p.ctx, &fs.Tx{
		Cred: p.Cred, Check: true,
		Pre: []fs.Pre{{Kind: fs.PreEntry, Ino: f.Parent, Name: f.Name, Child: ino}},
		Ops: []fs.Op{&fs.Unlink{Parent: f.Parent, Name: f.Name}},
	}, fs.Accepted)
	if err == nil {
		// if this fails, garbage collection frees the data
		_, _ = p.Client.SetAttr(p.ctx, &p.Cred, &fs.SetAttr{Ino: ino, Set: fs.SetSize})
	}
}

// write copies a file's data, skipping holes.
func (p *put) write(in *os.File, h *client.Handle, size int64, sparse bool) (n int64, err error) {
	buf := make([]byte, chunkSize)
	for off := int64(0); ; {
		if sparse {
			next, err := unix.Seek(int(in.Fd()), off, unix.SEEK_DATA)
			if err == unix.ENXIO { // the rest is a hole
				_, err := p.Client.SetAttr(p.ctx, &p.Cred, &fs.SetAttr{Ino: h.Ino(), Set: fs.SetSize, Size: size})
				return n, err
			}
			if err == nil {
				off = next
			}
		}
		// pread rejects a range beyond MaxSize
		k, err := in.ReadAt(buf[:min(int64(len(buf)), fs.MaxSize-off)], off)
		if k > 0 {
			if err := h.WriteAt(p.ctx, buf[:k], off, false); err != nil {
				return n, err
			}
			n, off = n+int64(k), off+int64(k)
		}
		if err == io.EOF || off == fs.MaxSize {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
}

// finish returns the operations that give a file the owner, extended attributes, mode and mtime of
// its source.
func (p *put) finish(ino fs.Ino, f *client.NewFile) (ops []fs.Op) {
	if f.Owner != nil {
		ops = append(ops, &fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID, UID: f.Owner.UID, GID: f.Owner.GID})
	}
	if len(f.Xattrs) > 0 && !p.asRoot() { // setting extended attributes needs write permission
		ops = append(ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: f.Mode | 0o200})
	}
	for _, x := range f.Xattrs {
		x.Ino = ino
		ops = append(ops, &x)
	}
	return append(ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode | fs.SetMtime, Mode: f.Mode, Mtime: f.Mtime})
}
