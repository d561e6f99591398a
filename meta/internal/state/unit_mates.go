package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file finds the head that a file is a mate of. It inverts fs.Match.Needs: the mate's name
// gives the stem or the name of the head, and the entries that begin so are compared with the rule.

// maxCandidates bounds the entries that are compared for one beginning. A mate whose head lies
// beyond them becomes a stray.
const maxCandidates = 256

// A need is the name of a mate, relative to the folder of its head, split at its placeholders.
type need []needPart

// A needPart is a literal text, or a placeholder.
type needPart struct {
	text        string
	placeholder bool
}

const (
	placeStem = "{stem}"
	placeName = "{name}"
)

func parseNeed(text string) (n need) {
	var literal []byte
	for text != "" {
		if strings.HasPrefix(text, placeStem) || strings.HasPrefix(text, placeName) {
			n = append(n, needPart{text: string(literal)}, needPart{text[:len(placeStem)], true})
			literal = nil
			text = text[len(placeStem):]
			continue
		}

		if text[0] == '\\' && len(text) > 1 {
			text = text[1:]
		}
		literal = append(literal, text[0])
		text = text[1:]
	}
	return append(n, needPart{text: string(literal)})
}

// isShared reports whether the need is the same for all heads in a folder.
func (n need) isShared() bool { return len(n) == 1 }

func (n need) fill(stem, name string) (filled string) {
	for _, part := range n {
		switch {
		case !part.placeholder:
			filled += part.text
		case part.text == placeStem:
			filled += stem
		default:
			filled += name
		}
	}
	return filled
}

// valuesIn returns what the first placeholder may stand for, if the need names rel or a folder
// above it.
func (n need) valuesIn(rel string) (values []string) {
	rest, ok := strings.CutPrefix(rel, n[0].text)
	if !ok {
		return nil
	}

	after := n[2].text
	for i := 1; i <= len(rest) && rest[i-1] != '/'; i++ {
		tail, follows := strings.CutPrefix(rest[i:], after)
		ends := tail == "" || tail[0] == '/'
		if follows && (ends || len(n) > 3) {
			values = append(values, rest[:i])
		}
	}
	return values
}

// matePath returns the path that a need names for a head.
func (w *subscriber) matePath(n need, head string) string {
	return below(dirOf(head), n.fill(w.stemOf(head), baseOf(head)))
}

// stemOf is wake.Stem, with the first glob of a rule with ready that matches the path. A head that
// has been moved out of the rules goes by their first glob.
func (w *subscriber) stemOf(head string) string {
	name := baseOf(head)
	var first *glob
	for first = range w.readyGlobs {
		break
	}

	for i := range w.on {
		p := &w.on[i]
		at := slices.IndexFunc(p.globs, func(g glob) bool { return g.matches(head) })
		if p.types&fs.EventReady != 0 && at >= 0 && !anyMatches(p.not, head) {
			first = &p.globs[at]
			break
		}
	}
	var endings []string
	if first != nil {
		_, endings = first.nameParts()
	}

	stem := name
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		stem = name[:dot]
	}
	for i := range name {
		if slices.ContainsFunc(endings, func(e string) bool { return doublestar.MatchUnvalidated(e, name[i:]) }) {
			stem = name[:i]
			break
		}
	}
	if strings.Trim(stem, ".") == "" {
		return name
	}
	return stem
}

// mayBeMate reports whether a path lies in the folder of a head that a rule names in full. It need
// not be near that rule then.
func (w *subscriber) mayBeMate(p string) bool {
	if len(w.needs) == 0 {
		return false
	}

	for g := range w.readyGlobs {
		if g.dir == g.pattern && Within(p, dirOf(g.dir)) {
			return true
		}
	}
	return false
}

// isNamedLikeMate reports whether a need names a path, or a folder above it, for some head. That
// head need not exist.
func (w *subscriber) isNamedLikeMate(p string) bool {
	for _, n := range w.needs {
		for _, dir := range w.headFoldersAbove(p) {
			if len(n.valuesIn(strings.TrimPrefix(p[len(dir):], "/"))) > 0 {
				return true
			}
		}
	}
	return false
}

// offerAsMate lets the heads arrive of which an arrival is a part.
func (ev *txEvents) offerAsMate(w *subscriber, e *event) error {
	if len(w.needs) == 0 && !w.needsFolder {
		return nil
	}

	isHead := w.matches(fs.EventReady, e.path)
	for _, n := range w.needs {
		if isHead {
			if err := ev.dropStray(w, w.matePath(n, e.path)); err != nil {
				return err
			}
		}
		if err := ev.offerToHeads(w, n, e, isHead); err != nil {
			return err
		}
	}
	if isHead {
		return nil
	}

	if err := ev.postponeMarkers(w, e.path); err != nil {
		return err
	}
	return ev.noteLate(w, e.path)
}

