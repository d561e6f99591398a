package console

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/filename"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs/acl"
)

const (
	pickerNames  = 20_000 // among which the picker looks for folders
	pickerWeight = 30_000 // bytes of HTML for them
)

// A folderPicker is the dialog in which a user chooses where a selection goes.
type folderPicker struct {
	place
	Folders  []string // paths
	More     bool
	Obstacle string // why the selection cannot go here
	Reshare  string // how its sharing would follow

	Action, Back string
	Fields       url.Values
}

// move moves a selection to the folder in the field "to". Without that, it shows the picker at the
// folder in "open", or in "typed". Only the last is not escaped.
func move(r *request) (reply, error) {
	s, err := r.selected()
	if err != nil {
		return nil, err
	}
	if err := r.expectFiles(s); err != nil {
		return nil, err
	}
	if !r.Form.Has("to") {
		return r.pickFolder(s)
	}
	to, err := unescapePath(r.field("to"))
	if err != nil {
		return nil, err
	}
	s.paths = slices.DeleteFunc(s.paths, func(p string) bool { return path.Dir(p) == to })
	if len(s.paths) == 0 {
		return nil, invalid("that is in %s already; choose another folder", to)
	}
	r.recordSelection(s)

	r.outlastBrowser()
	target := func(p string) string { return path.Join(to, path.Base(p)) }
	how := userfs.MoveOptions{Anyway: r.confirmed(), TakesOver: r.Form.Has("reshare")}
	left, err := r.user.files.Move(r.Context(), s.paths, how, target)
	if err != nil {
		return r.askIfExposed(err, s, to)
	}
	next := r.backTo(s.dir)
	if !r.Form.Has("selection") {
		next = fileURL(to)
	}
	command := r.shellFor("mv -n", append(slices.Clone(s.paths), to)...)
	result := done(next, "Moved "+s.String()+" to "+clip(80, to)+".", command)
	result.Undo = moveBack(s, to)
	var outcome userfs.Reshared
	if r.Form.Has("reshare") {
		if outcome, err = r.reshare(s, to, left); err != nil {
			return nil, fmt.Errorf("that has moved to %s, but check with whom it is shared: %w", to, err)
		}
		result.Text += " That folder's shares replace those of its former one." + leftOut(outcome.Skipped)
		if outcome.TookOver {
			result.Text += " The files of others now belong to you."
		}
		if result.Undo != nil {
			result.Undo.Fields.Set("reshare", "yes")
		}
	}
	if outcome.TookOver || outcome.Irreversible {
		result.Undo = nil
	}
	result.Text += r.afterMove(s.paths, target)
	return result, nil
}

// afterMove says what a move has meant for colleagues. The new paths must be in one folder.
func (r *request) afterMove(paths []string, target func(string) string) (text string) {
	moved := map[string][]string{} // by the former folder
	for _, p := range paths {
		moved[path.Dir(p)] = append(moved[path.Dir(p)], target(p))
	}
	var lockedOut []acl.Entry
	for former, now := range moved {
		out, err := r.user.files.LockedOut(r.Context(), former, now)
		if err != nil {
			return " Check whether colleagues still reach their shares: " + r.user.Explain(err)
		}
		lockedOut = append(lockedOut, out...)
	}
	if len(lockedOut) > 0 {
		text = " The new folder is closed to " + r.user.entryNames(lockedOut) +
			", who can no longer open what is shared with them. Share it again to let them in."
	}
	return text
}

// askIfExposed turns the refusal of a move that cannot be sealed into a question.
func (r *request) askIfExposed(err error, s selection, dir string) (reply, error) {
	refused, ok := errors.AsType[*userfs.ExposedError](err)
	if !ok {
		return nil, err
	}
	q := question{Details: listExposed(refused.Exposed), Button: "Move anyway", Back: r.backTo(s.dir), Text: []string{
		"Colleagues may pass through " + clip(80, dir) + " to what is shared with them. " +
			"You cannot close these, so they could be opened there by guessing their names:",
	}}
	return r.ask("Move "+s.String()+" to "+clip(80, dir)+"?", q), nil
}

func unescapePath(escaped string) (string, error) {
	p, err := url.PathUnescape(escaped)
	if err != nil || !strings.HasPrefix(p, "/") {
		return "", invalid("%q is no escaped path that begins with /", clip(60, escaped))
	}
	return path.Clean(p), nil
}

// moveBack returns the opposite of a move, or nil if the items are many or from several folders.
func moveBack(s selection, to string) *submission {
	from, moved := path.Dir(s.paths[0]), selection{dir: to}
	for _, p := range s.paths {
		if path.Dir(p) != from || !s.fitsForm() {
			return nil
		}
		moved.paths = append(moved.paths, path.Join(to, path.Base(p)))
	}
	fields := moved.fields()
	fields.Set("to", escapePath(from))
	return &submission{Action: "/move" + escapePath(to), Fields: fields}
}

func (r *request) pickFolder(s selection) (_ reply, err error) {
	r.asked = true
	p := s.dir
	if r.Form.Has("open") {
		if p, err = unescapePath(r.field("open")); err != nil {
			return nil, err
		}
	} else if r.field("typed") != "" {
		p = path.Clean("/" + r.field("typed"))
	}
	dir, err := r.parentAt(p)
	if err != nil {
		return nil, err
	}
	d := &folderPicker{place: placeOf(p, dir.attr), Fields: url.Values{}}
	d.Action, d.Back = "/move"+escapePath(r.filePath()), r.backTo(r.filePath())
	for _, name := range []string{"item", "whole", "selection", seenField} {
		d.Fields[name] = r.Form[name]
	}
	switch {
	case s.covers(p):
		d.Obstacle = "A folder cannot be moved into itself."
	case !slices.ContainsFunc(s.paths, func(item string) bool { return path.Dir(item) != p }):
		d.Obstacle = "Choose the folder to move to."
	case !dir.editable:
		d.Obstacle = "You may not add to this folder."
	default:
		plan, err := r.resharingFor(s, p)
		if err != nil {
			return nil, err
		}
		d.Reshare = plan.describe(r.user)
	}
	return &page{template: "folderPicker", Title: "Move " + s.String(), Data: d}, d.addFolders(r, s)
}

func (d *folderPicker) addFolders(r *request, s selection) error {
	if d.Past {
		return invalid("nothing can be moved into %s; choose a folder of the present", d.Path)
	}
	list, more, err := r.user.files.Names(r.Context(), d.Path, "", pickerNames)
	d.More = more || userfs.IsDenied(err)
	if err != nil && !userfs.IsDenied(err) {
		return err
	}
	weight := 0
	for _, e := range list {
		if !e.Attr.IsDir() {
			continue
		}
		p := path.Join(d.Path, e.Name)
		weight += rowWeight/5 + 2*weightOf(p)
		if weight > pickerWeight {
			d.More = true
			break
		}
		if !s.covers(p) {
			d.Folders = append(d.Folders, p)
		}
	}
	slices.SortFunc(d.Folders, func(a, b string) int {
		return strings.Compare(filename.Key(path.Base(a)), filename.Key(path.Base(b)))
	})
	return nil
}
