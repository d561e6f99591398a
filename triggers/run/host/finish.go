package host

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/result"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A call can read a file after it has opened a result, so only its end shows who may read that
// result. The invariant is that an output gains no reader: other than its owner, only users who can
// read all that the call has read. For an output with named sources, these sources take the place
// of what the function has read, but what its programs have read still counts.

// An UnsafeError says that a call must not commit, because it would expose or destroy a file. No
// retry helps.
type UnsafeError struct {
	reason   string
	Overlaps bool // see fs.StageOverlap
}

func (e *UnsafeError) Error() string { return e.reason }

func (h *Host) unsafe(format string, args ...any) error {
	return &UnsafeError{reason: h.Redactor().Redact(fmt.Sprintf(format, args...))}
}

// Declare gives the call its function's directives about results.
func (h *Host) Declare(spec *script.Spec) { h.function = spec }

// publishes reports whether the function's results at a path are for all who may read there.
func (h *Host) publishes(name string) bool { return h.function != nil && h.function.Publishes(name) }

// finish applies the rules for results to a call that has succeeded. Errors: *UnsafeError.
func (h *Host) finish() error {
	if err := h.checkMoves(); err != nil {
		return err
	}

	// A file that is replaced with a copy adds an output, which is finished already.
	outputs := slices.DeleteFunc(slices.Clone(h.outputs.list), func(out *output) bool { return !out.exists() })
	outputs = h.addMovedTables(outputs)
	if len(outputs) == 0 {
		return nil
	}

	if err := h.verifyInputDirs(); err != nil {
		return err
	}
	if err := h.readSourcesOfState(); err != nil {
		return err
	}
	for _, out := range outputs {
		if err := h.checkReplaced(out); err != nil {
			return err
		}
		if err := h.confine(out); err != nil {
			return err
		}
		if err := h.recordSources(out); err != nil {
			return err
		}
	}
	return nil
}

// Remark returns a line for the log if a shared file has lost readers, or if a file other than
// those of the call's events has closed a result.
func (h *Host) Remark() string { return h.Redactor().Redact(h.outputs.remark) }

// limitsOf returns what limits the readers of an output at each of its names, and the path of an
// input among these that is not the file of an event.
func (h *Host) limitsOf(out *output) (limits []*result.Limit, bystander string, err error) {
	origins, bystander := h.inputs.closed.origins, h.inputs.closed.bystander
	if out.isNamed {
		origins, bystander = nil, ""
		for _, p := range out.programs {
			origins = append(origins, p.closed.origins...)
			bystander = cmp.Or(bystander, p.closed.bystander)
		}
	}
	earlier := h.sourcesFromState(out)
	origins, bystander = slices.Concat(origins, earlier.origins), cmp.Or(bystander, earlier.bystander)
	if len(origins) == 0 {
		return nil, "", nil
	}

	names := 0
	for _, name := range out.paths {
		if h.inoAt(name) != out.ino { // the call has moved it by way of a symbolic link
			continue
		}
		names++
		if h.publishes(name) || h.inProgramState(name) {
			continue
		}
		place, err := h.origins(name)
		if err != nil {
			return nil, "", err
		}
		dirs := place[0].dirs
		sharedWith := func(i int) fs.Ino { return dirs[i].Ino }
		limits = append(limits, h.deriver().Limit(chainsOf(origins, len(dirs), sharedWith), dirs))
	}
	if names < out.links { // no directory is known to guard its other names
		limits = append(limits, h.deriver().Limit(chainsOf(origins, 0, nil), nil))
	}
	return limits, bystander, nil
}

