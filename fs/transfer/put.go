package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// folder is a directory into which files are copied.
type folder struct {
	ino fs.Ino
	acl bool // it may have a default ACL, which what is made in it inherits
	gid bool // it is setgid: what is made in it inherits its group
}

// put is the state of one Put.
type put struct {
	*Copy
	ctx   context.Context
	bulk  *client.Bulk
	ready bool // all directories are there, so that files can be made in them by others than bulk
	last  []fs.Op
	names []alias
	buf   []byte
}

// Put copies a local file or tree into a directory, under a name; without one what is in the tree becomes part of the directory. It returns when all is durable.
func (c *Copy) Put(ctx context.Context, src string, dir fs.Ino, name string) error {
	c.begin()
	p := &put{Copy: c, ctx: ctx, ready: true, buf: make([]byte, client.MaxBulk)}
	p.bulk = c.Client.NewBulk(ctx, &c.Cred, func(f *client.NewFile, err error) {
		c.Files.Add(-1)
		c.Bytes.Add(-int64(len(f.Data)))
		c.fail(ctx, f.Name, err)
	})
	in, err := p.Client.GetAttr(ctx, dir)
	there := in
	if err == nil && name != "" {
		there, err = p.Client.Lookup(ctx, dir, name)
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return errors.Join(err, p.bulk.Close())
	}
	p.entry(src, folder{ino: dir, acl: in.HasXattr, gid: in.Mode&fs.ModeSetGID != 0}, name, there, true)
	c.busy.Wait()
	if err := errors.Join(p.bulk.Close(), ctx.Err()); err != nil {
		return err
	}
	if err := p.links(); err != nil {
		return err
	}
	return c.dirTimes(ctx, p.last)
}

// entry copies whatever src is. There has a zero Ino if the name is not taken.
func (p *put) entry(src string, dir folder, name string, there fs.Attr, follow bool) {
	st, err := lstat(src)
	if err == nil && follow && st.Mode&unix.S_IFMT == unix.S_IFLNK { // as cp does with what it is given
		err = unix.Stat(src, &st)
	}
	if err == nil {
		err = p.copy(src, &st, dir, name, there)
	}
	p.fail(p.ctx, src, err)
}

func (p *put) copy(src string, st *unix.Stat_t, dir folder, name string, there fs.Attr) error {
	f := client.NewFile{Parent: dir.ino, Name: name, Mode: modeOf(st), SetGID: dir.gid, Mtime: st.Mtim.Nano()}
	if p.asRoot() {
		f.Owner = &fs.Cred{UID: st.Uid, GID: st.Gid}
	}
	if there.Ino != 0 && there.Mode&fs.ModeType != f.Mode&fs.ModeType {
		return fmt.Errorf("%s is there already and is of another kind", name)
	}
	switch f.Mode & fs.ModeType {
	case fs.ModeDir:
		if err := p.xattrs(src, &f, dir, &there); err != nil {
			return err
		}
		return p.tree(src, f, there)
	case fs.ModeSymlink:
		return p.symlink(src, f, there)
	case fs.ModeRegular:
		if p.again(src, st, place{dir.ino, name}, there.Ino) {
			return nil
		}
		if there.Ino != 0 && there.Size == st.Size && there.Mtime == f.Mtime {
			return p.same(src, f, dir, there)
		}
		if err := p.xattrs(src, &f, dir, &there); err != nil {
			return err
		}
		if there.Ino != 0 || st.Size > client.MaxBulk {
			p.large(src, st, f, there)
			return nil
		}
		return p.small(src, f)
	}
	return errKind
}

// xattrs reads the attributes that a file is to get.
func (p *put) xattrs(src string, f *client.NewFile, dir folder, there *fs.Attr) (err error) {
	f.Xattrs, err = p.local(src)
	if dir.acl || there.HasXattr {
		f.Xattrs = withACLs(f.Xattrs, f.Mode)
	}
	return err
}

