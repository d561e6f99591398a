package host

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/result"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// inputs is the record of the files whose content a call has read. The budget of operations bounds
// its size. The call's own files, its work folder and what it has written anew are not in it, since
// their content comes from the function or from other inputs.
type inputs struct {
	inodes  map[fs.Ino]bool
	paths   map[string]bool  // by which it has read them
	missing map[string]bool  // the paths at which it has found no file to read
	listed  map[string]bool  // the paths of the directories that it has listed
	tables  map[string]table // see noteTable
	closed  closedFiles
	// unverified has the directories of inputs whose permissions may have come from the cache, each
	// with the programs that have read there.
	unverified map[string][]*program

	eventInos map[string]fs.Ino // by path; empty unless the call is queued
	program   *program          // the one that is running, or nil
	// anyProgram has what all programs so far have read, other than the files of events. The
	// function may put their output into any result.
	anyProgram program
	states     []string // the directories that the programs so far had as wake.Cmd.State
}

// closedFiles has the inputs that not every user can read: one for each set of permissions.
type closedFiles struct {
	origins []origin
	seen    map[string]bool
	// bystander is the path of the first that is not the file of an event.
	bystander string
}

// A program is one run of wake.Cmd.
type program struct {
	began  time.Time // by the clock of its kernel
	from   []string
	closed closedFiles // without the files in from, which restrict its results anyway
}

func (c *closedFiles) add(o origin, name string, isEvent bool) {
	last := len(o.dirs)
	for last > 0 && o.dirs[last-1].AdmitsAll() {
		last--
	}
	if last == 0 && o.file.AdmitsAll() {
		return
	}

	o.dirs = o.dirs[:last]
	key := fmt.Sprint(o.file.UID, o.file.GID, o.file.Mode, o.file.ACL)
	if last > 0 {
		key += fmt.Sprint(o.dirs[last-1].Ino)
	}
	if c.seen[key] {
		return
	}
	put(&c.seen, key, true)
	c.origins = append(c.origins, o)
	if !isEvent && c.bystander == "" {
		c.bystander = name
	}
}

// put sets a key of a map that may be nil. Most calls need few of a Host's maps.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// BeginProgram implements command.Host.
func (h *Host) BeginProgram(state string, from []string) {
	in := &h.inputs
	in.program = &program{began: time.Now(), from: from}
	if state != "" && !slices.Contains(in.states, state) {
		in.states = append(in.states, state)
	}

	for out := range h.outputs.open { // the program's standard output may be one of them
		out.limitBy(in.program)
	}
}

// EndProgram implements command.Host.
func (h *Host) EndProgram() { h.held, h.inputs.program = nil, nil }

// inProgramState reports whether a path is in a directory that only the function's user can enter,
// because a program keeps its state there.
func (h *Host) inProgramState(name string) bool {
	return slices.ContainsFunc(h.inputs.states, func(dir string) bool { return script.Within(name, dir) })
}

// inState reports whether a path is in the function's own state.
func (h *Host) inState(name string) bool {
	return h.inProgramState(name) || h.function != nil && withinState(h.function, name)
}

// isBookkeeping reports whether a file that is not opened for a program is opened by its sandbox.
func (h *Host) isBookkeeping(name string) bool {
	return h.inputs.program != nil && h.inProgramState(name)
}

// NoteRead implements command.Host.
func (h *Host) NoteRead(f wake.HostFile, name string) error {
	if file, ok := f.(*File); ok {
		return toScript(file.noteRead())
	}
	if !h.inWork(name) || h.inputs.program == nil {
		return nil
	}

	origins, err := h.workOrigins(name)
	for _, o := range origins {
		h.inputs.program.closed.add(o, name, true)
	}
	return err
}

