package command

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/wakefs/wakefs/triggers/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A command line must not read two kinds of files in its current folder and its home folder. It may
// list, replace, extend and remove them, and reading one fails the call for good.
//
// The first are those that the terminal has, and the function has not.
//
// The second are those that a sender may have put there, as in an archive that an earlier call has
// unpacked. Programs load modules and settings from these folders unasked. Such a file is one that
// a call has made after it had begun to read its input, and that is either code, or has a name
// which the function's text does not account for. In the state, the sticky bit marks it: programs
// can neither see nor set that, and it costs no request. Among the results every file counts as
// marked. Code that the text does not name is hidden instead, so that the program finds its own
// module.

// A guard keeps a program from reading a node.
type guard struct {
	label   string          // its path, as a terminal.Record has it
	missing *terminal.Entry // nil if a sender may have put it there
	skip    int64           // the bytes that the terminal's file has before those in the Host
}

// origins is what the view has observed about the names in the state.
type origins struct {
	exposed bool            // the program has read a file or a listing that is not its own
	since   time.Time       // when it has first done so
	trusted map[string]bool // the paths that it has found without a mark
	text    string          // the command and the function's own files, once they are needed
	hidden  []string        // the code that it was not shown
}

// seenAs returns the path by which the program has reached a name in a directory.
func (n *node) seenAs(name string) string {
	if len(n.names) == 0 || n.standsFor != "" {
		return n.standsFor + "/" + name
	}
	return n.names[0].dir.seenAs(n.names[0].name) + "/" + name
}

func (v *view) guardMissing(n *node, e *terminal.Entry) {
	if e.Kind != terminal.LeftOut || e.Size > 0 {
		n.guard = &guard{label: e.Path, missing: e, skip: e.Size}
	}
}

// admit returns the guard for a name that the Host has, if it needs one, and whether it is shown.
func (v *view) admit(dir *node, name string, a *wake.Attr) (g *guard, shown bool, err error) {
	if v.typed == nil || dir.overlay != nil && dir.overlay.own[name] {
		return nil, true, nil
	}
	label := v.typed.label(dir.seenAs(name))
	if label == "" {
		return nil, true, nil
	}

	if o := dir.overlay; o != nil && o.lower[name] != nil && o.lower[name].Size > 0 && a.Mode.IsRegular() {
		if isGone, err := v.isGone(dir, name); err != nil || !isGone {
			return &guard{label: label, missing: o.lower[name], skip: o.lower[name].Size}, true, err
		}
	}

	p := dir.below(name)
	isMarked := a.Mode&(fs.ModeSticky|fs.ModeSymlink) != 0 || v.isForeign(a) || !v.inState(p) || dir.guard != nil
	if !isMarked {
		v.origins.trusted[p] = true
	}
	if !isMarked || !v.distrusts(dir, name, a) {
		return nil, true, nil
	}

	isUnasked := !a.Mode.IsDir() && terminal.IsCode(name) && !cameAlong(dir, name) && !v.mentions(name)
	if isUnasked {
		v.concealed[p] = true
		record(&v.origins.hidden, p)
	}
	return &guard{label: label}, !isUnasked, nil
}

// isForeign reports whether a file belongs to another user, so that a function may be unable to
// mark it.
func (v *view) isForeign(a *wake.Attr) bool {
	host, ok := v.call.Host.(owned)
	return ok && a.UID != host.Owner()
}

func cameAlong(dir *node, name string) bool {
	if dir.overlay == nil || dir.overlay.lower[name] == nil {
		return false
	}
	kind := dir.overlay.lower[name].Kind
	return kind != terminal.LeftOut && kind != terminal.LeftOutFolder
}

// distrusts reports whether it would do harm if a sender had put a file under a name.
func (v *view) distrusts(dir *node, name string, a *wake.Attr) bool {
	p := dir.seenAs(name)
	label := v.typed.label(p)
	switch {
	case label == "" || within(p, v.typed.home+"/.cache") || v.typed.Owns(label):
		return false
	case !a.Mode.IsDir() && v.isCode(dir, name), dir.guard != nil:
		return true
	case !v.isSearched(dir) || cameAlong(dir, name) || v.mentions(name):
		return false
	case name[0] != '.' && slices.Contains(v.from, dir.below(name)): // the results go beside the input
		return false
	}

	// A rotated log has the name of the first, as in job.log.1.
	if before := strings.TrimSuffix(name, path.Ext(name)); strings.Contains(strings.TrimLeft(before, "."), ".") && v.mentions(before) {
		return false
	}

	// A name with a date or a number in it still has its ending in the text, as in "log-%s.csv".
	ending, _, _ := strings.Cut(path.Ext(name), "-")
	return name[0] == '.' || len(ending) < 2 || a.Mode.IsDir() || !v.mentions(ending)
}

