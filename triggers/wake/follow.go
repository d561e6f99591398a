package wake

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Results says where a function keeps what it makes of the files below a folder.
type Results struct {
	In string // the folder of the sources
	// Out is a folder that the function may write. A hidden file in it holds the position while
	// Follow goes through a large folder.
	Out string
	// Of returns the paths that the results of a source have, if they exist. It gets any file below
	// In.
	Of func(source string) ([]string, error)
	// Mark is for results that lie in or below the folder of their source, and so move with it. It
	// names the extended attribute in which the function gives each result the name of its source.
	Mark string
}

// Follow keeps results in step with their sources. Call it for each event other than an arrival:
//
//	//wake:on ready,remove,rename /in/**/*.pdf
//	//wake:on attrib /in/**
//
//	if e.Type != wake.Arrive {
//		return c.Follow(e, wake.Results{In: "/in", Out: "/out", Of: resultsOf})
//	}
//
// After a Remove or a Rename, it removes the results of the name that is gone. Leave these events
// out of the rule to keep such results.
//
// If a folder moves before such an event is handled, the results are no longer at their old place.
// Follow removes them at the new one, if they have a Mark, and the function a rule for their moves:
//
//	//wake:on rename,folder /in/**/thumbs/*
//
// After an Attrib, it closes results to those who can no longer read their source. If that was a
// change to a folder, it goes through the files below it, in steps; see [Context.Again]. It opens
// no result to anybody, since that may be from an earlier content; run the function over the files
// for that.
func (c *Context) Follow(e Event, r Results) error {
	source := e.Path
	if e.Type == Rename {
		if err := c.removeOrphan(e.Path, &r); err != nil {
			return err
		}
		source = e.OldPath // the new path gets an arrival
	}
	if !isWithin(source, r.In) {
		return nil
	}

	info, err := c.Lstat(source)
	isGone := isNotExist(err) || errors.Is(err, ErrNotDir)
	switch {
	case err != nil && !isGone:
		return err
	case e.Type == Remove || e.Type == Rename:
		if !isGone && info.Mode().IsRegular() { // another file has the name, and arrives
			return nil
		}
		return r.each(source, c.RemoveAll)
	case e.Type != Attrib || isGone || c.admitsAll(source, info):
		return nil
	case info.IsDir():
		return c.narrowBelow(e, &r)
	}
	return c.narrow(source, &r)
}

// removeOrphan removes a file that has moved, if it is a marked result whose source is not at the
// new place.
func (c *Context) removeOrphan(file string, r *Results) error {
	if r.Mark == "" || !isWithin(file, r.In) {
		return nil
	}
	name, err := c.markOf(file, r.Mark)
	if err != nil || name == "" {
		return err
	}

	for dir := file; isWithin(path.Dir(dir), r.In) && dir != "/"; {
		dir = path.Dir(dir)
		source := path.Join(dir, name)
		results, err := r.Of(source)
		switch {
		case err != nil:
			return err
		case !slices.Contains(results, file):
		case c.Exists(source):
			return nil
		default:
			return c.Remove(file)
		}
	}
	return nil
}

// markOf returns the name in an attribute of a regular file, or "" if the function can read none.
func (c *Context) markOf(file, attr string) (string, error) {
	var name []byte
	info, err := c.Lstat(file)
	if err == nil && info.Mode().IsRegular() {
		name, err = c.GetXattr(file, attr)
	}

	isGone := isNotExist(err) || errors.Is(err, ErrNotDir)
	isForeign := errors.Is(err, ErrNoXattr) || errors.Is(err, fs.ErrPermission) || slices.Contains(name, '/')
	if isGone || isForeign {
		return "", nil
	}
	return string(name), err
}

// isWithin is like glob.Within, which this package may not import.
func isWithin(p, folder string) bool {
	rest, ok := strings.CutPrefix(p, strings.TrimSuffix(folder, "/"))
	return p == folder || (ok && strings.HasPrefix(rest, "/"))
}

func (r *Results) each(source string, do func(result string) error) error {
	results, err := r.Of(source)
	for _, result := range results {
		if err == nil && result != source {
			err = do(result)
		}
	}
	return err
}

// admitsAll reports whether a file or folder keeps no reader out. Most do, and programs set their
// times all day.
func (c *Context) admitsAll(name string, info FileInfo) bool {
	all := fs.FileMode(0o444)
	if info.IsDir() {
		all = 0o111
	}
	if info.Mode()&all != all {
		return false
	}

	_, err := c.GetXattr(name, "system.posix_acl_access")
	return errors.Is(err, ErrNoXattr)
}

func (c *Context) narrow(source string, r *Results) error {
	return r.each(source, func(result string) error {
		info, err := c.Lstat(result)
		if isNotExist(err) || errors.Is(err, ErrNotDir) || err == nil && info.Type() == fs.ModeSymlink {
			return nil
		}
		if err != nil {
			return err
		}
		return c.Inherit(result, result, source)
	})
}

// namesPerStep is how many names one step of narrowBelow looks at.
const namesPerStep = 500

// narrowBelow does one step for the folder of an event.
func (c *Context) narrowBelow(e Event, r *Results) error {
	cursor := path.Join(r.Out, fmt.Sprint(".follow-", e.Ino))
	stamp := fmt.Sprintln(e.Time.UnixNano(), e.Version) // that of a canceled event does not count
	stored, err := c.ReadFile(cursor)
	if err != nil && !isNotExist(err) {
		return err
	}

	w := stepWalk{c: c, left: namesPerStep, visit: func(file string) error { return c.narrow(file, r) }}
	var after []string
	if last, ok := strings.CutPrefix(string(stored), stamp); ok {
		after = strings.Split(last, "/")
	}
	if err := w.walk(e.Path, after); err != nil {
		return err
	}

	if w.left > 0 && stored == nil {
		return nil
	}
	if w.left > 0 {
		return c.Remove(cursor)
	}
	last := strings.TrimPrefix(strings.TrimPrefix(w.last, e.Path), "/")
	return errors.Join(c.WriteFile(cursor, []byte(stamp+last)), c.Chmod(cursor, 0o600), c.Again())
}

// A stepWalk visits the regular files among a limited number of names, in the order of Walk.
type stepWalk struct {
	c     *Context
	visit func(file string) error
	left  int
	last  string // the path of the last name
}

// walk goes through a folder. after has the names of the path below it at which it has stopped.
func (w *stepWalk) walk(dir string, after []string) error {
	from := ""
	if len(after) > 0 {
		from = after[0]
		if info, err := w.c.Lstat(path.Join(dir, from)); err == nil && info.IsDir() {
			if err := w.walk(path.Join(dir, from), after[1:]); err != nil {
				return err
			}
		}
	}

	for w.left > 0 {
		w.c.ops.Add(1)
		page, err := w.c.host.ReadDir(dir, from, w.left)
		if err != nil {
			return pathErr("readdir", dir, err)
		}
		if len(page) == 0 {
			return nil
		}

		for i := 0; i < len(page) && w.left > 0 && err == nil; i++ {
			from = page[i].Name
			w.last = path.Join(dir, from)
			w.left--
			if page[i].Mode.IsDir() {
				err = w.walk(w.last, nil)
			} else if page[i].Mode.IsRegular() {
				err = w.visit(w.last)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
