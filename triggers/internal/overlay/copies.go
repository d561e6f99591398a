package overlay

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A file of the lower layer that the program changes is first copied to the upper one. Once calls
// have changed its content, the copy hides that file of every later version: a version often has
// the counter or the database of a trial in the terminal.

// OriginXattr names the attribute with the Digest of the own file from which a copy was made. The
// copy's directory has it, because programs replace the files that they change.
func OriginXattr(name string) string { return "user.wakefs.origin." + Digest([]byte(name)) }

// Digest identifies a content. Stored states have its results.
func Digest(b []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(b)) }

// Originals returns the contents that the files of a version give the lower layer, by the paths
// that their copies have below the state directory.
func Originals(files map[string]string) map[string]string {
	originals := maps.Clone(files)
	for name, text := range files {
		if path.Ext(name) != ".terminal" {
			continue
		}
		record, err := terminal.Parse(text)
		if err != nil { // it is some other file
			continue
		}

		for _, e := range record.Entries {
			below := e.Path[len(terminal.Current):]
			if strings.HasPrefix(e.Path, terminal.Home) && record.Home != terminal.Same {
				below = path.Join(HomeDir[1:], below)
			}
			if e.Kind == terminal.Copy || e.Kind == terminal.Program {
				originals[below] = e.Data
			}
		}
	}
	return originals
}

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

	isDir := e.Kind == terminal.Folder || e.Kind == terminal.LeftOutFolder
	isGone, err := l.isGone(dir, name)
	if isGone || (exists && !hasContent && !isDir) {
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
		if text, err := l.c.ReadFile(p); err != nil || Digest(text) == origin {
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
	if err != nil || Digest(text) == string(origin) {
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

	delete(l.dirs[dir].own, name)
	if e.IsMissing() {
		return nil
	}
	return errors.Join(l.c.SetXattr(l.Upper(dir), OriginXattr(name), []byte(Digest(text))), l.c.Chmod(p, perm))
}
