package overlay

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A file of the lower layer that the program changes is first copied to the upper one. Once calls
// have changed its content, the copy hides that file of every later version: a version often has
// the counter or the database of a trial in the terminal.

// OriginXattr names the attribute with the digest of the own file from which a copy was made. The
// copy's directory has it, because programs replace the files that they change.
func OriginXattr(name string) string { return "user.wakefs.origin." + terminal.Digest([]byte(name)) }

// IsOrigin reports whether a content is the one that a value of OriginXattr stands for.
func IsOrigin(text, value []byte) bool { return terminal.Digest(text) == string(value) }

// preferUpper makes a name of the lower layer stand for that name in the upper one, if a call has
// changed or removed it.
func (l *Layers) preferUpper(dir, name string) error {
	e := l.Lower(dir, name)
	if e == nil {
		return nil
	}

	a, err := l.o.Host.Stat(path.Join(l.Upper(dir), name), false)
	exists := err == nil
	if !exists && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, wake.ErrNotDir) {
		return err
	}

	hasContent := e.Kind == "" || e.Kind == terminal.Copy || e.Kind == terminal.Program
	if exists && hasContent && a.Mode.IsRegular() {
		return l.preferCopy(dir, name, a.Size)
	}

	if exists && a.Mode.IsDir() && l.o.Terminal != nil && l.o.Terminal.IsRecorded() {
		l.o.Terminal.advance(path.Join(dir, name), a.ModTime)
	}

	isMerged := e.Kind == terminal.Folder || (e.Kind == terminal.LeftOutFolder && !l.InState(l.Upper(dir)))
	isGone, err := l.isGone(dir, name)
	if isGone || (exists && !hasContent && !isMerged) {
		delete(l.dirs[dir].own, name)
	}
	return err
}

// preferCopy gives the program the copy of an own file, unless that is merely an earlier version's
// content, as after a chmod.
func (l *Layers) preferCopy(dir, name string, size int64) error {
	p := path.Join(l.Upper(dir), name)
	origin, err := l.earlierOrigin(dir, name)
	if err != nil {
		return err
	}

	if origin != "" && size <= script.MaxSource {
		if text, err := l.c.ReadFile(p); err != nil || terminal.Digest(text) == origin {
			return err
		}
	}
	if origin != "" {
		// Later calls need not read the copy to decide, which would make them take turns.
		if err := l.c.RemoveXattr(l.Upper(dir), OriginXattr(name)); err != nil {
			return err
		}
		l.Outlasted = append(l.Outlasted, p)
	}

	delete(l.dirs[dir].own, name)
	l.Copies = append(l.Copies, p)
	return nil
}

// earlierOrigin returns the origin of a copy, or "" if that is unknown or this version's content.
func (l *Layers) earlierOrigin(dir, name string) (string, error) {
	origin, err := l.c.GetXattr(l.Upper(dir), OriginXattr(name))
	if errors.Is(err, wake.ErrNoXattr) {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	text, err := l.lowerContent(dir, name)
	if err != nil || IsOrigin(text, origin) {
		return "", err
	}
	return string(origin), nil
}

// lowerContent returns the content of a file of the lower layer, or the names in a directory.
func (l *Layers) lowerContent(dir, name string) ([]byte, error) {
	e, p := l.original(dir, name), path.Join(dir, name)
	if e.Kind != "" && e.Kind != terminal.Folder {
		return []byte(e.Data), nil
	}
	if e.Kind == "" {
		if text, err := l.c.ReadFile(p); !errors.Is(err, wake.ErrIsDir) {
			return text, err
		}
	}

	names, err := l.ListLower(p)
	return fmt.Appendf(nil, "%q", slices.Sorted(maps.Keys(names))), err
}

// CopyUp moves a regular file for which Lower has an entry to the upper layer. A file that was left
// out begins empty.
func (l *Layers) CopyUp(dir, name string, perm fs.FileMode) error {
	e, p := l.Lower(dir, name), path.Join(l.Upper(dir), name)
	if e.Kind == terminal.Awaited {
		return &Refusal{Cause: Awaited, Label: e.Path, Path: p}
	}

	text, err := l.lowerContent(dir, name)
	if err != nil {
		return err
	}
	if err := l.MakeUpper(dir); err != nil {
		return err
	}
	if err := l.o.Host.Remove(p); err != nil && !errors.Is(err, fs.ErrNotExist) { // see preferCopy
		return err
	}
	if err := l.c.WriteFile(p, text); err != nil {
		return err
	}

	change := wake.Change{Mode: &perm}
	if modified, isKnown := l.ModTime(dir, name); isKnown {
		change.ModTime = &modified
	}
	delete(l.dirs[dir].own, name)

	switch {
	case !e.IsMissing():
		return errors.Join(l.c.SetXattr(l.Upper(dir), OriginXattr(name), []byte(terminal.Digest(text))), l.o.Host.SetAttr(p, change))
	case e.Size > 0 && l.hasGlobs():
		return l.note(extended.about(l.keyOf(dir, name)))
	}
	return nil
}

// isExtended reports whether a file of the upper layer may lack its beginning, which was left out.
// Otherwise calls had it before the terminal did. Release 0.8.0 did not note the difference.
func (l *Layers) isExtended(dir, name string) bool {
	return !l.hasGlobs() || l.journal[extended.about(l.keyOf(dir, name))]
}