// isCode reports whether a name is that of code, or of a program that has come along.
func (v *view) isCode(dir *node, name string) bool {
	if terminal.IsCode(name) {
		return true
	}
	if !cameAlong(dir, name) {
		return false
	}
	if kind := dir.overlay.lower[name].Kind; kind != "" {
		return kind == terminal.Program
	}
	a, err := v.call.Host.Stat(path.Join(dir.path(), name), false)
	return err == nil && a.Mode.IsRegular() && a.Mode&0o100 != 0
}

// isSearched reports whether programs look into a directory unasked: it is one of the two folders,
// has their settings, or has a script.
func (v *view) isSearched(dir *node) bool {
	if dir.overlay == nil {
		return false
	}
	_, below, isBelow := strings.Cut(dir.path()[1:], "/")
	if !isBelow || below[0] == '.' {
		return true
	}
	for name := range dir.overlay.lower {
		if cameAlong(dir, name) && v.isCode(dir, name) {
			return true
		}
	}
	return false
}

// mentions reports whether the function's text has a word, or a word with this ending.
func (v *view) mentions(word string) bool {
	if v.origins.text == "" {
		v.origins.text = v.ownText()
	}
	isPart := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' }

	pieces := strings.Split(v.origins.text, word)
	for i := 1; i < len(pieces); i++ {
		before, after := pieces[i-1], pieces[i]
		continues := after != "" && isPart(rune(after[0]))
		begins := word[0] == '.' || before == "" || !isPart(rune(before[len(before)-1]))
		if begins && !continues {
			return true
		}
	}
	return false
}

func (v *view) ownText() string {
	if v.state.dir == "" { // it has no own files
		return v.typed.line + "\n"
	}

	c := v.context()
	texts := []string{v.typed.line, ""}
	// What cannot be read vouches for nothing.
	_ = c.Walk(wake.FilesDir, func(p string, info wake.FileInfo) error {
		if !info.IsDir() && p != v.typed.recordFile {
			text, _ := c.ReadFile(p)
			texts = append(texts, string(text))
		}
		return nil
	})
	return strings.Join(texts, "\n")
}

// noteRead records that the program has read a file or listed a directory.
func (v *view) noteRead(n *node) {
	if !v.origins.exposed && !n.created && n.overlay == nil && n.lowerEntry() == nil {
		v.origins.exposed, v.origins.since = !v.inState(n.path()), time.Now()
	}
}

// noteNamed records that the program has given a node a name.
func (v *view) noteNamed(n *node, name string) {
	stem := func(name string) string {
		before, _, _ := strings.Cut(strings.TrimLeft(name, "."), ".")
		return before
	}
	isOfInput := slices.ContainsFunc(v.from, func(source string) bool { return stem(path.Base(source)) == stem(name) })
	n.namedLate = n.namedLate || v.origins.exposed || isOfInput
}

// markSent marks a node in the state, if a sender may have put it there.
func (v *view) markSent(n *node) error {
	p := n.path()
	if v.typed == nil || !n.namedLate && !n.writtenLate || !v.inState(p) || n.attr.Mode&fs.ModeSymlink != 0 {
		return nil
	}
	dir, name := n.names[0].dir, n.names[0].name
	isNew := n.namedLate && !v.origins.trusted[p]
	isCode := n.attr.Mode.IsRegular() && v.isCode(dir, name)
	if !isNew && !isCode || !v.distrusts(dir, name, &n.attr) {
		return nil
	}

	a, err := v.call.Host.Stat(p, false)
	if err != nil || v.isForeign(&a) {
		return err
	}
	return v.call.Host.SetAttr(p, wake.Change{Mode: new(a.Mode.Perm() | fs.ModeSticky)})
}

// liftGuard is called when a file has lost all its content.
func (v *view) liftGuard(n *node) error {
	g := n.guard
	n.guard = nil
	if g == nil || g.missing == nil || len(n.names) == 0 {
		return nil
	}
	return v.noteGone(n.names[0].dir, n.names[0].name)
}

// refuseReading fails the command, which needs the content of a guarded node.
func (v *view) refuseReading(n *node) error {
	g := n.guard
	name := flagValue(terminal.Top(g.label))

	var err error
	switch {
	case g.missing == nil && cameAlong(n.names[0].dir, n.names[0].name):
		err = fmt.Errorf("an earlier call has changed the code %q, which a sender could do too; "+
			"remove %q, and keep data in a file with an ending such as .txt", g.label, n.path())
	case g.missing == nil:
		err = fmt.Errorf("it reads %q, which an earlier call has made, perhaps from what a sender has chosen; remove %q, "+
			"or if only the command itself writes that, %s --without %s", g.label, n.path(), repeatNew, name)
	case g.missing.Kind == terminal.Awaited:
		err = fmt.Errorf("it uses %q, which was too large to come along; copy that to %q",
			g.label, path.Join(n.names[0].dir.overlay.rest, n.names[0].name))
	default:
		err = fmt.Errorf("it reads %q, which the terminal has and the function has not; %s --with %s to bring that along, "+
			"or with --without %[3]s to begin without it", g.label, repeatNew, name)
	}
	return v.abort(wake.Permanent(err))
}
