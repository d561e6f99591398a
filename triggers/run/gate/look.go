package gate

import (
	"context"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A File is the present state of an event's file. It is zero if the file is gone.
type File struct {
	fs.Attr
	Obstacle *Obstacle // nil if it is whole
}

// Gone reports whether there is no such file.
func (f *File) Gone() bool { return f.Ino == 0 }

// Untouched reports whether the file is exactly as the event has left it.
func (f *File) Untouched(e *fs.Event) bool { return f.Ino == e.Ino && f.Version == e.Version }

// HasContentOf reports whether the file still has the content that the event has announced.
func (f *File) HasContentOf(e *fs.Event) bool { return f.Ino == e.Ino && f.DataVersion <= e.Version }

// Unfinished returns how the file's writer has broken off, or "".
func (f *File) Unfinished() string {
	if f.Obstacle == nil {
		return ""
	}
	return f.Obstacle.Unfinished
}

// Describe makes an event describe the file as it is.
func (f *File) Describe(e *fs.Event) {
	e.Ino = f.Ino
	e.Version = f.Version
	e.Size = f.Size
	e.Mode = f.Mode
	e.UID = f.UID
	e.GID = f.GID
}

// Find returns the regular file at a path. It follows no symbolic link, since the paths of events
// have none. Errors: KindAccess.
func (v View) Find(ctx context.Context, p string) (File, error) {
	a, err := v.lookUp(ctx, p)
	if err != nil || a.Ino == 0 {
		return File{}, err
	}
	return v.Follow(ctx, p, a.Ino)
}

// FindFolder is Find for a folder. It does not look at what is in it.
func (v View) FindFolder(ctx context.Context, p string) (File, error) {
	a, err := v.lookUp(ctx, p)
	if err != nil || !a.IsDir() {
		return File{}, err
	}
	return File{Attr: a}, nil
}

// lookUp returns what is at a path, or zero.
func (v View) lookUp(ctx context.Context, p string) (fs.Attr, error) {
	a := fs.Attr{Ino: fs.RootIno, Mode: fs.ModeDir}
	for name := range strings.SplitSeq(strings.TrimPrefix(p, "/"), "/") {
		if !a.IsDir() {
			return fs.Attr{}, nil
		}

		var err error
		a, err = v.Lookup(ctx, a.Ino, name)
		if isGone(err) {
			return fs.Attr{}, nil
		}
		if err != nil {
			return fs.Attr{}, err
		}
	}
	return a, nil
}

// Follow returns the regular file that was at a path, wherever it is now.
func (v View) Follow(ctx context.Context, p string, ino fs.Ino) (File, error) {
	a, err := v.GetAttr(ctx, ino)
	if isGone(err) {
		return File{}, nil
	}
	if err != nil || !a.IsRegular() || a.Nlink == 0 {
		return File{}, err
	}

	obstacle, err := v.Inspect(ctx, p, &a)
	return File{a, obstacle}, err
}

// Mates looks for the files that go with an event's file.
type Mates struct {
	View
	// Resolve finds a path in View, as the function would.
	Resolve func(path string) (fs.Attr, error)
	// Scratch is a second view, for the contents of directories. A decision does not depend on all
	// that it reads: the call checks each file that it opens.
	Scratch View
	// Own is the event's file, which is judged by itself.
	Own fs.Ino
	// Tolerates reports whether a file in a directory may stay as it is, although it is not whole.
	Tolerates func(*fs.Attr, *Obstacle) bool
	// Saw is told of each file in a directory that is no obstacle.
	Saw func(path string, f *File)
}

// Check returns nil if a path exists, and all files at or below it are whole. One that the path
// names itself is never tolerated.
func (m Mates) Check(ctx context.Context, p string) (*Obstacle, error) {
	a, err := m.Resolve(p)
	switch {
	case isGone(err):
		return &Obstacle{Path: p}, nil
	case err != nil:
		return nil, err
	case a.IsDir():
		return m.checkBelow(ctx, p, a.Ino)
	case a.Ino == m.Own:
		return nil, nil
	}

	f, err := m.Follow(ctx, p, a.Ino)
	return f.Obstacle, err
}

func (m Mates) checkBelow(ctx context.Context, p string, dir fs.Ino) (*Obstacle, error) {
	for entry, err := range fs.Entries(ctx, m.Scratch, dir, "") {
		if isGone(err) || fs.KindOf(err) == fs.KindAccess { // the function will not see it either
			return nil, nil
		}
		if err != nil {
			return nil, err
		}

		obstacle, err := m.checkEntry(ctx, path.Join(p, entry.Name), &entry.Attr)
		if obstacle != nil || err != nil {
			return obstacle, err
		}
	}
	return nil, nil
}

func (m Mates) checkEntry(ctx context.Context, p string, a *fs.Attr) (*Obstacle, error) {
	if a.IsDir() {
		return m.checkBelow(ctx, p, a.Ino)
	}

	f, err := m.Scratch.Follow(ctx, p, a.Ino)
	if f.Gone() || err != nil {
		return nil, err
	}
	if f.Obstacle != nil && !m.Tolerates(&f.Attr, f.Obstacle) {
		// Again in View, since the wait depends on this file.
		if o, err := m.Check(ctx, p); o != nil || err != nil {
			return o, err
		}
	}

	m.Saw(p, &f)
	return nil, nil
}
