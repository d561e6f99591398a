package objects

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// MaxPut is the size of the largest object or part that one request can bring, in bytes.
const MaxPut = 5 << 30

const umask = 0o022

// Input is the data of an upload.
type Input struct {
	Body     io.Reader
	Size     int64 // -1 if unknown
	Verifier *checksum.Verifier
	Trailer  func() http.Header // valid after Body has ended
	// Costly says that refusing the upload before its body is read is worth an extra lookup.
	Costly bool
}

// Write says how an object is to be written.
type Write struct {
	Ref
	Conditions
	Xattrs   Xattrs
	Barriers []acl.Barrier // of the source of a copy

	tries int // how often a Tx has been planned that replaces a file
}

// Put stores an object, or makes a folder if the key ends in a slash. After an error the old object
// is still there, unless the error is one of the server.
func (s *Store) Put(ctx context.Context, w *Write, in *Input) (Object, error) {
	if strings.HasSuffix(w.Key, "/") {
		return s.putFolder(ctx, w, in)
	}
	room := int64(fs.MaxSize)
	if in.Costly {
		p, err := s.checkWrite(ctx, w, max(in.Size, 0))
		if err != nil {
			return Object{}, err
		}
		room = p.room()
	}
	return s.upload(ctx, &w.Ref, in, room, func(content *client.Content, digest string) (fs.Result, error) {
		return s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
			p, tx, err := s.prepare(ctx, from, w, content.Size)
			if err != nil {
				return nil, err
			}
			ino, err := s.createFile(ctx, tx, p.parent().Attr.Ino, content)
			if err != nil {
				return nil, err
			}
			return tx, s.publish(ctx, tx, p, w, newFile{ino: ino, size: content.Size, digest: digest})
		})
	})
}

// upload stores and verifies an upload's data, of which quotas allow room bytes. publish commits it
// with a Tx that ends with an fs.Publish.
func (s *Store) upload(
	ctx context.Context, ref *Ref, in *Input, room int64,
	publish func(content *client.Content, digest string) (fs.Result, error),
) (o Object, err error) {
	if in.Size > MaxPut {
		return o, errTooLarge
	}
	err = s.files.Upload(ctx, &client.Upload{
		Body: client.LimitReader(in.Body, MaxPut, errTooLarge), Size: in.Size, Room: room,
		Sender: client.UserSender(ref.Cred.UID),
		See:    func(p []byte) { _, _ = in.Verifier.Write(p) }, // it never fails
		Commit: func(content *client.Content) (fs.Ino, error) {
			digest, err := in.Verifier.Finish(in.Trailer())
			if err != nil {
				return 0, err
			}
			res, err := publish(content, digest.Encode())
			if err != nil {
				return 0, err
			}
			o = published(res)
			return o.Attr.Ino, nil
		},
	})
	return o, err
}

var errTooLarge = fault.EntityTooLarge.New("one request can bring at most 5 GiB; use a multipart upload")

// published returns the object that the last operation of a Tx has changed.
func published(res fs.Result) Object { return objectOf(&res.Ops[len(res.Ops)-1].Attr) }

// checkWrite returns the error that writing an object of this size would meet now.
func (s *Store) checkWrite(ctx context.Context, w *Write, size int64) (p *place, err error) {
	_, err = s.plan(func(from fs.ObjectReader) (tx *fs.Tx, err error) {
		p, tx, err = s.prepare(ctx, from, w, size)
		return tx, err
	})
	return p, err
}

// prepare checks that an object may be written, and returns a Tx with the preconditions for that.
func (s *Store) prepare(ctx context.Context, from fs.ObjectReader, w *Write, size int64) (*place, *fs.Tx, error) {
	var xattrs []string
	if strings.HasSuffix(w.Key, "/") { // a folder is not replaced, so they must be
		xattrs = objectXattrs
	}
	p, err := locate(ctx, from, &w.Ref, xattrs, false)
	if err != nil {
		return nil, nil, err
	}
	switch last := &p.last().Attr; {
	case p.badKey != nil:
		return nil, nil, p.badKey
	case !last.IsDir() && (!p.found() || p.folder):
		return nil, nil, fault.ObjectParentIsFile.New("a key is a path, and %q is not a folder; delete it, or choose another key",
			strings.Join(p.names[1:len(p.Steps)-1], "/"))
	case p.found() && !p.folder && !last.IsRegular():
		return nil, nil, fault.ExistingObjectIsDirectory.New(
			"a key is a path, and %q is a folder or a special file; choose another key", w.Key)
	case !p.parent().MayWrite:
		return nil, nil, fs.KindAccess
	case size > max(p.room(), 0):
		return nil, nil, fs.KindQuota
	}
	tx, err := p.newTx(w.Conditions)
	return p, tx, err
}

// room returns the size that the quotas allow for an object here.
func (p *place) room() int64 { return client.RoomAt(&p.Walk, len(p.names)) }

