package console

import (
	"path"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
)

func mkdir(r *request) (reply, error) {
	if err := checkName(r.field("name")); err != nil {
		return nil, err
	}
	p, err := r.spell(path.Join(r.filePath(), r.field("name")))
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(r.field("with")) != "" {
		return r.mkdirForTeam(p)
	}
	return done(fileURL(p), "The folder is ready.", r.shell("mkdir -p", p)), r.user.files.MkdirAll(r.Context(), p)
}

// destination returns the path in the field "to", which may be relative to a folder.
func (r *request) destination(dir string) (string, error) {
	to := r.field("to")
	if to == "" {
		return "", invalid("give a name, or a path that begins with /")
	}
	if strings.HasPrefix(to, "/") {
		dir = "/"
	}
	return path.Join(dir, to), nil
}

func rename(r *request) (reply, error) {
	s, err := r.selected()
	if err != nil {
		return nil, err
	}
	if err := r.expectFiles(s); err != nil {
		return nil, err
	}
	if len(s.paths) > 1 {
		return nil, invalid("select only one file or folder to rename it")
	}
	from := s.paths[0]
	r.recordSelection(s)
	to, err := r.destination(path.Dir(from))
	if err != nil {
		return nil, err
	}
	if to, err = r.spell(to); err != nil {
		return nil, err
	}
	text := "Renamed " + quotedName(from) + " to " + quotedName(to) + "."
	if to != from {
		target := func(string) string { return to }
		if _, err := r.user.files.Move(r.Context(), s.paths, userfs.MoveOptions{Anyway: r.confirmed()}, target); err != nil {
			return r.askIfExposed(err, s, path.Dir(to))
		}
		text += r.afterMove(s.paths, target)
	}
	next := fileURL(to)
	if r.Form.Has("selection") { // from a row
		next = r.backTo(r.filePath())
	}
	return done(next, text, r.shell("mv -nT", from, to)), nil
}
