package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// setOrigin gives an inode that the Tx has edited its origin. Only new content changes that.
func (u *txUndo) setOrigin(n *inode) error {
	origin := n.Origin
	if n.data || n.made || n.rewritten {
		var err error
		if origin, err = u.originOf(n.Ino); err != nil {
			return err
		}
	}

	if origin == u.origin || !u.revised() {
		origin = u.origin
	}
	n.Origin = origin
	return nil
}

// originOf returns the origin of content that the Tx has written. Without a named source, that is
// the file of the call's event. In a batch, no event is known to be the right one.
func (u *txUndo) originOf(result fs.Ino) (fs.Origin, error) {
	origin := u.origin
	if len(u.calls) > 1 {
		origin.Path, origin.Ino, origin.InputVersion = "", 0, 0
	}

	source, named := sourceOf(u.sources, result)
	if i, ok := u.callFor[source]; ok {
		c := &u.calls[i]
		origin.Invocation = c.ID
		origin.Path, origin.Ino, origin.InputVersion = c.Event.Path, c.Event.Ino, c.Event.Version
		return origin, nil
	}
	if !named {
		return origin, nil
	}

	path, version, err := u.findSource(source)
	if path != "" {
		origin.Path, origin.Ino, origin.InputVersion = path, source, version
	}
	return origin, err
}

// sourceOf returns the source that a call has named for a file. Otherwise it returns that file,
// which may be the file of an event, changed in place.
func sourceOf(sources fs.Sources, result fs.Ino) (source fs.Ino, named bool) {
	i, named := slices.BinarySearchFunc(sources, result, func(s fs.Source, ino fs.Ino) int {
		return cmp.Compare(s.Result, ino)
	})
	if !named {
		return result, false
	}
	return sources[i].From, true
}

// findSource returns the path and version of a file before the Tx or, if the Tx has made it, after.
// The path is empty if the file has none.
func (u *txUndo) findSource(ino fs.Ino) (p string, version fs.Version, err error) {
	if n := u.inodes.get(ino); n != nil && n.made {
		p, err = u.path(n)
		return p, n.Version, err
	}

	n, err := presentOrPast(u.v.Base(), ino)
	switch {
	case err == fs.KindNotFound:
		return "", 0, nil
	case err != nil:
		return "", 0, err
	case ino.IsPast():
		p, err = pathPast(u.v.Base(), ino)
	default:
		p, err = path(n, u.inodeBefore)
	}
	return p, n.Version, err
}

// OriginXattr returns the value of fs.OriginXattr for a function. KindNotFound.
func OriginXattr(r kv.Reader, ino fs.Ino, function string) ([]byte, error) {
	made, err := GetProvenance(r, ino)
	if err != nil {
		return nil, err
	}
	if made.Origin.Trigger == function {
		return made.Origin.Append(nil), nil
	}

	var s stats
	if _, err := load(r, keyString(nil, tagStats, function), s.decode); err != nil {
		return nil, wrapErr("provenance", "", err)
	}
	list, err := getOutcomes(r, ino)
	if i := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == s.id && o.sentTo != "" }); i >= 0 {
		made.Origin = fs.Origin{Trigger: function, Invocation: list[i].call, Path: list[i].sentTo, Ino: ino}
	}
	return made.Origin.Append(nil), wrapErr("provenance", "", err)
}
