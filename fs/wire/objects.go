package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file has both ends of fs.ObjectReader.

// Walk implements fs.ObjectReader.
func (s *metaSession) Walk(ctx context.Context, q *fs.WalkRequest) (w fs.Walk, err error) {
	cl := s.newCall("walk", mWalk)
	defer cl.free()
	cl.req = fs.AppendBool(appendStrings(appendStrings(q.Cred.Append(cl.req), q.Names), q.Xattrs), q.Extents)
	if err := s.call(ctx, cl); err != nil {
		return w, err
	}
	w.Steps = decodeList(&cl.d, func(d *fs.Decoder, s *fs.WalkStep) {
		record(d, func(r *fs.Decoder) {
			s.Attr.Decode(r)
			s.MayRead, s.MayWrite, s.MaySearch, s.Empty = r.Bool(), r.Bool(), r.Bool(), r.Bool()
		})
	})
	w.Room = cl.d.Int()
	w.Xattrs = decodeList(&cl.d, func(d *fs.Decoder, x *fs.Xattr) { x.Name, x.Value = d.String(), d.Bytes() })
	w.Extents = decodeList(&cl.d, func(d *fs.Decoder, e *fs.Extent) { e.Decode(d) })
	w.AllExtents = cl.d.Bool()
	if len(w.Xattrs)+len(w.Extents) > 0 {
		cl.keep() // they alias the reply buffer
	}
	if err := cl.decodeErr(); err != nil {
		return fs.Walk{}, err
	}
	if len(w.Steps) == 0 || len(w.Steps) > len(q.Names)+1 {
		return fs.Walk{}, fs.Errorf("walk", fs.KindUnavailable, "", "invalid reply: %d steps for %d names",
			len(w.Steps), len(q.Names))
	}
	return w, nil
}

func serveWalk(ctx context.Context, m fs.Meta, r *request) error {
	var q fs.WalkRequest
	q.Cred.Decode(&r.d)
	q.Names, q.Xattrs, q.Extents = decodeStrings(&r.d), decodeStrings(&r.d), r.d.Bool()
	if err := r.malformed(); err != nil {
		return err
	}
	w, err := m.Walk(ctx, &q)
	if err != nil {
		return err
	}
	r.out = appendList(r.out, w.Steps, func(b []byte, s *fs.WalkStep) []byte {
		return fs.AppendRecord(b, func(b []byte) []byte {
			b = fs.AppendBool(fs.AppendBool(s.Attr.Append(b), s.MayRead), s.MayWrite)
			return fs.AppendBool(fs.AppendBool(b, s.MaySearch), s.Empty)
		})
	})
	r.out = appendList(fs.AppendInt(r.out, w.Room), w.Xattrs, func(b []byte, x *fs.Xattr) []byte {
		return fs.AppendBytes(fs.AppendBytes(b, x.Name), x.Value)
	})
	r.out = appendList(r.out, w.Extents, func(b []byte, e *fs.Extent) []byte { return e.Append(b) })
	r.out = fs.AppendBool(r.out, w.AllExtents)
	return nil
}

// Keys implements fs.ObjectReader.
func (s *metaSession) Keys(ctx context.Context, q *fs.KeysRequest) (fs.Keys, error) {
	cl := s.newCall("keys", mKeys)
	defer cl.free()
	cl.req = fs.AppendBytes(fs.AppendBytes(fs.AppendUint(q.Cred.Append(cl.req), q.Dir), q.Prefix), q.After)
	cl.req = fs.AppendInt(fs.AppendBool(cl.req, q.Shallow), int64(q.Limit))
	if err := s.call(ctx, cl); err != nil {
		return fs.Keys{}, err
	}
	keys := fs.Keys{List: decodeList(&cl.d, decodeDirent), Next: cl.d.String()}
	return keys, cl.decodeErr()
}

func serveKeys(ctx context.Context, m fs.Meta, r *request) error {
	var q fs.KeysRequest
	q.Cred.Decode(&r.d)
	q.Dir, q.Prefix, q.After, q.Shallow = fs.Ino(r.d.Uint()), r.d.String(), r.d.String(), r.d.Bool()
	q.Limit = int(min(r.d.Int(), metaPage))
	if err := r.malformed(); err != nil {
		return err
	}
	keys, err := m.Keys(ctx, &q)
	if err != nil {
		return err
	}
	r.out = fs.AppendBytes(appendList(r.out, keys.List, appendDirent), keys.Next)
	return nil
}
