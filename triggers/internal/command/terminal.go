package command

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A command line that has worked in a terminal gets a current folder and a home folder like those
// that it had there. This file says what they have; viewstate.go serves them, and viewguards.go
// decides what the command may read of them.

const (
	// resultsDir is the current folder of a command whose results are what it writes there. It is
	// not the folder of the results itself, so that the view can tell how a file was reached.
	resultsDir = "/.results"
	// homeDir is a lasting home folder. The state keeps it under the same name.
	homeDir = "/.home"
)

// typed is what a sandbox knows about the terminal of its command.
type typed struct {
	*terminal.Record
	recordFile    string // its path; empty for a function of release 0.7.0
	current, home string // as the program sees them
	line          string
	realHome      string // see Policy.Home
	wantsWarm     bool

	dirs map[string]map[string]*terminal.Entry // by directory and name, as the program sees them
}

// typedOf returns the terminal of a command, or nil if it has none.
func typedOf(spec *Spec, call Call) (*typed, error) {
	if spec.Terminal == nil {
		return nil, nil
	}
	t := &typed{
		Record: &terminal.Record{Home: terminal.Temporary}, current: wake.FilesDir, home: "/tmp",
		line: strings.Join(spec.Terminal.Line, "\n"), wantsWarm: spec.Terminal.Warm, dirs: map[string]map[string]*terminal.Entry{},
	}
	if spec.Dir != "" && spec.Dir == spec.Results {
		t.current = resultsDir
	}
	if spec.Terminal.Record == "" {
		return t, nil
	}

	if err := t.read(spec, call); err != nil {
		return nil, wake.Permanent(fmt.Errorf("cannot use the record %q: %w; repeat `wakefs function new`",
			spec.Terminal.Record, err))
	}
	switch t.Home {
	case terminal.Lasting:
		t.home = homeDir
	case terminal.Same:
		t.home = t.current
	}
	for i := range t.Entries {
		t.index(t.place(t.Entries[i].Path), &t.Entries[i])
	}
	return t, nil
}

func (t *typed) read(spec *Spec, call Call) error {
	if spec.State == "" {
		return errors.New("the Job has no State")
	}
	call.Lock.Lock()
	defer call.Lock.Unlock()

	c := wake.NewContext(call.Host, wake.Invocation{})
	t.recordFile = c.File(spec.Terminal.Record)
	text, err := c.ReadFile(t.recordFile)
	if err == nil {
		t.Record, err = terminal.Parse(string(text))
	}
	return err
}

// index adds an entry, and the directories above it.
func (t *typed) index(p string, e *terminal.Entry) {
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

// place returns where the program finds a path of the record.
func (t *typed) place(label string) string {
	if name, ok := strings.CutPrefix(label, terminal.Home); ok {
		return path.Join(t.home, name)
	}
	return path.Join(t.current, label)
}

// label is the inverse of place. It returns "" for a path outside the two folders.
func (t *typed) label(p string) string {
	if name, ok := strings.CutPrefix(p, t.current+"/"); ok {
		return terminal.Current + name
	}
	if name, ok := strings.CutPrefix(p, homeDir+"/"); ok {
		return terminal.Home + name
	}
	return ""
}

// adjust gives the program its folders.
func (t *typed) adjust(spec *Spec, j *sandboxinit.Job, p *purpose) {
	p.execView = true
	j.AwaitJobs = t.recordFile != ""
	if t.current == resultsDir {
		j.Dir = resultsDir
	}
	if t.wantsWarm && !spec.Stdin {
		j.Script = terminal.ScriptIndex(j.Args)
	}
	if t.recordFile == "" {
		return
	}

	p.home = t.home
	for _, variable := range spec.Env {
		if name, ok := strings.CutPrefix(variable, "USER="); ok && name != "" && !strings.ContainsAny(name, ":\n") {
			p.user = name
		}
	}
	for _, e := range t.Entries {
		if t.Home == terminal.Temporary && strings.HasPrefix(e.Path, terminal.Home) && !e.IsMissing() {
			e.Path = t.place(e.Path)
			j.HomeFiles = append(j.HomeFiles, e)
		}
	}
}

// inRealHome returns those of the labels that the user's home folder has.
func (t *typed) inRealHome(labels []string) (found []string) {
	for _, label := range labels {
		_, err := os.Lstat(filepath.Join(t.realHome, label[len(terminal.Home):]))
		if err == nil && !t.Owns(label) {
			found = append(found, label)
		}
	}
	return found
}

// flagValue returns a label as the user types it after --with. A sender may have chosen it.
func flagValue(label string) string {
	word := strings.TrimPrefix(label, terminal.Current)
	isPlain := !strings.ContainsFunc(strings.TrimPrefix(word, terminal.Home), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("./_-", r)
	})
	if isPlain {
		return word
	}
	quoted := strconv.Quote(word)
	return "'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `'\''`) + "'"
}
