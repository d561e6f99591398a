package console

import (
	"context"
	"errors"
	"fmt"
	"go/token"
	"maps"
	"math"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
)

// Trials are outside the functions' rate limits, so a key has one at a time, and none for long.
const maxTrialTime = 2 * time.Minute

// A base is what a draft was made from. The form has it, because the script may be replaced while
// the editor is open, and one user's text must never run as another.
type base struct {
	Ino     fs.Ino // 0 for a new function
	Version fs.Version
	Owner   uint32 // of the function
	Live    string // the version that a rollback has made live, or ""
}

func (b base) String() string {
	return strings.TrimSpace(fmt.Sprintf("%d-%d-%d %s", uint64(b.Ino), uint64(b.Version), b.Owner, b.Live))
}

func parseBase(s string) (b base) {
	s, b.Live, _ = strings.Cut(s, " ")
	if _, err := fmt.Sscanf(s, "%d-%d-%d", &b.Ino, &b.Version, &b.Owner); err != nil {
		return base{Ino: fs.RootIno, Owner: math.MaxUint32} // it matches no script
	}
	return b
}

// A draft is one file of a function in the editor.
type draft struct {
	Name  string
	Path  string
	Text  string
	Base  base
	Files part[string] // the function's files without its libraries, if it has several
	Stale bool         // the live version is not what the files have

	Watched  string // the folder in which the file picker begins
	Try      string // the path to try it on
	Checked  bool
	Errors   []draftError
	Tried    admin.Tried
	Results  []trialResult
	Problem  error
	Conflict bool // somebody else has saved the file

	saved *savedFunction
	file  string            // Path in saved
	files map[string]string // as check has found them
	live  map[string]string // the files that it starts from after a rollback, or nil
}

// RolledBack reports whether the draft starts from the live version, and not from the saved files.
func (d *draft) RolledBack() bool { return d.live != nil }

// A draftError is a reason why a script would be refused.
type draftError struct {
	funcapi.ScriptError
	Here bool // it is at a line of the file in the editor
}

// newScriptPath returns the path of a new function's script. The parts of its name before the last
// dot are folders.
func newScriptPath(name string) (string, error) {
	p := path.Join(deploy.Dir, strings.ReplaceAll(name, ".", "/")+".go")
	last := name[strings.LastIndex(name, ".")+1:]
	isPackage := token.IsIdentifier(last) && last != "_" && deploy.IsScript(last+".go")
	hasBadFolders := last != name && install.CheckName(name) != nil
	if !isPackage || hasBadFolders {
		return "", invalid("%q cannot be the name of a function: use letters, digits and _, such as resize_photos", clip(60, name))
	}
	if deploy.IsMain(p) {
		return "", invalid("a script with the name of its folder makes all of that folder one function; choose another name")
	}
	return p, nil
}

// newFunction leads to the editor. A name without a folder goes into the user's own, if she may not
// write to the folder of the scripts.
func newFunction(r *request) (reply, error) {
	name := r.field("name")
	if !strings.Contains(name, ".") {
		prefix, _ := r.user.namespace(r.Context())
		name = prefix + name
	}
	_, err := newScriptPath(name)
	return redirect{to: functionURL(name) + "/edit"}, err
}

// openDraft reads the files of the URL's function, or begins a new one.
func (r *request) openDraft() (*draft, error) {
	d := &draft{Name: r.PathValue("name")}
	f, err := r.function("")
	scriptless := errors.Is(err, errNoFunction) || err == nil && f.Missing && f.Script == ""
	if p, badName := newScriptPath(d.Name); scriptless && badName == nil {
		if r.user.isFunctionFolder(r.Context(), path.Dir(p)) {
			return nil, invalid("all scripts in %s make one function; choose a name outside that folder", path.Dir(p))
		}
		d.Path = p
		d.Text = examples.Starter(strings.TrimSuffix(path.Base(p), ".go"))
		d.saved = r.savedAt(d.Name, d.Path)
		d.saved.owner = fs.Cred{UID: r.user.files.Cred.UID, GID: r.user.files.Cred.GID}
		if r.user.Person() { // only an account gives a function further groups
			d.saved.owner.Groups = r.user.files.Cred.Groups
		}
		if r.user.Admin() {
			d.saved.owner = r.s.o.Owner
		}
		d.file, d.Base.Owner = d.saved.main, d.saved.owner.UID
		if err = r.user.files.CheckPut(r.Context(), d.Path, 0, false); fs.KindOf(err) == fs.KindExists {
			err = forbidden(d.Path + " exists, and is not a function of yours; choose another name")
			if f.Missing {
				err = refusal{http.StatusConflict, errors.New("the function's script is missing, and " + d.Path +
					" is empty or another user's; delete that file, or remove the function")}
			}
		}
		return d, err
	} else if err != nil {
		return nil, err
	}
	if d.saved, err = r.openFunction(&f); err != nil {
		return nil, err
	}
	files, unread := d.saved.read()
	if unread == nil && isRolledBack(&f, files) {
		d.live = f.Files
		d.Base.Live = f.Version
	}
	if err := d.open(r, r.field("file")); err != nil {
		return nil, err
	}
	if unread != nil && unread != d.saved.Err { // an edit may correct that one
		return nil, unread
	}
	d.Stale = f.Version != "" && !maps.Equal(files, f.Files)
	if inputs := inputsOf(f.On); len(inputs) > 0 && path.IsAbs(inputs[0]) {
		d.Watched = inputs[0]
	}
	if recent, err := r.recent(admin.RecentRequest{Trigger: d.Name, Last: callsShown}); err == nil {
		if i := slices.IndexFunc(recent.Entries, func(e admin.Entry) bool { return e.Event == "arrive" }); i >= 0 {
			d.Try = recent.Entries[i].Path
		}
	}
	return d, nil
}

