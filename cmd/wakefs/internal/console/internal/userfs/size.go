package userfs

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
)

// MaxCounted is how many files and folders Sizes looks at.
const MaxCounted = 1_000_000

// A Size is what the user can list below a folder.
type Size struct {
	Path string
	Tree
	Closed  int  // folders that the user may not read or enter
	Stopped bool // the count has reached MaxCounted
}

var errCounted = errors.New("enough entries are counted")

// Sizes returns the size of a folder, and of each folder in it. As with du, a file with several
// names adds its bytes only where it is found first. The folder must come from Stat.
func (u *FS) Sizes(ctx context.Context, top Entry) (total Size, folders []Size, err error) {
	c := counter{FS: u, ctx: ctx, left: MaxCounted, linked: map[fs.Ino]bool{}}
	total.Path = top.Path
	err = u.Each(ctx, top, func(e Entry) error {
		if err := c.add(&total, e); err != nil || !e.Attr.IsDir() {
			return err
		}

		s := Size{Path: e.Path}
		err := c.addBelow(&s, e)
		folders = append(folders, s)
		total.Files += s.Files
		total.Folders += s.Folders
		total.Bytes += s.Bytes
		total.Closed += s.Closed
		return err
	})
	if errors.Is(err, errCounted) {
		total.Stopped = true
		err = nil
	}
	return total, folders, err
}

// A counter is one run of Sizes.
type counter struct {
	*FS
	ctx    context.Context
	left   int
	linked map[fs.Ino]bool // the files with several names that are counted
}

func (c *counter) add(s *Size, e Entry) error {
	if c.left == 0 {
		s.Stopped = true
		return errCounted
	}
	c.left--

	if c.linked[e.Attr.Ino] {
		e.Attr.Size = 0
	}
	if !e.Attr.IsDir() && e.Attr.Nlink > 1 {
		c.linked[e.Attr.Ino] = true
	}
	s.add(&e.Attr)
	return nil
}

func (c *counter) addBelow(s *Size, dir Entry) error {
	err := c.Each(c.ctx, dir, func(e Entry) error {
		if err := c.add(s, e); err != nil || !e.Attr.IsDir() {
			return err
		}
		return c.addBelow(s, e)
	})
	if IsDenied(err) || fs.KindOf(err) == fs.KindNameTooLong {
		s.Closed++
		return nil
	}
	if IsMissing(err) {
		return nil
	}
	return err
}
