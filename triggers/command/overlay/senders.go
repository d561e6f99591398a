package overlay

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Programs load modules and settings from their two folders unasked, and a sender chooses what an
// archive has. So a later call reads a file that a call has made there after it had begun to read
// its input only if a glob of the record names the file. For code, the user must have written that
// glob. A module that the record does not name is hidden, so that the program finds its own.

// Mark is the bit in the mode of such a file in the state. Programs can neither see nor set it, and
// it costs no request. Among the results every file counts as marked.
const Mark = fs.ModeSticky

// IsModule reports whether an interpreter may come across a name while it searches for a library.
func IsModule(name string) bool {
	isScript := slices.Contains([]string{".sh", ".bash", ".awk", ".pl", ".r"}, strings.ToLower(path.Ext(name)))
	return terminal.IsCode(name) && !isScript && name[0] != '.'
}

func (l *Layers) globs() *terminal.Kept {
	switch {
	case l.kept != nil:
	case l.hasGlobs():
		l.kept = terminal.NewKept(l.o.Terminal.Keep, l.o.Terminal.Listed...)
	default:
		l.kept = terminal.NewKept(l.releasedGlobs())
	}
	return l.kept
}

// Distrusts reports whether it would do harm if a sender had put a file at a place.
func (gs *Guards) Distrusts(at Place, a *wake.Attr) bool {
	label := gs.t.Label(at.Seen)
	isInput := at.Name[0] != '.' && slices.Contains(gs.l.o.From, gs.l.Resolve(at.Dir, at.Name))
	switch {
	case label == "" || script.Within(at.Seen, gs.t.HomeDir+"/.cache") || gs.t.Owns(label):
		return false
	case !a.Mode.IsDir() && gs.isCode(at.Dir, at.Name), gs.Of(at.DirID) != nil:
		return true
	case isInput || !gs.isSearched(at.Dir) || gs.cameAlong(at.Dir, at.Name):
		return false
	}
	return !gs.l.globs().Has(label, a.Mode.IsDir())
}

func (gs *Guards) cameAlong(dir, name string) bool {
	e := gs.l.original(dir, name)
	return e != nil && e.Kind != terminal.LeftOut && e.Kind != terminal.LeftOutFolder
}

// isCode reports whether a name is that of code, or of a program that has come along.
func (gs *Guards) isCode(dir, name string) bool {
	if terminal.IsCode(name) {
		return true
	}
	if !gs.cameAlong(dir, name) {
		return false
	}
	if kind := gs.l.original(dir, name).Kind; kind != "" {
		return kind == terminal.Program
	}

	a, err := gs.l.o.Host.Stat(path.Join(dir, name), false)
	return err == nil && a.Mode.IsRegular() && a.Mode&0o100 != 0
}

// isSearched reports whether programs look into a directory unasked: it is one of the two folders,
// has their settings, or has a script.
func (gs *Guards) isSearched(dir string) bool {
	if !gs.l.IsLayered(dir) {
		return false
	}
	if _, below, isBelow := strings.Cut(dir[1:], "/"); !isBelow || below[0] == '.' {
		return true
	}

	for name := range gs.l.dirs[dir].lower {
		if gs.cameAlong(dir, name) && gs.isCode(dir, name) {
			return true
		}
	}
	return false
}

// Exposed returns when the program first read what is not its own, or the zero time.
func (gs *Guards) Exposed() time.Time { return gs.exposed }

// NoteRead records that the program has read a file, or listed a directory, that it has not made.
func (gs *Guards) NoteRead(p string) {
	isOwn := gs.l.InState(p) || gs.l.IsLayered(p) || gs.l.Lower(path.Dir(p), path.Base(p)) != nil
	if gs.exposed.IsZero() && !isOwn {
		gs.exposed = time.Now()
	}
}

// NoteWritten records that the program has written to a file.
func (gs *Guards) NoteWritten(id FileID) {
	if gs.t != nil && !gs.exposed.IsZero() {
		gs.writtenLate[id] = true
	}
}

// NoteNamed records that the program has given a file a name. isMovedIn says that the file was
// outside the state before the program ran.
func (gs *Guards) NoteNamed(id FileID, name string, isMovedIn bool) {
	stem := func(name string) string {
		before, _, _ := strings.Cut(strings.TrimLeft(name, "."), ".")
		return before
	}
	isOfInput := slices.ContainsFunc(gs.l.o.From, func(source string) bool { return stem(path.Base(source)) == stem(name) })

	gs.named[id] = true
	if gs.t != nil && (isMovedIn || isOfInput || !gs.exposed.IsZero()) {
		gs.namedLate[id] = true
	}
}

// IsLate reports whether the program has named or written a file when a sender may have had a say.
func (gs *Guards) IsLate(id FileID) bool { return gs.namedLate[id] || gs.writtenLate[id] }

// CheckReplaced is for a file that IsLate. It returns a *Refusal if that has the place of code that
// came along.
func (gs *Guards) CheckReplaced(at Place) error {
	label := gs.t.Label(at.Seen)
	if label == "" || gs.t.Owns(label) || !gs.cameAlong(at.Dir, at.Name) || !gs.isCode(at.Dir, at.Name) {
		return nil
	}
	return &Refusal{Cause: ReplacedCode, Label: label, Path: gs.l.Resolve(at.Dir, at.Name)}
}

// Finish is called for each file when the program has ended.
func (gs *Guards) Finish(id FileID, at Place, a *wake.Attr) error {
	if gs.named[id] {
		if err := gs.l.claim(at.Dir, at.Name); err != nil {
			return err
		}
	}
	return gs.mark(id, at, a)
}

// mark marks a file that a sender may have put into the state.
func (gs *Guards) mark(id FileID, at Place, a *wake.Attr) error {
	p := gs.l.Resolve(at.Dir, at.Name)
	if !gs.IsLate(id) || !gs.l.InState(p) || a.Mode&fs.ModeSymlink != 0 {
		return nil
	}

	isNew := gs.namedLate[id] && !gs.trusted[p]
	isCode := a.Mode.IsRegular() && gs.isCode(at.Dir, at.Name)
	if (!isNew && !isCode) || !gs.Distrusts(at, a) {
		return nil
	}

	now, err := gs.l.o.Host.Stat(p, false)
	if err != nil || gs.l.isForeign(&now) {
		return err
	}
	return gs.l.o.Host.SetAttr(p, wake.Change{Mode: new(now.Mode.Perm() | Mark)})
}
