package overlay

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

const (
	// ResultsDir is the current folder of a command whose results are what it writes there. It is
	// not the folder of the results itself, so that the guards can tell how a file was reached.
	ResultsDir = "/.results"
	// HomeDir is a lasting home folder. The state keeps it under the same name.
	HomeDir = "/" + terminal.HomeInState
)

// A Terminal has the two folders in which a command line has worked.
type Terminal struct {
	*terminal.Record
	CurrentDir, HomeDir string // as the program sees them

	files []string // the paths of the record's parts
	line  []string
	dirs  map[string]map[string]*terminal.Entry // by directory and name, as the program sees them

	times   map[string]time.Time // by path; see times.go
	digests map[string]string    // those of the stamps
}

// LoadTerminal reads the record of a command line. inResults makes ResultsDir its current folder.
func LoadTerminal(host wake.Host, typed *wake.Terminal, inResults bool) (*Terminal, error) {
	t := &Terminal{
		Record: &terminal.Record{Home: terminal.Temporary}, CurrentDir: wake.FilesDir, HomeDir: "/tmp",
		line: typed.Line, dirs: map[string]map[string]*terminal.Entry{},
	}
	if inResults {
		t.CurrentDir = ResultsDir
	}
	if typed.Record == "" {
		return t, nil
	}

	if err := t.read(wake.NewContext(host, wake.Invocation{}), typed.Record); err != nil {
		return nil, err
	}
	switch t.Home {
	case terminal.Lasting:
		t.HomeDir = HomeDir
	case terminal.Same:
		t.HomeDir = t.CurrentDir
	}
	for i := range t.Entries {
		t.index(t.Locate(t.Entries[i].Path), &t.Entries[i])
	}
	t.indexTimes()
	return t, nil
}

func (t *Terminal) read(c *wake.Context, name string) (err error) {
	if t.Record, err = t.readPart(c, name); err != nil || t.Names == "" {
		return err
	}

	names, err := t.readPart(c, t.Names)
	if errors.Is(err, fs.ErrNotExist) { // a function is published without them
		return nil
	}
	if err != nil {
		return err
	}
	t.Above = append(t.Above, names.Above...)
	t.Machine = append(t.Machine, names.Machine...)
	t.Programs = names.Programs
	t.Entries = append(t.Entries, names.Entries...)
	return nil
}

func (t *Terminal) readPart(c *wake.Context, name string) (*terminal.Record, error) {
	t.files = append(t.files, c.File(name))
	text, err := c.ReadFile(c.File(name))
	if err != nil {
		return nil, err
	}
	return terminal.Parse(string(text))
}

// IsRecorded reports whether the function has a record. Those of release 0.7.0 have none.
func (t *Terminal) IsRecorded() bool { return len(t.files) > 0 }

// index adds an entry, and the directories above it.
func (t *Terminal) index(p string, e *terminal.Entry) {
	dir, name := path.Dir(p), path.Base(p)
	if dir == "/" {
		return
	}
	if t.dirs[dir] == nil {
		t.dirs[dir] = map[string]*terminal.Entry{}
		t.index(dir, &terminal.Entry{Kind: terminal.Folder})
	}
	t.dirs[dir][name] = e
}

// Has reports whether the record has a name in a directory.
func (t *Terminal) Has(dir, name string) bool { return t.dirs[dir][name] != nil }

// Locate returns where the program finds a label, which is a path of the record.
func (t *Terminal) Locate(label string) string {
	if name, ok := strings.CutPrefix(label, terminal.Home); ok {
		return path.Join(t.HomeDir, name)
	}
	return path.Join(t.CurrentDir, label)
}

// Label is the inverse of Locate. It returns "" for a path outside the two folders.
func (t *Terminal) Label(p string) string {
	if name, ok := strings.CutPrefix(p, t.CurrentDir+"/"); ok {
		return terminal.Current + name
	}
	if name, ok := strings.CutPrefix(p, HomeDir+"/"); ok {
		return terminal.Home + name
	}
	return ""
}
