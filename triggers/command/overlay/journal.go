package overlay

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// JournalFile, in the state directory, has what a command line has done that its files do not show.
// Release 0.8.0, which noted only removals there, gave it its name.
const JournalFile = "/.removed"

// A Journal is the set of the lines in a JournalFile. Each is the digest of a fact about a key,
// which is a path relative to the state directory, or an absolute one below ResultsDir.
type Journal map[string]bool

type fact string

// Stored states depend on these values.
const (
	removed  fact = "removed"  // or replaced; see gone.go
	extended fact = "extended" // the file continues one that was left out
	claimed  fact = "claimed"  // see claims.go
	seeded   fact = "seeded"   // the lower layer had the name when its collection was claimed
)

func (f fact) about(key string) string { return terminal.Digest([]byte(string(f)+"\x00"+key)) + "\n" }

// ParseJournal reads the text of a JournalFile.
func ParseJournal(text []byte) Journal {
	j := Journal{}
	for line := range strings.Lines(string(text)) {
		j[line] = true
	}
	return j
}

// HasRemoved reports whether calls have removed or replaced what a version had at a key.
func (j Journal) HasRemoved(key string) bool { return j[removed.about(key)] }

func (l *Layers) keyOf(dir, name string) string {
	if key, ok := strings.CutPrefix(path.Join(l.Upper(dir), name), path.Clean(l.o.State)+"/"); ok {
		return key
	}
	return path.Join(dir, name)
}

func (l *Layers) readJournal() error {
	if l.o.Terminal == nil {
		return nil
	}

	text, err := l.c.ReadFile(l.o.State + JournalFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	l.journal = ParseJournal(text)
	return err
}

// note appends those of the lines that the journal lacks.
func (l *Layers) note(lines ...string) error {
	var text []byte
	for _, line := range lines {
		if !l.journal[line] {
			l.journal[line] = true
			text = append(text, line...)
		}
	}
	if text == nil {
		return nil
	}

	if err := l.makeState(); err != nil {
		return err
	}
	w, err := l.c.Append(l.o.State + JournalFile)
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	return errors.Join(err, w.Close())
}
