package command

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A script that has worked in a terminal rarely checks for errors that it never met there. So what
// the sandbox refuses or hides of the user's files fails a command line, whatever its exit code.

// isStrict reports whether the program is a command line in an image, or with the record of its
// terminal.
func (v *view) isStrict() bool { return v.typed != nil && (v.typed.inImage || v.typed.IsRecorded()) }

func isCache(p string) bool { return slices.ContainsFunc(strings.Split(p, "/"), terminal.IsCache) }

// noteDenied is given the result of a change to some paths, and returns the program's error.
func (v *view) noteDenied(err error, paths ...string) error {
	for _, p := range paths {
		if errors.Is(err, wake.ErrReadOnly) || errors.Is(err, fs.ErrPermission) {
			v.noteRefused(p)
		}
		if errors.Is(err, wake.ErrReadOnly) && script.Within(p, wake.FilesDir) {
			record(&v.misses.readOnly, p)
		}
		if errors.Is(err, fs.ErrPermission) && v.isStrict() && !v.call.Host.MayChange(p) {
			return v.refuse(p)
		}
	}
	return err
}

// refuse records that the program may not write at a path outside its scope.
func (v *view) refuse(p string) error {
	v.noteRefused(p)
	if path.Dir(p) == aboveDir && v.typed.shownCurrent() != "" {
		return v.abort(errAbove(path.Base(p), v.typed.CurrentPath))
	}

	if v.isStrict() && path.Dir(p) == varTmp && !isCache(p) {
		return v.abort(errWritesVarTmp(p))
	}

	v.noteHidden(p)
	if withinAny(p, systemDirs) || (v.typed != nil && withinAny(p, v.typed.Without)) {
		return fs.ErrPermission
	}
	if v.isStrict() && !isCache(p) {
		return v.abort(errWritesOutside(p))
	}
	record(&v.misses.refused, p)
	return fs.ErrPermission
}

// checkWithheld returns an error if a command line has missed one of the user's files.
func (v *view) checkWithheld(d *differences) error {
	if !v.isStrict() {
		return nil
	}

	for _, p := range d.existing {
		// Libraries look into /opt or /home of the machine, whatever wakefs has.
		meansMachine := !v.usedMount && isMachineDir(p)
		if !isCache(p) && !meansMachine {
			return errHidden(p)
		}
	}
	for _, p := range d.unlisted {
		// Libraries list the root and the folders of the machine for their own ends.
		if dir := path.Dir(p); dir != "/" && v.scope.leadsOn(dir) && !isCache(p) {
			return errUnlisted(dir)
		}
	}
	for _, p := range d.links {
		if !isCache(p) && !v.layers.InState(p) && !v.context().Exists(p) { // no copy instead
			return errLink(p)
		}
	}
	return nil
}