// noteRead records that the content of a file is read. The permissions that count are those at the
// time of the open, since the call may have moved or removed the file by now.
func (f *File) noteRead() error {
	h, in, ino := f.h, &f.h.inputs, f.f.Ino()
	if f.out != nil && f.out.isFresh {
		f.out.isReadBack = true
	}
	if f.trail == nil { // the read is noted already, or the handle has created the file
		return nil
	}
	out := h.outputs.byIno[ino]
	isOwn := out != nil && out.isFresh
	if isOwn {
		out.isReadBack = true
		if !out.isNamed {
			return nil
		}
	} else {
		put(&in.inodes, ino, true)
		put(&in.paths, f.name, true)
	}

	if h.inState(f.name) {
		if a := f.trail.End(); a.HasXattr {
			h.noteTable(f.name, &a, f.readBookkeeping())
		}
	} else if err := f.noteReaders(out); err != nil {
		return err
	}
	f.trail = nil
	return nil
}

// noteReaders records who can read an input. out is its record as an output, or nil.
func (f *File) noteReaders(out *output) (err error) {
	h, in := f.h, &f.h.inputs
	reader := in.program
	if reader != nil && slices.Contains(reader.from, f.name) {
		reader = nil
	}
	if dir := path.Dir(f.name); f.mayBeOutdated && !slices.Contains(in.unverified[dir], reader) {
		put(&in.unverified, dir, append(in.unverified[dir], reader))
	}

	var origins []origin
	if slices.ContainsFunc(f.trail, mayBeClosed) {
		origins, err = h.originsOnTrail(f.trail)
	}
	if out != nil { // finish has not closed it yet
		for _, p := range out.programs {
			origins = append(origins, p.closed.origins...)
		}
	}
	for _, o := range origins {
		in.add(o, f.name, h.isEventFile(f.name), reader)
	}
	return err
}

// add records an input of the call, and of a program unless that is nil.
func (in *inputs) add(o origin, name string, isEvent bool, reader *program) {
	in.closed.add(o, name, isEvent)
	if reader != nil {
		reader.closed.add(o, name, isEvent)
	}
	if reader != nil && !isEvent {
		in.anyProgram.closed.add(o, name, isEvent)
	}
}

// verifyInputDirs adds the permissions that the directories of the inputs have now. A user may have
// closed a directory, and put a file into it, just after the cache had seen the directory.
func (h *Host) verifyInputDirs() error {
	in := &h.inputs
	for _, dir := range slices.Sorted(maps.Keys(in.unverified)) {
		trail, err := h.presentTrail(dir)
		if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindNotDir || kind == fs.KindAccess {
			continue // the call has moved or closed it
		}
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(trail, mayBeClosed) {
			continue
		}

		dirs, err := h.dirInodes(trail)
		if err != nil {
			return err
		}
		for _, reader := range in.unverified[dir] {
			in.add(origin{file: anyFile, dirs: dirs}, dir, true, reader)
		}
	}
	return nil
}

// anyFile is the file of an origin in which only the directories count.
var anyFile = result.Inode{Attr: fs.Attr{Mode: 0o666}}

// mayBeClosed reports whether it takes a look at an ACL to tell that an inode admits all users.
func mayBeClosed(a fs.Attr) bool {
	return a.HasXattr || a.Now != 0 || !(&result.Inode{Attr: a}).AdmitsAll()
}

// originsOnTrail returns the origin of an input. For an earlier version of a file, further origins
// stand for the permissions that have come to count since.
func (h *Host) originsOnTrail(trail Trail) ([]origin, error) {
	o, err := h.originAt(trail)
	if err != nil {
		return nil, err
	}

	origins := []origin{o}
	if !o.file.Ino.IsPast() {
		return origins, nil
	}
	value, err := h.meta.GetXattr(h.ctx, o.file.Ino, acl.BarriersXattr)
	if err != nil {
		return nil, err
	}
	barriers, err := acl.ParseBarriers(value)
	for _, b := range barriers {
		n := result.Inode{Attr: fs.Attr{Mode: b.List.Mode(), UID: b.UID, GID: b.GID}, ACL: b.List}
		if b.Above {
			n.Mode |= fs.ModeDir
			n.Ino = o.file.Ino // no directory above a result has that number
			origins = append(origins, origin{file: anyFile, dirs: []result.Inode{n}})
		} else {
			origins = append(origins, origin{file: n})
		}
	}
	return origins, err
}
