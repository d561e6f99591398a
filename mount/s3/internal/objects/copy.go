package objects

import (
	"context"
	"maps"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
)

// piece is a range of a file that a new file is to share.
type piece struct {
	attr       *fs.Attr
	off, len   int64
	fragmented bool // it may have any number of extents
	// If dir is not 0, the file must keep this name in it.
	dir  fs.Ino
	name string
}

// Limits of one Tx that joins pieces.
const (
	joinPieces = 256
	joinBytes  = 2 << 30
)

// join makes an unnamed file in dir from the extents of pieces, without moving data. The file stays
// until release is called, which the caller must do even after an error. The caller has checked
// the permissions. ErrChanged means that a piece has changed.
func (s *Store) join(ctx context.Context, cred fs.Cred, dir fs.Ino, pieces []piece,
) (ino fs.Ino, release func(), err error) {
	tx := &fs.Tx{Cred: cred}
	ino, err = s.createFile(ctx, tx, dir, nil)
	release = s.hold(ino)
	var size, bytes int64 // of the file, and of what tx adds to it
	flush := func() {
		if err == nil && len(tx.Ops) > 0 {
			_, err = s.propose(ctx, tx)
		}
		tx, bytes = &fs.Tx{Cred: cred}, 0
	}
	for _, p := range pieces {
		if p.len == 0 {
			continue
		}
		op := fs.Clone{Src: p.attr.Ino, SrcOff: p.off, Dst: ino, DstOff: size, Len: p.len}
		pre := fs.Pre{Kind: fs.PreData, Ino: p.attr.Ino, Version: p.attr.DataVersion}
		if p.dir != 0 { // a part never changes, but the reaper empties it once it is replaced
			pre = fs.Pre{Kind: fs.PreEntry, Ino: p.dir, Name: p.name, Child: p.attr.Ino}
		}
		stepwise := p.fragmented || p.len > joinBytes
		size += p.len
		if stepwise || len(tx.Ops) >= joinPieces || bytes+p.len > joinBytes {
			flush()
		}
		if err == nil && stepwise {
			err = s.cloneInSteps(ctx, cred, op, pre)
		} else {
			tx.Pre, tx.Ops, bytes = append(tx.Pre, pre), append(tx.Ops, &op), bytes+p.len
		}
	}
	flush()
	if fs.KindOf(err) == fs.KindConflict {
		err = ErrChanged
	}
	return ino, release, err
}

func (s *Store) cloneInSteps(ctx context.Context, cred fs.Cred, op fs.Clone, pre fs.Pre) error {
	for op.Step = true; op.Len > 0; {
		step := op
		res, err := s.propose(ctx, &fs.Tx{Cred: cred, Pre: []fs.Pre{pre}, Ops: []fs.Op{&step}})
		if err != nil {
			return err
		}
		done := op.Len - int64(res.Ops[0].ID)
		op.SrcOff, op.DstOff, op.Len = op.SrcOff+done, op.DstOff+done, op.Len-done
	}
	return nil
}

// share is join for a range of one object. It makes sure that the reaper had not begun to delete
// the object before it was held.
func (s *Store) share(
	ctx context.Context, cred fs.Cred, dir fs.Ino, src *Object, off, n int64,
) (fs.Ino, func(), error) {
	defer s.hold(src.Attr.Ino)()
	pieces := []piece{{attr: &src.Attr, off: off, len: n, fragmented: src.To < src.Size}}
	ino, release, err := s.join(ctx, cred, dir, pieces)
	if err == nil {
		err = s.checkWhole(ctx, &src.Attr)
	}
	return ino, release, err
}

// checkWhole returns ErrChanged if a file has lost extents since it had these attributes. That
// happens to one without a name, and leaves its DataVersion alone.
func (s *Store) checkWhole(ctx context.Context, was *fs.Attr) error {
	a, err := s.o.Reader.GetAttr(ctx, was.Ino)
	if fs.KindOf(err) == fs.KindNotFound || err == nil && a.Used != was.Used {
		return ErrChanged
	}
	return err
}

// digestOf reads a range of an object, and returns its digest with a checksum of that kind.
func (s *Store) digestOf(ctx context.Context, o *Object, off, n int64, a checksum.Algorithm) (checksum.Digest, error) {
	v, err := checksum.NewVerifier(nil, a)
	if err == nil {
		err = s.Read(ctx, o, off, n, v)
	}
	if err != nil {
		return checksum.Digest{}, err
	}
	return v.Finish(nil)
}

// Copy makes an object that shares the data of src. It reads the data only if a is a checksum that
// src lacks. ErrChanged means that src has changed since its Stat.
func (s *Store) Copy(ctx context.Context, w *Write, src *Object, a checksum.Algorithm) (Object, error) {
	if strings.HasSuffix(w.Key, "/") && src.Size > 0 {
		return Object{}, errFolderData
	} else if strings.HasSuffix(w.Key, "/") {
		return s.makeFolder(ctx, w)
	}
	p, err := s.checkWrite(ctx, w, src.Attr.Used)
	if err != nil {
		return Object{}, err
	}
	digest, x := src.Attr.Digest, Xattrs{}
	if a != checksum.None && (a != src.Algorithm || src.Composite) || src.Size == 0 {
		d, err := s.digestOf(ctx, src, 0, src.Size, a)
		digest = d.Encode()
		if err != nil {
			return Object{}, err
		}
	} else if x, err = s.partXattrs(ctx, src); err != nil {
		return Object{}, err
	}
	maps.Copy(w.Xattrs, x)
	f := newFile{size: src.Size, digest: digest}
	var release func()
	f.ino, release, err = s.share(ctx, w.Cred, p.parent().Attr.Ino, src, 0, src.Size)
	defer release()
	if err != nil {
		return Object{}, err
	}
	if digest == "" {
		shared, err := s.o.Writer.GetAttr(ctx, f.ino)
		if err != nil {
			return Object{}, err
		}
		f.version = shared.DataVersion
	}
	res, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, tx, err := s.prepare(ctx, from, w, src.Attr.Used)
		if err != nil {
			return nil, err
		}
		return tx, s.publish(ctx, tx, p, w, f)
	})
	if err != nil {
		return Object{}, err
	}
	return published(res), nil
}

// SetMetadata replaces what a client can set on an object besides its content, and renews its time.
// It is what a copy of an object onto itself does.
func (s *Store) SetMetadata(ctx context.Context, w *Write) (Object, error) {
	res, err := s.editObject(ctx, &w.Ref, objectXattrs, w.Conditions, func(tx *fs.Tx, a *fs.Attr, old Xattrs) {
		tx.Time = s.o.Clock()
		x := w.Xattrs
		if a.IsRegular() {
			x = x.withOrigin(origin{size: a.Size, ino: a.Ino, version: a.DataVersion, mtime: tx.Time})
		}
		replaceXattrs(tx, a.Ino, old, x)
		tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: a.Ino, Set: fs.SetAtimeNow | fs.SetMtimeNow})
	})
	if err != nil {
		return Object{}, err
	}
	return published(res), nil
}
