package host

import (
	"errors"
	iofs "io/fs"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/triggers/script"
)

// Two files can have one result by accident, as may/report.txt and june/report.txt have in a flat
// folder, or a.pdf and a.docx in a.txt. The second call would destroy the only result of the first
// file, so it fails. A result that is named after neither file, such as latest.txt, is meant to be
// replaced, and so is a result that the call has read, such as a table. kept.go has two exceptions.

// checkReplaced returns an *UnsafeError if an output replaces the result of another file.
func (h *Host) checkReplaced(out *output) error {
	if h.function == nil || !out.isFresh {
		return nil
	}
	wasRead := h.hasReadEarlier(out)

	for _, name := range out.paths {
		earlier, replaces := h.outputs.earlier[name]
		if !replaces && (wasRead || !h.isBatch()) {
			continue
		}
		own := h.namesakes(name, out.from)
		if len(own) == 0 || h.inState(name) {
			continue
		}
		// In a batch, the metadata cannot tell the event of a result.
		if !out.isNamed && len(own) == 1 && h.isBatch() && !wasRead {
			h.noteSource(name, h.eventIno(own[0]))
		}
		if h.function.Overwrites(name) {
			continue
		}

		other, file := h.rivalInBatch(name, own)
		if other != "" && !wasRead {
			return h.collision(name, other, file)
		}
		if replaces {
			if err := h.checkRival(name, file, earlier, out); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkRival returns an *UnsafeError if the inode that was at name is the result of another file,
// and out has not kept its content.
func (h *Host) checkRival(name, file string, earlier fs.Ino, out *output) error {
	rival, err := h.rivalOf(name, earlier, out)
	if err != nil || rival == nil {
		return err
	}

	isLost := true
	switch {
	case h.hasReadEarlier(out):
		isLost, err = h.archiveLacks(name, file, rival.Path)
	case out.ino != 0: // the call has written it, and not moved it there
		isLost, err = h.differsFrom(rival, name, earlier)
	}
	if err != nil && !errors.Is(err, iofs.ErrPermission) {
		return err
	}
	if isLost {
		return h.collision(name, rival.Path, file)
	}
	return nil
}

// differsFrom reports whether the file at name differs from the result of a rival. It does not if
// the rival was moved by a copy, as over S3. An equal result stays the rival's while that exists.
func (h *Host) differsFrom(rival *fs.Origin, name string, earlier fs.Ino) (bool, error) {
	if isSame, err := h.hasSameContent(name, earlier); !isSame {
		return true, err
	}

	a, err := h.meta.GetAttr(h.ctx, rival.Ino)
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	if err == nil && a.Nlink > 0 {
		h.noteSource(name, rival.Ino)
	}
	return false, err
}

// checkMoves is checkReplaced for the files that the call has moved with their content. Such a file
// is the result of itself, under the path at which it has arrived.
func (h *Host) checkMoves() error {
	if h.function == nil {
		return nil
	}

	taken := map[string]move{}
	for _, m := range h.outputs.moves {
		if !glob.IsNamedAfter(m.to, m.from) || h.inState(m.to) || h.function.Overwrites(m.to) {
			continue
		}
		if before, ok := taken[m.to]; ok && before.ino != m.ino && h.isEventFile(before.from) {
			return h.collision(m.to, before.from, m.from)
		}
		delete(taken, m.from)
		taken[m.to] = m

		if earlier := h.outputs.earlier[m.to]; earlier != 0 && earlier != m.ino && h.inoAt(m.to) == m.ino {
			out := &output{paths: []string{m.to}, isFresh: true, isNamed: true, from: []string{m.from}}
			if err := h.checkReplaced(out); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *Host) collision(name, other, file string) error {
	directive := "add //wake:overwrite " + script.QuotePath(path.Dir(name))
	return h.unsafe("%q is the result of %q, and the result of %q would replace it; give each file's result "+
		"a name of its own, or delete the earlier result, or if the newest file should win, %s",
		name, other, file, h.function.Advise(directive, "--overwrite"))
}

func (h *Host) isBatch() bool { return len(h.work.events) > 1 }

// namesakes returns the files after which a result is named: among the events in from if there are
// any, and otherwise among from and all events.
func (h *Host) namesakes(name string, from []string) []string {
	files := slices.DeleteFunc(slices.Clone(from), func(p string) bool { return !h.isEventFile(p) })
	if len(files) == 0 {
		files = slices.Concat(from, h.work.events)
	}
	return slices.DeleteFunc(files, func(p string) bool { return p == name || h.inWork(p) || !glob.IsNamedAfter(name, p) })
}

// rivalInBatch returns the file of another event, if the call has made the result at name for that
// file too. file is the one among own whose result has replaced it.
func (h *Host) rivalInBatch(name string, own []string) (other, file string) {
	file = own[len(own)-1]
	if from, isRewritten := h.outputs.rewritten[name]; isRewritten && h.isBatch() {
		for _, p := range h.namesakes(name, from) {
			isOwnSource := len(from) > 0 && slices.Contains(own, p)
			if p != file && !isOwnSource && h.isEventFile(p) {
				return p, file
			}
		}
	}
	return "", file
}

// rivalOf returns the origin of the inode that was at name, if that names another file than those
// from which the call has made out, and otherwise nil. A file that is sent again keeps its path,
// and a file that is renamed keeps its inode.
func (h *Host) rivalOf(name string, earlier fs.Ino, out *output) (*fs.Origin, error) {
	// Outside the transaction, the inode is as it was. If it changes, the call conflicts.
	value, err := h.meta.GetXattr(h.ctx, earlier, fs.OriginXattr+h.function.Name)
	if kind := fs.KindOf(err); kind == fs.KindNoAttr || kind == fs.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var made fs.Origin
	d := fs.Decoder{B: value}
	made.Decode(&d)
	if d.Err != nil {
		return nil, errors.Join(iofs.ErrInvalid, d.Err)
	}

	if made.Trigger != h.function.Name || made.Path == "" || made.Path == name || !glob.IsNamedAfter(name, made.Path) {
		return nil, nil
	}
	if h.inputs.inodes[made.Ino] || h.inputs.paths[made.Path] {
		return nil, nil
	}
	isSame := func(p string) bool { return p == made.Path || h.eventIno(p) == made.Ino }
	if slices.ContainsFunc(slices.Concat(out.from, h.work.events), isSame) {
		return nil, nil
	}
	return &made, nil
}

// eventIno returns the inode of an event's file, which the call may have moved, or else the inode
// at the path.
func (h *Host) eventIno(name string) fs.Ino {
	if ino := h.inputs.eventInos[name]; ino != 0 {
		return ino
	}
	return h.inoAt(name)
}