// offerToHeads lets the heads arrive for which one need names an arrival, or a folder above it.
func (ev *txEvents) offerToHeads(w *subscriber, n need, e *event, isHead bool) error {
	for _, dir := range w.headFoldersAbove(e.path) {
		values := n.valuesIn(strings.TrimPrefix(e.path[len(dir):], "/"))
		heads, err := ev.headsIn(w, dir, w.beginningsOf(n, values))
		if err != nil {
			return err
		}
		heads = slices.DeleteFunc(heads, func(head string) bool { return !Within(e.path, w.matePath(n, head)) })

		isLone := len(heads) == 0 && len(values) > 0 && !isHead
		if isLone && !w.isTemporary(e.path) && !w.excludes(below(dir, values[0])) {
			mate := below(dir, n.fill(values[0], values[0]))
			ev.noteStray(w, mate, e.path, fs.StrayLoneMate)
			if err := ev.queue.forgetSent(w.name, mate); err != nil {
				return err
			}
		}
		movedTogether := (e.moved != nil || e.via != nil) && dir == dirOf(e.path)
		for _, head := range heads {
			if head == e.path || movedTogether {
				continue
			}
			if err := ev.arriveAsUnit(w, head); err != nil {
				return err
			}
		}
	}
	return nil
}

// beginningsOf returns how the names of heads begin, given values of a need's first placeholder. A
// whole name ends in a slash.
func (w *subscriber) beginningsOf(n need, values []string) (beginnings []string) {
	for _, value := range values {
		beginnings = append(beginnings, value+"/")
		if n[1].text == placeName {
			continue
		}

		beginnings = append(beginnings, value+".")
		for g := range w.readyGlobs {
			_, endings := g.nameParts()
			for _, ending := range endings {
				beginnings = append(beginnings, value+literalPrefix(ending))
			}
		}
	}
	slices.Sort(beginnings)
	return slices.Compact(beginnings)
}

// headFoldersAbove returns the folders above a path in which a rule with ready may match a file.
func (w *subscriber) headFoldersAbove(p string) (dirs []string) {
	for dir := p; dir != "/"; {
		dir = dirOf(dir)
		for g := range w.readyGlobs {
			if g.mayMatchIn(dir) {
				dirs = append(dirs, dir)
				break
			}
		}
	}
	return dirs
}

// headsIn returns the files in a folder that a rule with ready matches, and that have one of the
// beginnings.
func (ev *txEvents) headsIn(w *subscriber, dir string, beginnings []string) (heads []string, err error) {
	if len(beginnings) == 0 {
		return nil, nil
	}
	folder, _, err := ev.find(dir)
	if err != nil || folder == nil {
		return nil, err
	}

	names, err := filesBeginning(ev.v, folder.Ino, beginnings)
	for _, name := range names {
		if p := below(dir, name); w.matches(fs.EventReady, p) {
			heads = append(heads, p)
		}
	}
	return heads, err
}

// filesBeginning returns the names of the regular files in a directory that have one of the
// beginnings, each once.
func filesBeginning(r kv.Reader, dir fs.Ino, beginnings []string) (names []string, err error) {
	for _, beginning := range beginnings {
		text, whole := strings.CutSuffix(beginning, "/")
		from := keyName(nil, tagEntry, dir, text)
		left := maxCandidates
		err := scan(r, from, key1(nil, tagEntry, dir+1), false, func(k, v []byte) (bool, error) {
			if !bytes.HasPrefix(k, from) || whole && len(k) > len(from) {
				return false, nil
			}

			var e entry
			err := parse(k, v, e.decode)
			name := string(k[len(from)-len(text):])
			if e.Type == fs.ModeRegular && !slices.Contains(names, name) {
				names = append(names, name)
			}
			left--
			return left > 0, err
		})
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// markerNames returns the patterns for the names of markers, and how those names begin.
func (w *subscriber) markerNames() (patterns, beginnings []string) {
	for g := range w.readyGlobs {
		names, _ := g.nameParts()
		for _, name := range names {
			patterns, beginnings = append(patterns, name), append(beginnings, literalPrefix(name))
		}
	}
	return patterns, beginnings
}

// postponeMarkers restarts the settle time of the markers above a file, if their calls are still to
// come.
func (ev *txEvents) postponeMarkers(w *subscriber, p string) error {
	if !w.needsFolder || w.settle == 0 {
		return nil
	}

	_, beginnings := w.markerNames()
	for _, dir := range w.headFoldersAbove(p) {
		markers, err := ev.headsIn(w, dir, beginnings)
		if err != nil {
			return err
		}
		for _, marker := range markers {
			if err := ev.postpone(w, marker); err != nil {
				return err
			}
		}
	}
	return nil
}