// filesListed is how many of a function's files a page links to.
const filesListed = 100

// open reads one of the function's files, given its path from the script's folder, or else the
// script.
func (d *draft) open(r *request, name string) (err error) {
	s := d.saved
	dir := path.Dir(s.main)
	d.file = s.main
	if name != "" {
		d.file = path.Join(dir, name)
	}
	paths := slices.DeleteFunc(slices.Clone(s.Paths), func(p string) bool {
		_, isLive := d.live[s.Key(p)]
		return d.RolledBack() && !isLive
	})
	if !slices.Contains(paths, d.file) {
		return missing("the function has no such file")
	}
	var names []string
	for _, p := range paths {
		if p == s.BuildPath() {
			continue
		}
		p = strings.TrimPrefix(p, dir+"/")
		if len(paths) > 1 && !strings.HasPrefix(p, "vendor/") {
			names = append(names, p)
		}
	}
	d.Files = paginate(r, "page", names, filesListed)
	if d.Text, err = s.text(d.file); err != nil {
		return err
	}
	if err := s.checkOwner(d.file); err != nil {
		return err
	}
	if d.RolledBack() {
		d.Text = d.live[s.Key(d.file)]
	}
	d.Path = s.path(d.file)
	d.Base = base{s.attrs[d.file].Ino, s.attrs[d.file].DataVersion, s.owner.UID, d.Base.Live}
	if string(funcapi.AppendPrintable(nil, []byte(d.Text))) != d.Text {
		return invalid("%s has control characters, which the editor would change; edit it on a mount", d.Path)
	}
	return nil
}

func (d *draft) page() *page {
	return &page{template: "editor", Title: "Edit " + d.Name, Section: "functions", Data: d}
}

func editor(r *request) (reply, error) {
	d, err := r.openDraft()
	if err != nil {
		return nil, err
	}
	return d.page(), nil
}

// submitDraft checks the text in the editor and, as the field "do" says, tries or saves it.
// Whatever goes wrong, the text stays in the editor.
func submitDraft(r *request) (reply, error) {
	text := strings.ReplaceAll(r.field("text"), "\r\n", "\n") // browsers send CRLF
	opened := parseBase(r.field("base"))
	d, err := r.openDraft()
	if err == nil && (d.Base.Owner != opened.Owner || (d.Base.Ino == 0) != (opened.Ino == 0)) {
		err = refusal{http.StatusConflict, errors.New("since you opened the editor, the script has been created, removed " +
			"or given to another user; copy your text, and open the function again")}
	}
	if err != nil {
		d = &draft{Name: r.PathValue("name"), Base: opened, Text: text, Problem: err}
		p := d.page()
		p.status = statusOf(err)
		return p, nil
	}
	now := d.Base
	d.Text, d.Base, d.Try, r.asked = text, opened, r.field("try"), r.field("do") == "check"
	d.Problem = d.check(r, r.field("do") == "try")
	if d.Problem != nil || len(d.Errors) > 0 || r.field("do") != "save" {
		return d.page(), nil
	}
	d.Problem = d.save(r, now)
	if errors.Is(d.Problem, userfs.ErrChanged) {
		d.Problem, d.Conflict, d.Base = nil, true, now
	}
	if d.Problem != nil || d.Conflict {
		return d.page(), nil
	}
	return r.deployed(d.Name, d.files, "Saved", r.shell("cp FILE", d.Path))
}

