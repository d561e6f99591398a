package host

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// An access is what an operation does with the file at a path.
type access int

const (
	look    access = iota // passes through it, or reads its attributes
	read                  // reads its content, target or extended attributes
	list                  // reads its entries
	makeDir               // creates it as a folder
	change                // anything else
)

// A fence keeps a confined function within its folders. It judges paths without symbolic links, and
// does so before each lookup, so the function cannot tell what exists outside. A nil fence admits
// everything.
type fence struct {
	read, write []string // read includes write
	programs    []string // Spec.Run; the files among them may be read, but nothing below them
	// scripts returns the paths that decide what fs.ScriptDir holds.
	scripts func() ([]string, error)
	advise  func(inGo, flags string) string // Spec.Advise
	refused error                           // explains the last refusal
}

// Confine limits the call to the folders that the function declares, if it declares any.
func (h *Host) Confine(spec *script.Spec) {
	if !spec.Confined() {
		return
	}
	var scripts []string
	h.paths.fence = &fence{
		read: slices.Concat(spec.Read, spec.Write), write: spec.Write, programs: spec.Run, advise: spec.Advise,
		scripts: func() (_ []string, err error) {
			if scripts == nil {
				scripts, err = h.scriptPaths(h.ctx)
			}
			return scripts, err
		},
	}
}

// MayLook reports whether the confinement lets the function look a path up. It records no refusal.
func (h *Host) MayLook(p string) bool { return h.wouldAdmit(p, look) }

// MayChange is like MayLook, for a change.
func (h *Host) MayChange(p string) bool { return h.wouldAdmit(p, change) }

func (h *Host) wouldAdmit(p string, what access) bool {
	if h.paths.fence == nil || h.own.has(p) || script.Within(p, wake.WorkDir) {
		return true
	}
	scratch := *h.paths.fence
	return fs.KindOf(scratch.admit(p, what)) != fs.KindAccess
}

// scriptPaths returns fs.ScriptDir and, if that is a symbolic link, the other links on the way and
// its target. It reads outside the transaction, because the function's owner may not see them.
func (h *Host) scriptPaths(ctx context.Context) ([]string, error) {
	paths := []string{fs.ScriptDir}
	a, err := h.meta.Lookup(ctx, fs.RootIno, fs.ScriptDir[1:])
	if fs.KindOf(err) == fs.KindNotFound || err == nil && a.Mode&fs.ModeType != fs.ModeSymlink {
		return paths, nil
	}
	if err != nil {
		return nil, err
	}
	r := Resolver{Client: client.New(client.Options{Meta: h.meta, Stripes: h.c.Stripes(), Clock: h.clock})}
	var w *walk
	r.OnLink = func(name string, _ *fs.Attr) { paths = append(paths, path.Join(w.real, name)) }
	if w, err = r.begin(ctx, fs.ScriptDir); err != nil {
		return nil, err
	}
	switch err := w.along(ctx, fs.ScriptDir, true); fs.KindOf(err) {
	case fs.KindNotFound: // whoever creates the target provides the scripts
		return append(paths, w.missing), nil
	case fs.KindNotDir, fs.KindLoop:
	default:
		if err != nil {
			return nil, err
		}
	}
	return append(paths, w.real), nil
}

// admit returns KindAccess unless the function may do that with the file at p.
func (f *fence) admit(p string, what access) error {
	if f == nil {
		return nil
	}
	folders, verb := f.read, "read"
	if what >= makeDir {
		folders, verb = f.write, "write"
	}
	covers := func(folder string) bool {
		onTheWay := (what == look || what == makeDir) && script.Within(folder, p)
		return onTheWay || script.Within(p, folder)
	}
	needed := func(program string) bool {
		return script.IsProgramFile(program) && (what == read && p == program || what == look && script.Within(program, p))
	}
	if !slices.ContainsFunc(folders, covers) && !slices.ContainsFunc(f.programs, needed) {
		inGo := "add //wake:allow " + verb + " with a folder that contains it"
		flags := "--" + verb + " and a folder that contains it"
		if what == look { // which also comes before a write
			inGo += ", or //wake:allow write if it is to change it"
			flags += ", or --write if it is to change it"
		}
		return f.refuse(verb, p, "to allow that, "+f.advise(inGo, flags))
	}
	if what < makeDir {
		return nil
	}
	scripts, err := f.scripts()
	if err != nil {
		return err
	}
	decides := func(s string) bool { return script.Within(p, s) || what == change && script.Within(s, p) }
	if slices.ContainsFunc(scripts, decides) {
		return f.refuse(verb, p, "no confined function may change "+fs.ScriptDir)
	}
	return nil
}

// refuse records why the function may not read or write a path.
func (f *fence) refuse(verb, p, advice string) error {
	f.refused = fmt.Errorf("the function is confined, and may not %s %q: %s", verb, p, advice)
	return fs.E("resolve", fs.KindAccess, p, f.refused)
}
