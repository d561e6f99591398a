package overlay

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A name of the lower layer that a command line has removed stays hidden in every later version.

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

// releasedLine is how release 0.8.0 notes a removal. It holds for only one content.
func (l *Layers) releasedLine(dir, name string) (string, error) {
	text, err := l.lowerContent(dir, name)
	return terminal.Digest(fmt.Appendf(text, "\x00%s/%s", dir, name)) + "\n", err
}

func (l *Layers) isGone(dir, name string) (bool, error) {
	if len(l.journal) == 0 {
		return false, nil
	}
	if l.journal.HasRemoved(l.keyOf(dir, name)) {
		return true, nil
	}

	line, err := l.releasedLine(dir, name)
	return l.journal[line], err
}

// NoteGone records that later calls must not get what the lower layer has for a name, if anything.
// The program has made its change by then, so an error must fail the call.
func (l *Layers) NoteGone(dir, name string) error {
	if l.o.Terminal == nil || l.original(dir, name) == nil {
		return nil
	}

	line, err := l.releasedLine(dir, name)
	if err != nil {
		return err
	}
	return l.note(line, removed.about(l.keyOf(dir, name)))
}
