package host

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// outputs is the record of the files that a call writes, for finish and Effect. The budget of
// operations bounds its size.
type outputs struct {
	list  []*output
	byIno map[fs.Ino]*output
	open  map[*output]int // the number of handles for writing
	// earlier has the file that a path had before the call removed or replaced that name.
	earlier map[string]fs.Ino
	// rewritten has the paths at which the call has discarded an output of its own without reading
	// it, each with the sources of that output.
	rewritten map[string][]string
	moves     []move          // of the files that keep their content
	replaced  []fs.Ino        // by finish, with copies
	leftOut   map[fs.Ino]bool // see LeaveOutAppends
	// finish sets these three; see sourcesFromState.
	tableSources, exportSources, stateSources closedFiles
	remark                                    string // see Remark
}

// A move is the rename of a regular file.
type move struct {
	from, to string
	ino      fs.Ino
}

// An output is a file that a call has opened for writing.
type output struct {
	ino   fs.Ino
	paths []string // its names, as far as the call has used them
	links int      // the number of all its names

	isNew      bool // the call has created it
	isFresh    bool // it has no content from before the call
	isChanged  bool
	hasData    bool // the call has written into it
	isLog      bool // the call has created it in order to append to it
	isReadBack bool // the call has read what it has written
	hadXattr   bool // it may have narrowedXattr or sourcesXattr
	hasMode    bool // the function has chosen its permissions
	hasOwner   bool // the function has chosen its owner

	// If isNamed is set, the file has the permissions of the sources in from. Then only what the
	// programs have read limits its readers further, instead of all that the call has read.
	isNamed  bool
	from     []string
	programs []*program
}

// name returns a path of the output, for a message.
func (out *output) name() string {
	if len(out.paths) == 0 {
		return fmt.Sprint("inode ", out.ino)
	}
	return out.paths[0]
}

func (out *output) dir() string { return path.Dir(out.name()) }

func (out *output) limitBy(p *program) {
	if p != nil && !slices.Contains(out.programs, p) {
		out.programs = append(out.programs, p)
	}
}

// exists reports whether the call leaves a changed file.
func (out *output) exists() bool { return out.isChanged && out.links > 0 }

// outputAt returns the record of the file a, which has the path name.
func (h *Host) outputAt(name string, a *fs.Attr) *output {
	o := &h.outputs
	out := o.byIno[a.Ino]
	if out == nil {
		out = &output{ino: a.Ino, links: int(a.Nlink), hadXattr: a.HasXattr}
		o.list = append(o.list, out)
		put(&o.byIno, a.Ino, out)
	}
	if !slices.Contains(out.paths, name) {
		out.paths = append(out.paths, name)
	}
	return out
}

// noteWriter records that the call has opened the file a for writing.
func (h *Host) noteWriter(o *opening, a *fs.Attr, isNew bool) *output {
	out := h.outputAt(o.name, a)
	put(&h.outputs.open, out, h.outputs.open[out]+1)
	out.limitBy(h.inputs.program)

	switch {
	case isNew:
		out.isNew, out.hadXattr = true, false
		h.noteEmptied(o.name, out)
		out.isLog = !o.has(wake.OpenTrunc | wake.OpenExcl)
	case o.has(wake.OpenTrunc):
		out.hadXattr = out.hadXattr || a.HasXattr
		h.noteEmptied(o.name, out)
	case !o.isForProgram: // the function adds what its named sources may not have
		out.isNamed = false
	}
	return out
}

// NoteAppend implements command.Host.
func (h *Host) NoteAppend(f wake.HostFile) {
	if file, ok := f.(*File); ok {
		file.out.isLog = true
	}
}

// noteChange records a change of the attributes of the file a.
func (h *Host) noteChange(name string, a *fs.Attr, ch wake.Change) {
	if ch.Size != nil && *ch.Size == 0 && a.IsRegular() {
		h.noteEmptied(name, h.outputAt(name, a))
	}
	if out := h.outputs.byIno[a.Ino]; out != nil {
		out.hasMode, out.hasOwner = out.hasMode || ch.Mode != nil, out.hasOwner || ch.UID != nil
	}
}

// noteEmptied records that the call has created a file, or has discarded its content.
func (h *Host) noteEmptied(name string, out *output) {
	h.outputs.noteDiscarded(name, out.ino)
	out.isFresh, out.isChanged, out.isLog, out.isReadBack = true, true, false, false
	out.isNamed, out.from, out.programs = false, nil, nil
	if p := h.inputs.program; p != nil {
		out.from, out.programs = p.from, []*program{p}
	}
}

// noteNamed records that the file at name has got the permissions of some sources.
func (h *Host) noteNamed(name string, from []string) {
	if out := h.outputs.byIno[h.inoAt(name)]; out != nil {
		out.isNamed, out.from = !h.publishes(name), slices.Clone(from)
		if soFar := h.inputs.anyProgram; h.inputs.program == nil && len(soFar.closed.origins) > 0 {
			out.limitBy(&soFar) // a later program counts only if the file is open while it runs
		}
	}
}

// noteDiscarded records that a path loses its file, or the file its content.
func (o *outputs) noteDiscarded(name string, ino fs.Ino) {
	out := o.byIno[ino]
	if out != nil && out.isFresh && !out.isReadBack {
		put(&o.rewritten, name, out.from)
	}
	if _, known := o.earlier[name]; !known && (out == nil || !out.isNew) {
		put(&o.earlier, name, ino)
	}
}

// noteUnlinked records that the call has removed or replaced a name.
func (o *outputs) noteUnlinked(name string, ino fs.Ino, isRegular bool) {
	if isRegular {
		o.noteDiscarded(name, ino)
		o.dropName(name, ino)
	}
}

func (o *outputs) dropName(name string, ino fs.Ino) {
	if out := o.byIno[ino]; out != nil {
		out.links--
		out.paths = slices.DeleteFunc(out.paths, func(p string) bool { return p == name })
	}
}

// noteLinked records that a file has got another name.
func (o *outputs) noteLinked(name string, ino fs.Ino) {
	if out := o.byIno[ino]; out != nil {
		out.links++
		out.paths = append(out.paths, name)
	}
}

// noteMoved records the rename of the file or directory a.
func (o *outputs) noteMoved(old, name string, a *fs.Attr) {
	if !a.IsDir() {
		if out := o.byIno[a.Ino]; a.IsRegular() && (out == nil || !out.isFresh) {
			o.moves = append(o.moves, move{old, name, a.Ino})
		}
		o.dropName(old, a.Ino)
		o.noteLinked(name, a.Ino)
		return
	}

	for _, out := range o.list {
		for i, p := range out.paths {
			if rest, below := strings.CutPrefix(p, old+"/"); below {
				out.paths[i] = name + "/" + rest
			}
		}
	}
}

// noteClosed records that a handle for writing is closed.
func (o *outputs) noteClosed(out *output) {
	o.open[out]--
	if o.open[out] == 0 {
		delete(o.open, out)
	}
}
