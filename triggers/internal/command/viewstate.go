package command

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Scripts keep logs, counters and databases beside themselves, and in their home folder. The view
// serves such a directory as an overlay. Its lower layer is read-only: the function's own files,
// and the record of its terminal. Every other name stands for that name in a directory of the Host,
// most often in wake.Cmd.State. A node then has its path in the Host, which is not the one that the
// program uses. viewcopies.go has the changes to the lower layer.

// state is the state directory of a program.
type state struct {
	dir      string            // empty if there is none
	rests    map[string]string // for the root of each overlay, its directory in the Host
	checked  bool              // it is missing, or was found to be private
	gone     map[string]bool   // the lines of goneFile
	created  []*node           // by this program
	extended []*node           // the files that were left out, and that it is the first to write
	copies   []string          // the copies that the program got in place of own files
	outdated []string          // the copies that it did not get, because their own files have changed
}

func newState(spec *Spec, t *typed) state {
	s := state{dir: spec.State, rests: map[string]string{}, gone: map[string]bool{}}
	if s.dir != "" {
		s.rests[wake.FilesDir] = s.dir
	}
	if t != nil && t.current == resultsDir {
		s.rests[resultsDir] = spec.Results
	}
	if t != nil && t.home == homeDir {
		s.rests[homeDir] = s.dir + homeDir
	}
	return s
}

// overlay is a directory with two layers.
type overlay struct {
	lower map[string]*terminal.Entry // an entry without a Kind is one of the function's own files
	own   map[string]bool            // the names for which the program gets the lower layer
	rest  string                     // the directory of the Host that has all other names
}

// owned is an optional interface of a wake.Host.
type owned interface {
	// Owner returns the user as whom the function runs.
	Owner() uint32
}

// overlayState makes a directory of the lower layer show its part of the Host too.
func (v *view) overlayState(n *node) error {
	p := n.path()
	root := "/" + strings.SplitN(p+"/", "/", 3)[1]
	rest, ok := v.state.rests[root]
	if !ok || !n.attr.Mode.IsDir() {
		return nil
	}
	if err := v.checkState(); err != nil {
		return v.abort(err)
	}

	lower, err := v.lowerLayer(p)
	if err != nil {
		return err
	}
	n.overlay = &overlay{lower: lower, own: map[string]bool{}, rest: rest + strings.TrimPrefix(p, root)}
	for name := range lower {
		n.overlay.own[name] = true
	}
	return nil
}

// lowerLayer returns the names that the record and the function's own files have in a directory.
func (v *view) lowerLayer(p string) (map[string]*terminal.Entry, error) {
	lower := map[string]*terminal.Entry{}
	if v.typed != nil {
		maps.Copy(lower, v.typed.dirs[p])
	}
	if !within(p, wake.FilesDir) {
		return lower, nil
	}

	files, err := v.context().ReadDir(p)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if v.typed == nil || path.Join(p, f.Name()) != v.typed.recordFile {
			lower[f.Name()] = &terminal.Entry{}
		}
	}
	return lower, nil
}

// recorded returns the entry of the record that the program gets for a name, or nil.
func (v *view) recorded(dir *node, name string) *terminal.Entry {
	if dir == v.root() && "/"+name != wake.FilesDir && v.state.rests["/"+name] != "" {
		return &terminal.Entry{Kind: terminal.Folder}
	}
	if o := dir.overlay; o != nil && o.own[name] && o.lower[name].Kind != "" {
		return o.lower[name]
	}
	return nil
}

// addRecorded returns a new node for an entry of the record.
func (v *view) addRecorded(dir *node, name string, e *terminal.Entry) (*node, error) {
	n := v.add(dir, name, v.emptyDir())
	n.attr.Mode, n.attr.Nlink, n.visible = sandboxinit.ModeOf(e), 1, true
	n.inResults = dir.inResults || dir == v.root() && "/"+name == resultsDir

	switch {
	case e.Kind == terminal.Link:
		n.mountPoint, n.visible, n.target = true, false, e.Data
	case n.attr.Mode.IsRegular():
		n.attr.Size, n.attr.ModTime = max(e.Size, int64(len(e.Data))), time.Unix(e.ModTime, 0)
	}
	if e.IsMissing() {
		v.guardMissing(n, e)
		return n, nil
	}
	return n, v.overlayState(n)
}

