package objects

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Object is a file or folder as it was at one moment.
type Object struct {
	client.FileVersion
	Size int64 // 0 for a folder
	checksum.Digest
	Xattrs Xattrs
	// FolderMoved is the last time, in ns, at which one of its folders may have been moved. Only Stat
	// sets it.
	FolderMoved int64

	folders []fs.WalkStep // the bucket and those below it; only Stat sets them
}

func objectOf(a *fs.Attr) Object {
	o := Object{FileVersion: client.FileVersion{Attr: *a}, Digest: checksum.Of(a)}
	if !a.IsDir() {
		o.Size = a.Size
	}
	return o
}

// Stat returns an object that the caller may read. forRead saves Read a lookup.
func (s *Store) Stat(ctx context.Context, ref *Ref, forRead bool) (*Object, error) {
	p, err := locate(ctx, s.o.Reader, ref, objectXattrs, forRead)
	switch {
	case err != nil:
		return nil, err
	case !p.exists():
		return nil, errNoKey(ref.Key)
	case !p.last().MayRead:
		return nil, fs.KindAccess
	}
	o := objectOf(&p.last().Attr)
	o.Xattrs, o.Extents = xattrsOf(p.Xattrs), p.Extents
	o.Xattrs.dropStale(&o.Attr)
	if p.AllExtents {
		o.To = o.Size
	}
	o.folders = p.Steps[1 : len(p.Steps)-1]
	for i := 2; i < len(p.Steps)-1; i++ { // below the bucket
		if a := &p.Steps[i].Attr; !a.Implied { // a move clears that
			o.FolderMoved = max(o.FolderMoved, a.Ctime)
		}
	}
	return &o, nil
}

// OwnerOf returns an error of the file system unless ref is a regular file that may be read.
func OwnerOf(ctx context.Context, m fs.Meta, ref *Ref) (uid uint32, err error) {
	p, err := locate(ctx, m, ref, nil, false)
	switch {
	case fault.NoSuchBucket.Matches(err), err == nil && !p.found():
		return 0, fs.KindNotFound
	case err != nil:
		return 0, err
	case p.last().Attr.IsDir():
		return 0, fs.KindIsDir
	case !p.exists():
		return 0, fs.KindInvalid
	case !p.last().MayRead:
		return 0, fs.KindAccess
	}
	return p.last().Attr.UID, nil
}

// ErrChanged is the error of reading an object that a program has since written to.
var ErrChanged = fault.ServiceUnavailable.New("a program keeps writing to the file; try again")

const (
	// Up to maxStreams reads use two large buffers each, and the others one small one.
	largeRead  = 1 << 20
	smallRead  = 64 << 10
	maxStreams = 32
)

var (
	largeBuffers = sync.Pool{New: func() any { return new([2][largeRead]byte) }}
	smallBuffers = sync.Pool{New: func() any { return new([smallRead]byte) }}
)

// Read writes n bytes of an object to w, from off on. They are all of the content that Stat saw,
// even if the object is replaced or deleted meanwhile, or else the error is ErrChanged.
func (s *Store) Read(ctx context.Context, o *Object, off, n int64, w io.Writer) error {
	if len(o.Extents) == 1 && o.Extents[0].Off == 0 && int64(len(o.Extents[0].Inline)) == o.Size {
		_, err := w.Write(o.Extents[0].Inline[off : off+n])
		return err
	}
	defer s.hold(o.Attr.Ino)()
	if n > smallRead {
		select {
		case s.streams <- struct{}{}:
			defer func() { <-s.streams }()
			return s.stream(ctx, o, off, off+n, w)
		default:
		}
	}
	buf := smallBuffers.Get().(*[smallRead]byte)
	defer smallBuffers.Put(buf)
	for end := off + n; off < end; off += smallRead {
		p := buf[:min(smallRead, end-off)]
		if err := s.readAt(ctx, o, p, off); err != nil {
			return err
		}
		if _, err := w.Write(p); err != nil {
			return err
		}
	}
	return nil
}

// stream reads into one buffer while it writes the other.
func (s *Store) stream(ctx context.Context, o *Object, off, end int64, w io.Writer) error {
	bufs := largeBuffers.Get().(*[2][largeRead]byte)
	defer largeBuffers.Put(bufs)
	p := bufs[0][:min(largeRead-off%largeRead, end-off)]
	err := s.readAt(ctx, o, p, off)
	read := make(chan error, 1)
	for i := 1; err == nil && len(p) > 0; i++ {
		off += int64(len(p))
		next := bufs[i%2][:min(largeRead, end-off)]
		go func() { read <- s.readAt(ctx, o, next, off) }()
		_, err = w.Write(p)
		p, err = next, errors.Join(err, <-read)
	}
	return err
}

// readAt fills p with an object's bytes from off on.
func (s *Store) readAt(ctx context.Context, o *Object, p []byte, off int64) error {
	ctx, cancel := context.WithTimeout(ctx, 2*metaTimeout)
	defer cancel()
	err := s.durable.ReadVersion(ctx, &o.FileVersion, p, off)
	if errors.Is(err, client.ErrChanged) {
		return ErrChanged
	}
	return err
}

// Parts returns the sizes of the parts in which an object was uploaded, and their checksums if they
// were kept. It returns none for an object that has no parts.
func (s *Store) Parts(ctx context.Context, o *Object) ([]checksum.Part, error) {
	x, err := s.partXattrs(ctx, o)
	if err != nil {
		return nil, err
	}
	var parts []checksum.Part
	left, sums, each := o.Size, x[partSumsXattr], o.Algorithm.Size()
	for b := []byte(x[partSizesXattr]); len(b) > 0; {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(left) {
			return nil, nil // its owner has changed the attribute
		}
		part := checksum.Part{Size: int64(size)}
		if i := len(parts); i < o.Parts && len(sums) == o.Parts*each {
			part.Algorithm, part.Sum = o.Algorithm, sums[i*each:][:each]
		}
		parts, b, left = append(parts, part), b[n:], left-part.Size
	}
	if left != 0 || len(parts) != o.Parts {
		return nil, nil
	}
	return parts, nil
}

// partXattrs returns the attributes that describe an object's parts.
func (s *Store) partXattrs(ctx context.Context, o *Object) (Xattrs, error) {
	x := Xattrs{}
	if o.Attr.Digest == "" || o.Parts == 0 {
		return x, nil
	}
	for _, name := range []string{partSizesXattr, partSumsXattr} {
		if b, err := s.o.Reader.GetXattr(ctx, o.Attr.Ino, name); err == nil {
			x[name] = string(b)
		} else if fs.KindOf(err) != fs.KindNoAttr {
			return nil, err
		}
	}
	return x, nil
}
