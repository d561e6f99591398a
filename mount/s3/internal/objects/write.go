package objects

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/fs"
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
	Xattrs Xattrs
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
	content, digest, err := s.store(ctx, in, room)
	if err != nil {
		return Object{}, err
	}
	res, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, tx, err := s.prepare(ctx, from, w, content.Size)
		if err != nil {
			return nil, err
		}
		ino, err := s.createFile(ctx, tx, p.parent().Attr.Ino, &content)
		if err != nil {
			return nil, err
		}
		return tx, s.publish(ctx, tx, p, ino, w.Xattrs, digest.Encode())
	})
	return s.settle(ctx, &content, res, err)
}

// store stores and verifies an upload's data, of which quotas allow room bytes.
func (s *Store) store(ctx context.Context, in *Input, room int64) (client.Content, checksum.Digest, error) {
	body := &limited{r: in.Body, left: MaxPut, err: errTooLarge}
	if room < MaxPut {
		body.left, body.err = max(room, 0), fs.KindQuota
	}
	if in.Size > body.left {
		return client.Content{}, checksum.Digest{}, body.err
	}
	// it never fails
	content, err := s.files.Store(ctx, body, in.Size, func(p []byte) { _, _ = in.Verifier.Write(p) })
	if err != nil {
		return content, checksum.Digest{}, err
	}
	digest, err := in.Verifier.Finish(in.Trailer())
	if err != nil {
		s.files.Discard(ctx, &content)
	}
	return content, digest, err
}

var errTooLarge = fault.EntityTooLarge.New("one request can bring at most 5 GiB; use a multipart upload")

// limited fails with err once r has yielded more than left bytes.
type limited struct {
	r    io.Reader
	left int64
	err  error
}

func (l *limited) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	if l.left -= int64(n); l.left < 0 {
		return n, l.err
	}
	return n, err
}

// settle deals with stored content after the Tx that should publish it, as its last operation.
func (s *Store) settle(ctx context.Context, content *client.Content, res fs.Result, err error) (Object, error) {
	if err != nil {
		if !errors.As(err, new(undecided)) {
			s.files.Discard(ctx, content)
		}
		return Object{}, err
	}
	o := published(res)
	if len(content.Extents) > len(content.Stripes) && s.o.Inlined != nil {
		s.o.Inlined(o.Attr.Ino)
	}
	return o, nil
}

// published returns the object of a Tx that ends with an fs.Publish.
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
func (p *place) room() int64 {
	if p.found() && p.Room != fs.MaxSize {
		return p.Room + p.last().Attr.Used
	}
	return p.Room
}

// createFile adds an unnamed file to a Tx. It takes its group and ACL from dir, as would the
// folders that are still to be made in between.
func (s *Store) createFile(ctx context.Context, tx *fs.Tx, dir fs.Ino, content *client.Content) (fs.Ino, error) {
	ino, err := s.create(ctx, tx, fs.Create{Parent: dir, Mode: fs.ModeRegular | 0o666, Umask: umask})
	if content != nil && content.Size > 0 {
		tx.Ops = append(tx.Ops, &fs.Commit{Ino: ino, Extents: content.Extents, Stripes: content.Stripes})
	}
	return ino, err
}

// makeFolders adds the missing folders above a key to a Tx, and returns the last.
func (s *Store) makeFolders(ctx context.Context, tx *fs.Tx, p *place) (dir fs.Ino, err error) {
	dir = p.parent().Attr.Ino
	for i := len(p.Steps) - 1; i < len(p.names)-1 && err == nil; i++ {
		dir, err = s.create(ctx, tx, fs.Create{Parent: dir, Name: p.names[i], Mode: fs.ModeDir | 0o777, Umask: umask})
		tx.Ops = append(tx.Ops, &fs.Imply{Dir: dir, Implied: true})
	}
	return dir, err
}

// publish ends a Tx with the operations that make an unnamed file the object at p. The file gets
// its attributes first, while that causes no events.
func (s *Store) publish(ctx context.Context, tx *fs.Tx, p *place, ino fs.Ino, x Xattrs, digest string) error {
	replaceXattrs(tx, ino, nil, x)
	dir, err := s.makeFolders(ctx, tx, p)
	tx.Ops = append(tx.Ops, &fs.Publish{Ino: ino, Parent: dir, Name: p.name(), Digest: digest})
	return err
}

var errFolderData = fault.InvalidArgument.New("a key that ends in a slash is a folder, which cannot have data")

func (s *Store) putFolder(ctx context.Context, w *Write, in *Input) (Object, error) {
	if _, err := io.Copy(in.Verifier, &limited{r: in.Body, err: errFolderData}); err != nil {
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
			ino, err = s.create(ctx, tx, fs.Create{Parent: ino, Name: p.name(), Mode: fs.ModeDir | 0o777, Umask: umask})
		}
		replaceXattrs(tx, ino, xattrsOf(p.Xattrs), w.Xattrs)
		return tx, err
	})
	return objectOf(&fs.Attr{Mode: fs.ModeDir, Mtime: s.o.Clock()}), err
}

// Delete removes an object if it exists, and the folders that were there only for it. A folder that
// is not empty stays until it is.
func (s *Store) Delete(ctx context.Context, ref *Ref, cond Conditions) error {
	_, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, err := locate(ctx, from, ref, nil, false)
		if err != nil || !p.exists() {
			return nil, err
		}
		tx, err := p.newTx(cond)
		if err != nil {
			return nil, err
		}
		tx.Pre = append(tx.Pre, p.entry(len(p.names)))
		if dir := p.parent().Attr.Ino; p.folder {
			tx.Ops = []fs.Op{&fs.Imply{Dir: p.last().Attr.Ino, Implied: true}, &fs.Prune{Dir: p.last().Attr.Ino}}
		} else {
			tx.Ops = []fs.Op{&fs.Unlink{Parent: dir, Name: p.name()}, &fs.Prune{Dir: dir}}
		}
		return tx, nil
	})
	return err
}
