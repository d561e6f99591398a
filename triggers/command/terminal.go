package command

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// typed is what a sandbox knows about the terminal in which its command line has worked.
type typed struct {
	*overlay.Terminal
	realHome    string // see Policy.Home
	wantsWarm   bool
	savesOutput bool
	isFilter    bool
	results     string                 // see wake.Cmd
	hasProgram  func(name string) bool // reports whether its PATH leads to one on this node
	layout

	inImage bool     // it has no terminal, but runs in a container
	mounted []string // the files and folders of wakefs that the container has
}

func (t *typed) isInImage() bool { return t != nil && t.inImage }

// choosesModes reports whether the permissions that the command gives its results count.
func (t *typed) choosesModes() bool { return t.inImage || t.Names != "" }

// typedOf returns the terminal of a command, or nil if it has none.
func typedOf(spec *Spec, call Call) (*typed, error) {
	if spec.Terminal == nil {
		return nil, nil
	}
	if spec.Terminal.Record != "" && spec.State == "" {
		return nil, errRecord(spec.Terminal.Record, errors.New("the Job has no State"))
	}

	call.Lock.Lock()
	defer call.Lock.Unlock()
	t, err := overlay.LoadTerminal(call.Host, spec.Terminal, spec.Dir != "" && spec.Dir == spec.Results && spec.Image == "")
	if err != nil {
		return nil, errRecord(spec.Terminal.Record, err)
	}
	return &typed{
		Terminal: t, wantsWarm: spec.Terminal.Warm, savesOutput: spec.Terminal.SavesOutput, isFilter: spec.Terminal.Filter,
		results: spec.Results,
	}, nil
}

// adjust gives the program its folders.
func (t *typed) adjust(spec *Spec, j *sandboxinit.Job, p *purpose) {
	p.execView = true
	j.AwaitJobs = t.IsRecorded()
	if t.CurrentDir == overlay.ResultsDir {
		j.Dir = overlay.ResultsDir
	}
	if t.wantsWarm && !spec.Stdin {
		j.Script = terminal.ScriptIndex(j.Args)
	}
	p.watched = strings.Join(watchedPaths(spec, t), "\x00")
	for _, link := range t.tmpLinks {
		j.HomeFiles = append(j.HomeFiles, terminal.Entry{Kind: terminal.Link, Path: link.path, Data: link.target})
	}
	if !t.IsRecorded() {
		return
	}

	j.Dir = cmp.Or(t.sharedDir, j.Dir)
	if t.sharedDir != "" || t.spelled(t.CurrentDir) == t.CurrentPath {
		j.Env = []string{"PWD=" + t.CurrentPath}
	}
	p.home, p.watchesPrograms = t.spelled(t.HomeDir), t.Programs != ""
	for _, a := range t.Users {
		p.users += fmt.Sprintf("%s:x:%d:%[2]d::/:/bin/false\n", a.Name, a.ID)
	}
	for _, a := range t.Groups {
		p.groups += fmt.Sprintf("%s:x:%d:\n", a.Name, a.ID)
	}
	for _, variable := range spec.Env {
		if name, ok := strings.CutPrefix(variable, "USER="); ok && name != "" && !strings.ContainsAny(name, ":\n") {
			p.user = name
		}
	}
	for _, e := range t.Entries {
		if t.Home == terminal.Temporary && strings.HasPrefix(e.Path, terminal.Home) && !e.IsMissing() {
			e.Path = t.Locate(e.Path)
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