// check compiles the draft and, with call, tries it.
func (d *draft) check(r *request, call bool) (err error) {
	ctx, cancel := context.WithTimeout(r.Context(), maxTrialTime)
	defer cancel()
	if call && d.Try != "" {
		d.Try = path.Clean("/" + d.Try)
		if _, err := r.user.files.Stat(ctx, d.Try); err != nil {
			return err
		}
	}
	if d.files, err = d.edited(); err != nil {
		return err
	}
	turn := r.s.turn(r.user.session.Key, call)
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
		q := admin.TryRequest{Trigger: d.Name, Files: d.files, Owner: d.saved.owner, Call: call, Path: []byte(d.Try)}
		d.Tried, err = admin.TryScript.Call(ctx, r.s.o.Node, q)
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return fmt.Errorf("the trial has not ended within %s; try a smaller file", duration(maxTrialTime))
	}
	for _, e := range d.Tried.Errors {
		d.Errors = append(d.Errors, draftError{e, e.Line > 0 && e.File == d.saved.Key(d.file)})
	}
	d.Checked, d.Results = err == nil, r.trialResults(&d.Tried)
	return err
}

// edited returns the function's files with the text of the draft.
func (d *draft) edited() (map[string]string, error) {
	if d.RolledBack() {
		files := maps.Clone(d.live)
		files[d.saved.Key(d.file)] = d.Text
		return files, nil
	}
	d.saved.drafts[d.file] = d.Text
	if err := d.saved.find(); err != nil {
		return nil, err
	}
	return d.saved.read()
}

// turn returns the semaphore of a key's trials, or of its checks.
func (s *Server) turn(key string, trials bool) chan struct{} {
	turn, _ := s.turns.LoadOrStore(fmt.Sprint(key, trials), make(chan struct{}, 1))
	return turn.(chan struct{})
}

// save returns userfs.ErrChanged unless the draft's base is the present one.
func (d *draft) save(r *request, now base) error {
	if d.Base != now {
		return userfs.ErrChanged
	}
	if d.RolledBack() {
		if err := d.saveLiveFiles(r); err != nil {
			return err
		}
	}

	text := strings.NewReader(d.Text)
	if d.Base.Ino == 0 {
		return r.user.files.Put(r.Context(), d.Path, userfs.Upload{Body: text, Size: text.Size()}, false)
	}
	return r.user.files.Rewrite(r.Context(), d.Path, d.Base.Ino, d.Base.Version, text, text.Size())
}

// saveLiveFiles replaces the saved files with those of the live version, so that a save brings back
// nothing of the version that a rollback has left. It updates the base.
func (d *draft) saveLiveFiles(r *request) error {
	c := change{InstallRequest: funcapi.InstallRequest{Action: funcapi.Set, Name: d.Name, Force: true}}
	if err := c.send(r); err != nil {
		return err
	}
	a, text, err := r.user.files.Head(r.Context(), d.Path, script.MaxSource)
	if err != nil {
		return err
	}
	if string(text) != d.live[d.saved.Key(d.file)] {
		return userfs.ErrChanged
	}
	d.Base = base{Ino: a.Ino, Version: a.DataVersion, Owner: d.Base.Owner}
	return nil
}

// deployed waits until a function's saved files are live or refused, and leads to the function.
func (r *request) deployed(name string, files map[string]string, verb, command string) (reply, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	spec, err := script.Parse(name, files)
	for q := (admin.FunctionRequest{Trigger: name, Brief: true}); err == nil; err = fs.Sleep(ctx, deployPoll) {
		switch f, err := admin.ShowFunction.Call(ctx, r.s.o.Node, q); {
		case err != nil || !r.user.owns(f.Owner):
		case f.Version == spec.Version && !f.Missing:
			return done(functionURL(name), verb+" as version "+short(f.Version)+".", command), nil
		case f.Refused != "":
			return done(functionURL(name), verb+", but it is not live.", command), nil
		}
	}
	return done("/functions", verb+", but the function is not live yet.", command), nil
}

const deployPoll = 100 * time.Millisecond

// Lines returns, for each line of the text, whether it has an error.
func (d *draft) Lines() []bool {
	lines := make([]bool, strings.Count(d.Text, "\n")+1)
	for _, e := range d.Errors {
		if e.Here {
			lines[min(e.Line, len(lines))-1] = true
		}
	}
	return lines
}