// lowerEntry returns what the lower layer has for a node, if the program still gets that.
func (n *node) lowerEntry() *terminal.Entry {
	if len(n.names) != 1 {
		return nil
	}
	dir, name := n.names[0].dir, n.names[0].name
	if dir.overlay == nil || !dir.overlay.own[name] {
		return nil
	}
	return dir.overlay.lower[name]
}

// recordedFile is an open copy of the record.
type recordedFile struct{ *strings.Reader }

func (recordedFile) WriteAt([]byte, int64) (int, error) { return 0, wake.ErrReadOnly }
func (recordedFile) Close() error                       { return nil }

// isReserved reports whether a name in a directory is the view's own part of the state.
func (v *view) isReserved(dir *node, name string) bool {
	isTop := v.typed != nil && dir.overlay != nil && dir.overlay.rest == v.state.dir
	return isTop && ("/"+name == goneFile || "/"+name == homeDir && v.typed.recordFile != "")
}

// checkState returns an error unless only the function's user can use the state directory. An
// interpreter loads modules from beside its script, so whoever could write there could run code.
func (v *view) checkState() error {
	if v.state.checked || v.state.dir == "" {
		return nil
	}

	a, err := v.call.Host.Stat(v.state.dir, false)
	host, knowsOwner := v.call.Host.(owned)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		v.state.checked = true
		return nil
	case err != nil:
		return errorf(err, "cannot use %q for the program's state: %v; %s", v.state.dir, err, v.stateAdvice())
	case !a.Mode.IsDir() || a.Mode.Perm()&0o077 != 0 || knowsOwner && a.UID != host.Owner():
		return errorf(fs.ErrPermission, "%q holds the program's state, so it must be a folder of the function's "+
			"user with mode 700; change it with chown and chmod, or %s", v.state.dir, v.stateAdvice())
	}
	v.state.checked = true
	return v.readGone()
}

func (v *view) stateAdvice() string {
	if v.typed != nil {
		return "choose a folder that the function may write with `wakefs function set NAME State=FOLDER`"
	}
	return "choose a folder that the function may write as Cmd.State"
}

// makeState creates the state directory if it is missing.
func (v *view) makeState() error {
	c := v.context()
	if c.Exists(v.state.dir) {
		return nil
	}
	err := c.MkdirAll(v.state.dir)
	if err == nil {
		err = c.Chmod(v.state.dir, 0o700)
	}
	if err != nil {
		return v.abort(errorf(err, "cannot keep what it writes for its next run: %v; %s", err, v.stateAdvice()))
	}
	return nil
}

// makeRest creates the directory of the Host that belongs to an overlay.
func (v *view) makeRest(o *overlay) error {
	if !v.inState(o.rest) {
		return v.mkdirAllImplied(o.rest)
	}
	if err := v.makeState(); err != nil {
		return err
	}
	return v.context().MkdirAll(o.rest)
}

func (v *view) mkdirAllImplied(p string) error {
	if v.context().Exists(p) {
		return nil
	}
	if err := v.mkdirAllImplied(path.Dir(p)); err != nil {
		return err
	}
	return v.mkdirImplied(p)
}

func (v *view) inState(p string) bool { return v.state.dir != "" && within(p, v.state.dir) }

// noteCreated records a new file, if it is in the state directory.
func (v *view) noteCreated(n *node) {
	if v.inState(n.path()) {
		v.state.created = append(v.state.created, n)
	}
}

// keptInState returns the paths of the new files that are still in the state directory.
func (v *view) keptInState() (paths []string) {
	for _, n := range v.state.created {
		if p := n.path(); v.inState(p) {
			paths = append(paths, p)
		}
	}
	return paths
}