// confine closes an output to the users who cannot read its inputs.
func (h *Host) confine(out *output) error {
	limits, bystander, err := h.limitsOf(out)
	mayReopen := out.hadXattr && out.isFresh && !out.isNamed
	if err != nil || len(limits) == 0 && !mayReopen {
		return err
	}

	file, err := h.inode(out.ino)
	if err != nil {
		return err
	}
	present := file.List()
	wide, err := h.unnarrowed(out, present)
	if err != nil {
		return err
	}

	wanted := file
	if out.isFresh {
		wanted.SetList(wide)
	}
	if wanted.UID, err = h.ownerFor(out, &file, limits); err != nil {
		return err
	}
	for _, limit := range limits {
		list, err := limit.Apply(&wanted)
		if err != nil {
			return err
		}
		wanted.SetList(list)
	}

	isSame := wanted.UID == file.UID && slices.Equal(wanted.ACL, present)
	// A new file inherits the default ACL that its directory has at the commit; see result.Deriver.
	if isSame && !(out.isNew && len(limits) > 0) {
		return nil
	}
	if !isSame && h.outputs.remark == "" {
		h.outputs.remark = h.explainClosing(out, bystander)
	}

	err = h.giveAccess(out, &file, &wanted, len(limits) > 0 && !isSame)
	if errors.Is(err, iofs.ErrPermission) {
		return h.unsafe("%q would show private data to more users, and the function cannot change the permissions of "+
			"a file of user %d; give that file to the function's user, or close it to those users, or %s",
			out.name(), file.UID, h.advisePublishing(out))
	}
	if err != nil || out.isNamed {
		return err
	}
	return h.noteNarrowed(out, wide, wanted.ACL)
}

// explainClosing returns the Remark for an output that loses readers, or "" if that is as expected.
func (h *Host) explainClosing(out *output, bystander string) string {
	if h.inState(bystander) {
		advice := "write the result with WriteFileFrom"
		if h.inProgramState(bystander) {
			advice = "give that file a name that begins with a dot, there and in the script"
		}
		return fmt.Sprintf("%q is closed to users who cannot read the earlier files that have gone into %q; "+
			"if that has nothing private, %s", out.name(), bystander, advice)
	}
	if bystander != "" {
		return fmt.Sprintf("%q is closed to users who cannot read %q, which the call has read; to open it, %s",
			out.name(), bystander, h.advisePublishing(out))
	}
	if !out.isFresh || h.hasReadEarlier(out) {
		return fmt.Sprintf("%q now has data of a private file, and stays closed to users who cannot read that; to open it, %s",
			out.name(), h.advisePublishing(out))
	}
	return ""
}

func (h *Host) advisePublishing(out *output) string {
	directive := "add //wake:publish " + script.QuotePath(out.dir())
	if h.function == nil {
		return directive
	}
	return h.function.Advise(directive, "--publish")
}

// ownerFor returns the owner that an output should have. An owner who cannot read the inputs loses
// a file that she has only got with its sources, or whose content the call has replaced.
func (h *Host) ownerFor(out *output, file *result.Inode, limits []*result.Limit) (uint32, error) {
	mayLose := out.isFresh && !out.hasOwner
	if out.isNamed {
		mayLose = h.cred.UID == 0
	}
	if !mayLose || file.UID == h.cred.UID {
		return file.UID, nil
	}

	for _, limit := range limits {
		if admitted, err := limit.Admits(file.UID); err != nil || !admitted {
			return h.cred.UID, err
		}
	}
	return file.UID, nil
}

// giveAccess gives an output the owner and the ACL of wanted. With closes, a file that users may
// have open since before the call is replaced, because a descriptor survives a change of the ACL.
func (h *Host) giveAccess(out *output, file, wanted *result.Inode, closes bool) error {
	if closes && !out.isNew && out.links == 1 && (out.isFresh || h.mayReplaceExtended(file)) {
		// The function may be allowed to change the file, but not its directory.
		if err := h.replace(out, wanted); !errors.Is(err, iofs.ErrPermission) {
			return err
		}
	}

	if h.cred.UID == 0 && wanted.UID != file.UID {
		if _, err := h.c.SetAttr(h.ctx, &h.cred, &fs.SetAttr{Ino: out.ino, Set: fs.SetUID, UID: wanted.UID}); err != nil {
			return toScript(err)
		}
	}
	if !out.isNew && slices.Equal(wanted.ACL, file.List()) {
		return nil
	}
	return toScript(h.c.SetXattr(h.ctx, &h.cred, &fs.SetXattr{Ino: out.ino, Name: acl.Access, Value: wanted.ACL.Bytes()}))
}

