package imagekeeper

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A Want is the image of a live function.
type Want struct {
	Owner   fs.Cred
	Image   script.Image
	Scratch bool // the function has scratch space
	Grant   worker.Grant
}

func (w *Want) key() image.Key { return image.Key{Owner: w.Owner.UID, Digest: w.Image.Digest} }

// An Archive is one content of a file.
type Archive struct {
	Ino   fs.Ino
	Size  int64
	Stamp string // differs from that of any other file or content
}

// An UnusableError says why a function's owner cannot read an archive, and what to do.
type UnusableError struct{ text string }

func (e *UnusableError) Error() string { return e.text }

// A Source has the functions and their archives. Only Read may overlap with another call.
type Source interface {
	// Wants returns the images of all live functions.
	Wants(ctx context.Context) ([]Want, error)
	// Stat returns the file of an image. Errors other than an *UnusableError are temporary.
	Stat(ctx context.Context, w *Want) (Archive, error)
	// Read passes the content of an archive to use.
	Read(ctx context.Context, a Archive, use func(io.Reader) error) error
}

// Files is the Source of a node.
type Files struct {
	Meta     fs.Meta
	Stripes  *client.Stripes
	Clock    func() int64
	Accounts registry.Accounts

	parsed map[[2]string]*Want // by name and version; nil for a function without an image
}

// Wants implements Source.
func (f *Files) Wants(ctx context.Context) (wants []Want, err error) {
	list, err := f.Meta.Triggers(ctx)
	if err != nil {
		return nil, err
	}

	parsed := map[[2]string]*Want{}
	for _, t := range list {
		if t.Version == "" || registry.IsWatch(t.Name) {
			continue
		}
		version := [2]string{t.Name, t.Version}
		w, isKnown := f.parsed[version]
		if !isKnown {
			if w, err = f.parse(ctx, &t); err != nil {
				return nil, err
			}
		}

		parsed[version] = w
		if w != nil {
			w.Owner = t.Owner // it can change without the version
			wants = append(wants, *w)
		}
	}
	f.parsed = parsed
	return wants, nil
}

// parse returns nil for a script of a later release too, which this node cannot run.
func (f *Files) parse(ctx context.Context, t *fs.Trigger) (*Want, error) {
	source, err := f.Meta.TriggerSource(ctx, t.Name, t.Version)
	if err != nil {
		return nil, err
	}
	files, err := script.Unpack(t.Name, source)
	if err != nil {
		return nil, nil
	}

	spec, err := script.Parse(t.Name, files)
	if err != nil || spec.Image == nil {
		return nil, nil
	}
	return &Want{Image: *spec.Image, Scratch: spec.Scratch > 0, Grant: worker.ImageGrant(spec)}, nil
}

// Stat implements Source. It opens the file as a call of the function's owner would.
func (f *Files) Stat(ctx context.Context, w *Want) (Archive, error) {
	owner, err := registry.PresentOwner(ctx, f.Accounts, w.Owner)
	if err != nil {
		return Archive{}, err
	}
	h := host.New(ctx, f.Meta, f.Stripes, f.Clock, &fs.Trigger{Owner: owner}, nil, 0)
	defer run.CloseView(ctx, h)

	file, a, err := h.Open(w.Image.Path, wake.OpenRead, 0)
	if err != nil {
		return Archive{}, explain(w, err)
	}
	stamp := fmt.Sprint(a.Ino, " ", a.DataVersion, " ", a.Size, " ", a.ModTime.UnixNano())
	return Archive{Ino: fs.Ino(a.Ino), Size: a.Size, Stamp: stamp}, file.Close()
}

func explain(w *Want, err error) error {
	switch at := w.Image.Path; {
	case errors.Is(err, wake.ErrIO):
		return err
	case errors.Is(err, iofs.ErrNotExist):
		return &UnusableError{fmt.Sprintf("%q is missing; put the archive with sha256 %.12s back, or restore it from the trash", at, w.Image.Digest)}
	case errors.Is(err, iofs.ErrPermission):
		return &UnusableError{fmt.Sprintf("user %d, who owns the function, may not read %q; allow that with chmod", w.Owner.UID, at)}
	default:
		return &UnusableError{fmt.Sprintf("cannot open %q: %v; put the archive back", at, err)}
	}
}

// Read implements Source.
func (f *Files) Read(ctx context.Context, a Archive, use func(io.Reader) error) error {
	ctx = client.InBackground(ctx)
	c := client.New(client.Options{Meta: f.Meta, Stripes: f.Stripes, Clock: f.Clock})
	h, _, err := c.Open(ctx, nil, a.Ino, client.Read)
	if err != nil {
		return err
	}

	err = use(bufio.NewReaderSize(&fileReader{ctx: ctx, file: h}, 1<<20))
	return errors.Join(err, h.Release(context.WithoutCancel(ctx)))
}

type fileReader struct {
	ctx    context.Context
	file   *client.Handle
	offset int64
}

func (r *fileReader) Read(p []byte) (int, error) {
	n, err := r.file.ReadAt(r.ctx, p, r.offset)
	if err := cmp.Or(err, r.ctx.Err()); err != nil || n == 0 {
		return 0, cmp.Or(err, io.EOF)
	}

	r.offset += int64(n)
	return n, nil
}
