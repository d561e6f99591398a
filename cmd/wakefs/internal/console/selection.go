package console

import (
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/triggers/script"
)

// maxSelected bounds the items of a form. A page has no more.
const maxSelected = folderPage

// A selection is what an action is for: the items of a form, which are escaped paths from the
// folder in the URL, or else the path in the URL itself.
type selection struct {
	dir   string   // has all of them, directly or not
	paths []string // none is below another
}

func (r *request) selected() (selection, error) {
	s, items := selection{dir: r.filePath()}, r.Form["item"]
	if _, err := r.user.files.Stat(r.Context(), s.dir); err != nil {
		return s, err
	}
	switch {
	case r.Form.Has("whole"):
		return r.wholeFolder(s.dir)
	case len(items) > maxSelected:
		return s, invalid("select at most %d files and folders at a time", maxSelected)
	case len(items) == 0 && r.Form.Has("selection"):
		return s, invalid("nothing is selected; tick one or more files or folders first")
	case len(items) == 0:
		return selection{path.Dir(s.dir), []string{s.dir}}, nil
	}
	var paths []string
	for _, item := range items {
		name, err := url.PathUnescape(item)
		if err != nil || name == "" || path.Clean("/"+name) != "/"+name {
			return s, invalid("%q is no path below %s; reload the page", clip(60, item), s.dir)
		}
		paths = append(paths, path.Join(s.dir, name))
	}
	slices.Sort(paths)
	for _, p := range paths {
		if !s.covers(p) {
			s.paths = append(s.paths, p)
		}
	}
	return s, nil
}

// wholeFolder selects all entries of a folder, if they are those of the version in the field
// "whole". A file that has arrived since must not be deleted unseen.
func (r *request) wholeFolder(dir string) (selection, error) {
	s := selection{dir: dir}
	list, more, err := r.user.files.Names(r.Context(), dir, "", maxSorted)
	if err != nil {
		return s, err
	}
	a, err := r.user.files.Stat(r.Context(), dir)
	if err != nil {
		return s, err
	}
	if more || len(list) == 0 || fmt.Sprint(a.Version) != r.field("whole") {
		return s, invalid("%s has changed since you selected all of it; select it again", dir)
	}
	for _, e := range list {
		s.paths = append(s.paths, path.Join(dir, e.Name))
	}
	return s, nil
}

// fitsForm reports whether a form can name each of the items.
func (s selection) fitsForm() bool { return len(s.paths) <= maxSelected }

// covers reports whether a path is selected, or below one that is.
func (s selection) covers(p string) bool {
	return slices.ContainsFunc(s.paths, func(dir string) bool { return script.Within(p, dir) })
}

// relative returns a path from a folder that it is below.
func relative(dir, p string) string { return strings.TrimPrefix(p[len(dir):], "/") }

// fields returns those of a form that makes the selection.
func (s selection) fields() url.Values {
	fields := url.Values{}
	for _, p := range s.paths {
		fields.Add("item", escapePath(relative(s.dir, p)))
	}
	return fields
}

// String names the first items.
func (s selection) String() string {
	first := quotedName(s.paths[0])
	switch len(s.paths) {
	case 1:
		return first
	case 2:
		return first + " and " + quotedName(s.paths[1])
	}
	return first + " and " + count(len(s.paths)-1, "other item")
}

func quotedName(p string) string { return "“" + clip(60, path.Base(p)) + "”" }

// details lists the paths for a question.
func (s selection) details() (lines []string) {
	for _, p := range s.paths[:min(len(s.paths), maxSelected)] {
		lines = append(lines, clip(120, p))
	}
	if more := len(s.paths) - len(lines); more > 0 {
		lines = append(lines, "… and "+number(more)+" more")
	}
	return lines
}

// shellFor is like shell, but returns "" for more paths than anybody would read.
func (r *request) shellFor(command string, paths ...string) string {
	if len(paths) > 4 {
		return ""
	}
	return r.shell(command, paths...)
}

// recordSelection logs the items of an action, which its URL lacks.
func (r *request) recordSelection(s selection) {
	if r.Form.Has("item") || r.Form.Has("whole") {
		r.s.audit("selection in the console",
			"who", r.user.Name(), "action", r.URL.RequestURI(), "items", s.details())
	}
}

// describeTree returns the numbers of a tree in words.
func describeTree(t userfs.Tree) string {
	files := count(t.Files, "file") + " with " + size(t.Bytes)
	switch {
	case t.Entries() == 0:
		return "nothing"
	case t.Folders == 0:
		return files
	case t.Files == 0:
		return count(t.Folders, "folder")
	}
	return files + ", and " + count(t.Folders, "folder")
}

// backTo returns the URL of a folder, with the order and view of the page that has sent the form.
func (r *request) backTo(dir string) string {
	query, err := url.ParseQuery(r.field("selection"))
	if err != nil || len(query) == 0 {
		return fileURL(dir)
	}
	return fileURL(dir) + "?" + query.Encode()
}
