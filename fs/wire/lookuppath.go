package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// LookupPath is a request for the attributes of a directory, with names after it.

// LookupPath implements fs.RemoteSpeculation.
func (s *speculation) LookupPath(ctx context.Context, dir fs.Ino, names []string) (found []fs.Attr, missing bool, err error) {
	cl := s.newCall("look up path", mGetAttr)
	defer cl.free()
	cl.req = appendStrings(fs.AppendUint(cl.req, dir), names)
	if err := s.call(ctx, cl); err != nil {
		return nil, false, err
	}

	found = make([]fs.Attr, 1, 1+len(names))
	found[0].Decode(&cl.d)
	for n := cl.d.Count(); n > 0 && cl.d.Err == nil && len(found) <= len(names); n-- {
		var a fs.Attr
		a.Decode(&cl.d)
		found = append(found, a)
	}
	missing = cl.d.Bool() && len(found) <= len(names)
	return found, missing, cl.decodeErr()
}

// maxPathNames bounds the lookups of one request. The client makes the others singly.
const maxPathNames = 64

func serveLookupPath(ctx context.Context, m fs.Meta, r *request, dir fs.Attr) error {
	names := decodeStrings(&r.d)
	if err := r.malformed(); err != nil {
		return err
	}

	var found []fs.Attr
	var missing bool
	for _, name := range names[:min(len(names), maxPathNames)] {
		if !dir.IsDir() {
			break
		}

		next, err := m.Lookup(ctx, dir.Ino, name)
		if err != nil { // the client meets any other error again, in its own Lookup
			missing = fs.KindOf(err) == fs.KindNotFound
			break
		}
		found = append(found, next)
		dir = next
	}

	r.out = fs.AppendUint(r.out, uint(len(found)))
	for i := range found {
		r.out = found[i].Append(r.out)
	}
	r.out = fs.AppendBool(r.out, missing)
	return nil
}
