package wire

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
)

// appendError encodes an error as {Op, Kind, Path, message}.
func appendError(b []byte, err error) []byte {
	var (
		e   *fs.Error
		k   fs.Kind
		out fs.Error
		msg string
	)
	switch {
	case errors.As(err, &e):
		out = fs.Error{Op: e.Op, Kind: e.Kind, Path: e.Path}
		if e.Err != nil {
			msg = e.Err.Error()
		}
	case errors.As(err, &k):
		out.Kind = k
		if err != error(k) {
			msg = err.Error()
		}
	default:
		out.Kind, msg = fs.KindOf(err), err.Error()
	}
	b = fs.AppendBytes(b, truncate(out.Op))
	b = fs.AppendUint(b, out.Kind)
	b = fs.AppendBytes(b, truncate(out.Path))
	return fs.AppendBytes(b, truncate(msg))
}

// truncate shortens a field of an error so that the error always fits in a frame.
func truncate(s string) string {
	const limit = 16 << 10
	if len(s) > limit {
		return s[:limit]
	}
	return s
}

// decodeError decodes the output of appendError from an untrusted peer. It never returns nil.
func decodeError(d *fs.Decoder) error {
	e := &fs.Error{Op: d.String()}
	if k := d.Uint(); k <= 0xff { // kinds from newer releases are preserved
		e.Kind = fs.Kind(k)
	}
	e.Path = d.String()
	if msg := d.String(); msg != "" {
		e.Err = errors.New(msg)
	}
	if d.Err != nil {
		return fs.E("read reply", fs.KindUnavailable, "", d.Err)
	}
	return e
}

// unavailable wraps an error of the connection to addr.
func unavailable(op, addr string, cause error) error {
	return fs.E(op, fs.KindUnavailable, addr, cause)
}