// mayReplaceExtended reports whether a file that keeps its earlier content may be replaced with a
// copy. Its owner must not lose it, and a program that has it open must not lose its next writes.
func (h *Host) mayReplaceExtended(file *result.Inode) bool {
	a, err := h.spec.GetAttr(h.ctx, file.Ino)
	return err == nil && !a.Writing && (h.cred.UID == 0 || h.cred.UID == file.UID)
}

// replace moves the content of an output into a new file with the access of like, and leaves the
// former file empty and without a name.
func (h *Host) replace(out *output, like *result.Inode) error {
	name, err := h.endOfLinks(out.name())
	if err != nil {
		return err
	}
	old, a, err := h.OpenForProgram(name, wake.OpenRead|wake.OpenWrite, 0)
	if err != nil {
		return err
	}
	if fs.Ino(a.Ino) != out.ino { // the call has moved it by way of a symbolic link
		return cmp.Or(old.Close(), iofs.ErrPermission)
	}

	ino, err := h.renew(name, like, old)
	if err == nil {
		err = h.Truncate(old, 0)
	}
	if err = errors.Join(err, old.Close()); err != nil {
		return err
	}

	if source, ok := h.named.of[out.ino]; ok {
		delete(h.named.of, out.ino)
		h.named.of[ino] = source
	}
	h.outputs.replaced = append(h.outputs.replaced, out.ino)
	out.ino, out.links, out.paths = ino, 1, []string{name}
	return nil
}

// silenceReplaced keeps the files that replace has emptied from arriving. Only their copies do.
func (o *outputs) silenceReplaced(ops []fs.Op) {
	for i, op := range ops {
		if commit, ok := op.(*fs.Commit); ok && slices.Contains(o.replaced, commit.Ino) {
			silent := *commit
			silent.Close = false
			ops[i] = &silent
		}
	}
}

// narrowedXattr marks a file that is closed only because of its content. The value is its ACL
// before, and its ACL after. A call that replaces all of the content starts from the first again,
// unless a person has changed the ACL since. Otherwise a file such as latest.txt would lose readers
// with each call.
const narrowedXattr = "user.wakefs.narrowed"

// unnarrowed returns the ACL that an output would have if no input had ever closed it.
func (h *Host) unnarrowed(out *output, present acl.List) (acl.List, error) {
	if !out.hadXattr || out.isNamed || out.hasMode {
		return present, nil
	}

	value, err := h.spec.GetXattr(h.ctx, out.ino, narrowedXattr)
	if kind := fs.KindOf(err); kind == fs.KindNoAttr || kind == fs.KindAccess {
		return present, nil
	}
	if err != nil {
		return nil, err
	}

	d := fs.Decoder{B: value}
	before, errBefore := acl.Parse(d.Bytes())
	after, errAfter := acl.Parse(d.Bytes())
	if errBefore != nil || errAfter != nil || before == nil || !slices.Equal(after, present) {
		return present, nil // any user who may write the file can set the attribute
	}
	return before, nil
}

// noteNarrowed sets or removes narrowedXattr.
func (h *Host) noteNarrowed(out *output, before, after acl.List) error {
	op := &fs.SetXattr{Ino: out.ino, Name: narrowedXattr, Value: fs.AppendBytes(fs.AppendBytes(nil, before.Bytes()), after.Bytes())}
	if slices.Equal(before, after) {
		if !out.hadXattr {
			return nil
		}
		op.Value, op.Flags = nil, fs.XattrRemove
	}

	err := h.c.SetXattr(h.ctx, &h.cred, op)
	if kind := fs.KindOf(err); kind == fs.KindNoAttr || kind == fs.KindAccess || kind == fs.KindRange {
		return nil // without the mark, the file stays closed
	}
	return err
}