// createFile adds an unnamed file to a Tx. It takes its group and ACL from dir, as would the
// folders that are still to be made in between.
func (s *Store) createFile(ctx context.Context, tx *fs.Tx, dir fs.Ino, content *client.Content) (fs.Ino, error) {
	ino, err := s.create(ctx, tx, fs.Create{Parent: dir, Mode: fs.ModeRegular | 0o666, Umask: umask})
	if content != nil && content.Size > 0 {
		tx.Ops = append(tx.Ops, &fs.Commit{Ino: ino, Extents: content.Extents, Stripes: content.Stripes})
	}
	return ino, err
}

// newFolder returns the operation that makes a folder on the way to the key. Below a folder that a
// group shares, the group shares it too: a prefix does not belong to whoever uses it first.
func (p *place) newFolder(parent fs.Ino, name string) fs.Create {
	op := fs.Create{Parent: parent, Name: name, Mode: fs.ModeDir | 0o777, Umask: umask}
	const groupWrite, shared = 0o020, fs.ModeSetGID | 0o020
	if p.parent().Attr.Mode&(shared|fs.ModeSticky) == shared {
		op.Umask &^= groupWrite
	}
	return op
}

// makeFolders adds the missing folders above a key to a Tx, and returns the last.
func (s *Store) makeFolders(ctx context.Context, tx *fs.Tx, p *place) (dir fs.Ino, err error) {
	dir = p.parent().Attr.Ino
	for i := len(p.Steps) - 1; i < len(p.names)-1 && err == nil; i++ {
		dir, err = s.create(ctx, tx, p.newFolder(dir, p.names[i]))
		tx.Ops = append(tx.Ops, &fs.Imply{Dir: dir, Implied: true})
	}
	return dir, err
}

// newFile is an unnamed file that is to become an object.
type newFile struct {
	ino     fs.Ino
	size    int64
	digest  string
	version fs.Version // of its data; needed only without a digest
}

// strictTries is how often a write starts over because the file that it replaces has changed. If it
// loses more often, its rivals are other uploads, which pass on the same permissions.
const strictTries = 8

// publish ends a Tx with the operations that make an unnamed file the object at p. The file gets
// its attributes first, while that causes no events.
func (s *Store) publish(ctx context.Context, tx *fs.Tx, p *place, w *Write, f newFile) error {
	tx.Time = s.o.Clock() // the object's mtime
	x := w.Xattrs.withOrigin(origin{size: f.size, ino: f.ino, version: f.version, mtime: tx.Time})
	replaceXattrs(tx, f.ino, nil, x)
	dir, err := s.makeFolders(ctx, tx, p)
	tx.Ops = append(tx.Ops, &fs.Publish{Ino: f.ino, Parent: dir, Name: p.name(), Digest: f.digest})
	if err == nil && p.found() {
		err = s.inherit(ctx, tx, p, w)
	}
	if err != nil || len(w.Barriers) == 0 {
		return err
	}
	return s.confine(ctx, tx, p, f.ino, w.Barriers)
}

// inherit gives the file that a Tx publishes the rights of the one at p.
func (s *Store) inherit(ctx context.Context, tx *fs.Tx, p *place, w *Write) error {
	old := &p.last().Attr
	w.tries++
	if w.tries <= strictTries {
		tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreVersion, Ino: old.Ino, Version: old.Version})
	}
	return s.files.InheritRights(ctx, tx, &p.parent().Attr, old)
}

var errFolderData = fault.InvalidArgument.New("a key that ends in a slash is a folder, which cannot have data")

func (s *Store) putFolder(ctx context.Context, w *Write, in *Input) (Object, error) {
	if _, err := io.Copy(in.Verifier, client.LimitReader(in.Body, 0, errFolderData)); err != nil {
		return Object{}, err
	}
	if _, err := in.Verifier.Finish(in.Trailer()); err != nil {
		return Object{}, err
	}
	return s.makeFolder(ctx, w)
}

// makeFolder makes a folder that stays when it is empty.
func (s *Store) makeFolder(ctx context.Context, w *Write) (Object, error) {
	_, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, tx, err := s.prepare(ctx, from, w, 0)
		if err != nil {
			return nil, err
		}
		ino := p.last().Attr.Ino
		if p.found() {
			tx.Pre, tx.Ops = append(tx.Pre, p.entry(len(p.names))), append(tx.Ops, &fs.Imply{Dir: ino})
		} else if ino, err = s.makeFolders(ctx, tx, p); err == nil {
			ino, err = s.create(ctx, tx, p.newFolder(ino, p.name()))
		}
		replaceXattrs(tx, ino, xattrsOf(p.Xattrs), w.Xattrs)
		return tx, err
	})
	return objectOf(&fs.Attr{Mode: fs.ModeDir, Mtime: s.o.Clock()}), err
}
