package overlay

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// goneFile, in the state directory, has a line for each name of the lower layer that a command line
// has removed. The line hides that name until a version has another content for it.
const goneFile = "/.removed"

// RemoveLowerDir removes a directory of the lower layer, if the program sees nothing in it.
func (l *Layers) RemoveLowerDir(dir, name string) error {
	p := path.Join(dir, name)
	for _, child := range l.LowerNames(p) {
		if err := l.preferUpper(p, child); err != nil {
			return err
		}
	}
	if len(l.LowerNames(p)) > 0 {
		return wake.ErrNotEmpty
	}

	if err := l.o.Host.Remove(l.Upper(p)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	delete(l.dirs[dir].own, name)
	return nil
}

func (l *Layers) goneLine(dir, name string) (string, error) {
	text, err := l.lowerContent(dir, name)
	return Digest(fmt.Appendf(text, "\x00%s/%s", dir, name)) + "\n", err
}

func (l *Layers) isGone(dir, name string) (bool, error) {
	if len(l.gone) == 0 {
		return false, nil
	}
	line, err := l.goneLine(dir, name)
	return l.gone[line], err
}

func (l *Layers) readGone() error {
	if l.o.Terminal == nil {
		return nil
	}

	text, err := l.c.ReadFile(l.o.State + goneFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for line := range strings.Lines(string(text)) {
		l.gone[line] = true
	}
	return err
}

// NoteGone records that later calls must not get what the lower layer has for a name, if anything.
// The program has made its change by then, so an error must fail the call.
func (l *Layers) NoteGone(dir, name string) error {
	if l.o.Terminal == nil || l.original(dir, name) == nil {
		return nil
	}
	line, err := l.goneLine(dir, name)
	if err != nil || l.gone[line] {
		return err
	}
	if err := l.makeState(); err != nil {
		return err
	}

	l.gone[line] = true
	w, err := l.c.Append(l.o.State + goneFile)
	if err != nil {
		return err
	}
	_, err = w.Write([]byte(line))
	return errors.Join(err, w.Close())
}