func (p *put) tree(src string, f client.NewFile, there fs.Attr) error {
	list, err := os.ReadDir(src)
	if err != nil {
		return err
	}
	ino, names, mode := there.Ino, map[string]fs.Attr{}, f.Mode
	if ino == 0 && f.SetGID && f.Owner == nil { // as its parent, until the end: what others than root make in there has the folder's group
		f.Mode |= fs.ModeSetGID
	}
	in := folder{acl: there.HasXattr || there.Ino == 0 && hasDefault(f.Xattrs), gid: (there.Mode|f.Mode)&fs.ModeSetGID != 0}
	if ino == 0 {
		f.Mode |= 0o700 // what is in it is to be made
		if ino, err = p.bulk.Add(f); err != nil {
			return err
		}
		p.ready, f.Xattrs, f.Owner = false, nil, nil // it has them now
	} else if names, err = p.list(ino); err != nil {
		return err
	}
	in.ino, f.Mode = ino, mode
	// An earlier copy may have been interrupted before it came to this.
	if f.Name != "" && (there.Ino == 0 || p.mine(there.UID)) {
		other, err := p.differs(&f, &there)
		if err != nil {
			return err
		}
		if other || there.Mtime != f.Mtime {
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

// list lists a directory that was there before.
func (p *put) list(dir fs.Ino) (map[string]fs.Attr, error) {
	const page = 4096
	all := map[string]fs.Attr{}
	for after := ""; ; {
		list, err := p.Client.Meta().ReadDir(p.ctx, dir, after, page)
		if err != nil {
			return nil, err
		}
		for i := range list {
			all[list[i].Name] = list[i].Attr
			after = list[i].Name
		}
		if len(list) < page {
			return all, nil
		}
	}
}

func (p *put) symlink(src string, f client.NewFile, there fs.Attr) error {
	target, err := os.Readlink(src)
	if err != nil {
		return err
	}
	if there.Ino != 0 {
		if was, err := p.Client.Meta().Readlink(p.ctx, there.Ino); err != nil || was == target {
			if err == nil && f.Owner != nil && (f.Owner.UID != there.UID || f.Owner.GID != there.GID) {
				p.Changed.Add(1)
				p.last = append(p.last, &fs.SetAttr{Ino: there.Ino, Set: fs.SetUID | fs.SetGID, UID: f.Owner.UID, GID: f.Owner.GID})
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

// small hands a file's bytes to those that are made together.
func (p *put) small(src string, f client.NewFile) error {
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
	p.copied(int64(n)) // before it may fail
	_, err = p.bulk.Add(f)
	return err
}

// large copies a file by itself, or over one that is there.
func (p *put) large(src string, st *unix.Stat_t, f client.NewFile, there fs.Attr) {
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
		if there.Ino != 0 {
			h, _, err = p.Client.Open(p.ctx, &p.Cred, there.Ino, client.Write|client.Truncate)
		} else {
			h, _, err = p.Client.Create(p.ctx, &p.Cred, f.Parent, f.Name, f.Mode&^0o077, 0, client.Write) // nobody else's before it has its owner and ACL
		}
		if err != nil {
			return err
		}
		n, err := p.write(in, h, st.Size, sparse)
		if err == nil {
			err = h.Flush(p.ctx)
		}
		if err == nil {
			_, err = p.Client.Meta().Propose(p.ctx, &fs.Tx{Cred: p.Cred, Check: true, Ops: p.finish(h.Ino(), &f)}, fs.Accepted)
		}
		if err != nil && there.Ino == 0 {
			p.remove(h.Ino(), &f)
		}
		if again := h.Release(p.ctx); err == nil { // else it failed for the same reason
			err = again
		}
		if err == nil {
			p.copied(n)
		}
		return err
	})
}

// remove takes back a file that could not be copied, with what waits to be stored of it. Nobody is to take it for the whole, nor a full disk to keep it.
func (p *put) remove(ino fs.Ino, f *client.NewFile) {
	_, err := p.Client.Meta().Propose(p.ctx, &fs.Tx{
		Cred: p.Cred, Check: true,
		Pre: []fs.Pre{{Kind: fs.PreEntry, Ino: f.Parent, Name: f.Name, Child: ino}}, Ops: []fs.Op{&fs.Unlink{Parent: f.Parent, Name: f.Name}},
	}, fs.Accepted)
	if err == nil {
		_, _ = p.Client.SetAttr(p.ctx, &p.Cred, &fs.SetAttr{Ino: ino, Set: fs.SetSize}) // else the reaper does it
	}
}

// write copies what a file has, without its holes.
func (p *put) write(in *os.File, h *client.Handle, size int64, sparse bool) (n int64, err error) {
	buf := make([]byte, piece)
	for off := int64(0); ; {
		if sparse {
			next, err := unix.Seek(int(in.Fd()), off, unix.SEEK_DATA)
			if err == unix.ENXIO { // a hole up to the end
				_, err := p.Client.SetAttr(p.ctx, &p.Cred, &fs.SetAttr{Ino: h.Ino(), Set: fs.SetSize, Size: size})
				return n, err
			}
			if err == nil {
				off = next
			}
		}
		k, err := in.ReadAt(buf[:min(int64(len(buf)), fs.MaxSize-off)], off) // pread refuses a range beyond that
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

// finish returns what gives a file the owner, attributes, mode and time of its source.
func (p *put) finish(ino fs.Ino, f *client.NewFile) (ops []fs.Op) {
	if f.Owner != nil {
		ops = append(ops, &fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID, UID: f.Owner.UID, GID: f.Owner.GID})
	}
	if len(f.Xattrs) > 0 && !p.asRoot() { // who may not write a file may not set its attributes
		ops = append(ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: f.Mode | 0o200})
	}
	for _, x := range f.Xattrs {
		x.Ino = ino
		ops = append(ops, &x)
	}
	return append(ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode | fs.SetMtime, Mode: f.Mode, Mtime: f.Mtime})
}
