package overlay

import (
	"io/fs"
	"path"
	"time"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Guards keep a command line from reading two kinds of files in its current folder and its home:
// those that the terminal has and the function has not, and those that a sender may have put there
// (senders.go). It may list, replace, extend and remove them.
type Guards struct {
	l      *Layers
	t      *Terminal // nil unless the program is a command line
	byFile map[FileID]*Guard

	exposed                time.Time       // when the program first read what is not its own
	trusted                map[string]bool // the paths that it has found without a mark
	namedLate, writtenLate map[FileID]bool // when a sender may have had a say
	named                  map[FileID]bool // at any time
}

// A FileID is the caller's number for a file or directory. It stays when the name changes.
type FileID uint64

// A Place is a name in a directory.
type Place struct {
	Dir, Name string // as Layers take them
	DirID     FileID
	Seen      string // the path by which the program has reached the name
}

// A Guard keeps a program from reading one file.
type Guard struct {
	Refusal
	Skip   int64 // the bytes that the terminal's file has before those in the Host
	Hidden bool  // the file must not exist for the program
}

// IsMissing reports whether the function lacks the content. g may be nil.
func (g *Guard) IsMissing() bool { return g != nil && (g.Cause == LeftOut || g.Cause == Awaited) }

// NewGuards returns the guards for the program that has these layers.
func NewGuards(l *Layers) *Guards {
	return &Guards{
		l: l, t: l.o.Terminal, byFile: map[FileID]*Guard{}, named: map[FileID]bool{},
		trusted: map[string]bool{}, namedLate: map[FileID]bool{}, writtenLate: map[FileID]bool{},
	}
}

// Of returns the guard of a file, or nil.
func (gs *Guards) Of(id FileID) *Guard { return gs.byFile[id] }

// Set gives a file its guard, which may be nil.
func (gs *Guards) Set(id FileID, g *Guard) { gs.byFile[id] = g }

// CheckRead returns a *Refusal if the program may not read a file.
func (gs *Guards) CheckRead(id FileID) error {
	if g := gs.byFile[id]; g != nil {
		return &g.Refusal
	}
	return nil
}

// ForMissing returns the guard for an entry of the record that IsMissing, or nil if it needs none.
func (gs *Guards) ForMissing(at Place, e *terminal.Entry) *Guard {
	if e.Kind == terminal.LeftOut && e.Size == 0 {
		return nil
	}

	g := &Guard{Refusal: Refusal{Cause: LeftOut, Label: e.Path, Path: path.Join(gs.l.Upper(at.Dir), at.Name)}, Skip: e.Size}
	if e.Kind == terminal.Awaited {
		g.Cause = Awaited
	}
	return g
}

// For returns the guard for a file of the Host, or nil if it needs none.
func (gs *Guards) For(at Place, a *wake.Attr) (*Guard, error) {
	l := gs.l
	if gs.t == nil || l.Lower(at.Dir, at.Name) != nil || gs.t.Label(at.Seen) == "" {
		return nil, nil
	}

	if e := l.original(at.Dir, at.Name); e != nil && e.Size > 0 && a.Mode.IsRegular() && l.isExtended(at.Dir, at.Name) {
		if isGone, err := l.isGone(at.Dir, at.Name); err != nil || !isGone {
			return gs.ForMissing(at, e), err
		}
	}

	p := l.Resolve(at.Dir, at.Name)
	cannotBeMarked := a.Mode&fs.ModeSymlink != 0 || l.isForeign(a) || !l.InState(p)
	if a.Mode&Mark == 0 && !cannotBeMarked && gs.Of(at.DirID) == nil {
		gs.trusted[p] = true
		return nil, nil
	}
	if !gs.Distrusts(at, a) {
		return nil, nil
	}

	g := &Guard{Refusal: Refusal{Cause: Sent, Label: gs.t.Label(at.Seen), Path: p}}
	if gs.cameAlong(at.Dir, at.Name) {
		g.Cause = ChangedCode
	} else {
		g.Hidden = !a.Mode.IsDir() && IsModule(at.Name) && !gs.l.globs().Names(at.Name)
	}
	return g, nil
}

// Lift is called when a file has lost all its content. An error must fail the call.
func (gs *Guards) Lift(id FileID, at Place) error {
	g := gs.byFile[id]
	delete(gs.byFile, id)
	if !g.IsMissing() {
		return nil
	}
	return gs.l.NoteGone(at.Dir, at.Name)
}
