package host

import (
	"bytes"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/result"
)

// The permissions of the state itself limit no result. But a file there may have the text of
// earlier inputs, as a table or a copy of the previous delivery has. So such a file remembers the
// closed files that have gone into it, and these limit the results of each call that reads it. A
// list of handled files (bookkeeping.go) does not close the results that are named after the call's
// files, and a counter closes none, or one private file would close them to all later senders.

// sourcesXattr has the origins that have gone into a file of the state.
const sourcesXattr = "user.wakefs.sources"

// maxSourcesXattr bounds its value, in bytes. In place of more origins, it has one that admits only
// the function's user.
const maxSourcesXattr = 16 << 10

// A table is a file of the state that may have sourcesXattr.
type table struct {
	ino         fs.Ino
	bookkeeping *bookkeeping // what the call has read there, if that may be such
}

// noteTable records that the call has read a file of its state, or has moved one out of it.
func (h *Host) noteTable(name string, a *fs.Attr, read *bookkeeping) {
	if _, known := h.inputs.tables[name]; !h.isProgramCache(name) && !(known && read != nil) {
		put(&h.inputs.tables, name, table{a.Ino, read})
	}
}

// addMovedTables adds the tables that the call has moved out of its state, as exports.
func (h *Host) addMovedTables(outputs []*output) []*output {
	for _, m := range h.outputs.moves {
		if !h.inState(m.from) || h.inState(m.to) {
			continue
		}
		a, err := h.paths.Resolve(h.ctx, m.to, true)
		if err != nil || a.Ino != m.ino || !a.HasXattr { // the call has moved it on, or it has no sources
			continue
		}

		h.noteTable(m.from, &a, nil)
		if !slices.Contains(outputs, h.outputs.byIno[a.Ino]) {
			outputs = append(outputs, &output{ino: a.Ino, paths: []string{m.to}, links: int(a.Nlink), hadXattr: true})
		}
	}
	return outputs
}

// readSourcesOfState finds the closed files that have gone into the state that the call has read.
func (h *Host) readSourcesOfState() error {
	for _, name := range slices.Sorted(maps.Keys(h.inputs.tables)) {
		// Outside the transaction, the inode is as it was. If it changes, the call conflicts.
		t := h.inputs.tables[name]
		value, err := h.storedSources(h.meta, t.ino)
		if err != nil {
			return err
		}
		origins := h.decodeOrigins(value)
		isTable := len(origins) > 0 && !h.isProven(t.bookkeeping, name)
		for _, o := range origins {
			h.outputs.stateSources.add(o, name, false)
			if isTable {
				h.outputs.tableSources.add(o, name, false)
			}
			if isTable || !t.bookkeeping.isCounter() {
				h.outputs.exportSources.add(o, name, false)
			}
		}
	}
	return nil
}

func (h *Host) storedSources(from acl.Source, ino fs.Ino) ([]byte, error) {
	value, err := from.GetXattr(h.ctx, ino, sourcesXattr)
	if kind := fs.KindOf(err); kind == fs.KindNoAttr || kind == fs.KindNotFound || kind == fs.KindAccess {
		return nil, nil
	}
	return value, err
}

// sourcesFromState returns the earlier inputs that limit the readers of an output. There are none
// if the function itself has named other sources.
func (h *Host) sourcesFromState(out *output) closedFiles {
	isResult := func(name string) bool { return !h.inState(name) }
	isExport := func(name string) bool { return isResult(name) && !h.isEventFile(name) && !h.isOwnResult(name) }
	switch {
	case len(h.outputs.stateSources.origins) == 0 || out.isNamed && len(out.programs) == 0:
	case slices.ContainsFunc(out.paths, isExport):
		return h.outputs.exportSources
	case slices.ContainsFunc(out.paths, isResult):
		return h.outputs.tableSources
	}
	return closedFiles{}
}

// recordSources sets sourcesXattr if an output is in the state.
func (h *Host) recordSources(out *output) (err error) {
	if !slices.ContainsFunc(out.paths, h.inState) || slices.ContainsFunc(out.paths, h.isProgramCache) {
		return nil
	}

	var stored []byte
	if out.hadXattr {
		if stored, err = h.storedSources(h.spec, out.ino); err != nil {
			return err
		}
	}
	var kept []origin
	if !out.isFresh {
		kept = h.decodeOrigins(stored)
	}
	all := slices.Concat(kept, h.outputs.stateSources.origins, h.inputs.closed.origins)

	op := &fs.SetXattr{Ino: out.ino, Name: sourcesXattr, Value: encodeOrigins(all)}
	switch {
	case bytes.Equal(op.Value, stored):
		return nil
	case len(op.Value) == 0:
		op.Flags = fs.XattrRemove
	case len(op.Value) > maxSourcesXattr:
		op.Value = encodeOrigins(h.ownOrigin())
	}

	err = h.c.SetXattr(h.ctx, &h.cred, op)
	if fs.KindOf(err) == fs.KindAccess { // the function has made the file read-only, so it is no table
		return nil
	}
	return err
}

// ownOrigin returns an origin that admits only the function's user.
func (h *Host) ownOrigin() []origin {
	return []origin{{file: result.Inode{Attr: fs.Attr{Mode: 0o600, UID: h.cred.UID, GID: h.cred.GID}}}}
}

// encodeOrigins keeps one origin for each set of permissions, so that a team's folder for each day
// adds nothing.
func encodeOrigins(origins []origin) (b []byte) {
	seen := map[string]bool{}
	for _, o := range origins {
		access := fs.AppendUint(appendAccess(nil, &o.file), uint64(len(o.dirs)))
		for i := range o.dirs {
			access = appendAccess(access, &o.dirs[i])
		}
		if seen[string(access)] {
			continue
		}

		seen[string(access)] = true
		b = append(b, access...)
		for i := range o.dirs {
			b = fs.AppendUint(b, o.dirs[i].Ino)
		}
	}
	return b
}

func appendAccess(b []byte, n *result.Inode) []byte {
	b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, n.Mode), n.UID), n.GID)
	return fs.AppendBytes(b, n.List().Bytes())
}

// decodeOrigins takes a damaged value for the strictest, since a user may have set it.
func (h *Host) decodeOrigins(value []byte) (origins []origin) {
	d := fs.Decoder{B: value}
	access := func() (n result.Inode) {
		n.Mode, n.UID, n.GID = d.Uint32(), d.Uint32(), d.Uint32()
		list, err := acl.Parse(d.Bytes())
		if err != nil {
			d.Err = err
		} else if !slices.Equal(list, acl.FromMode(n.Mode)) {
			n.ACL = list
		}
		return n
	}

	for len(d.B) > 0 && d.Err == nil {
		o := origin{file: access()}
		for left := d.Uint(); left > 0 && d.Err == nil; left-- {
			o.dirs = append(o.dirs, access())
		}
		for i := range o.dirs {
			o.dirs[i].Ino = fs.Ino(d.Uint())
		}
		origins = append(origins, o)
	}
	if d.Err != nil {
		return h.ownOrigin()
	}
	return origins
}
