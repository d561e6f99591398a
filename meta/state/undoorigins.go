package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// setOrigin gives an inode that the Tx has edited its origin. Only new content changes that.
func (t *txn) setOrigin(n *inode) error {
	j := &t.journal
	origin := n.Origin
	if n.data || n.made {
		var err error
		if origin, err = t.originOf(n.Ino); err != nil {
			return err
		}
	}

	if origin == j.origin || !t.revised() {
		origin = j.origin
	}
	n.Origin = origin
	return nil
}

// originOf returns the origin of content that the Tx has written. Without a named source, that is
// the file of the call's event. In a batch, no event is known to be the right one.
func (t *txn) originOf(result fs.Ino) (fs.Origin, error) {
	j := &t.journal
	origin := j.origin
	if len(j.calls) > 1 {
		origin.Path, origin.Ino, origin.InputVersion = "", 0, 0
	}

	source := result // which may be the file of an event, changed in place
	i, named := slices.BinarySearchFunc(j.sources, result, func(s fs.Source, ino fs.Ino) int {
		return cmp.Compare(s.Result, ino)
	})
	if named {
		source = j.sources[i].From
	}

	if i, ok := j.callFor[source]; ok {
		c := &j.calls[i]
		origin.Invocation = c.ID
		origin.Path, origin.Ino, origin.InputVersion = c.Event.Path, c.Event.Ino, c.Event.Version
		return origin, nil
	}
	if !named {
		return origin, nil
	}

	path, version, err := t.findSource(source)
	if path != "" {
		origin.Path, origin.Ino, origin.InputVersion = path, source, version
	}
	return origin, err
}

// findSource returns the path and version of a file before the Tx or, if the Tx has made it, after.
// The path is empty if the file has none.
func (t *txn) findSource(ino fs.Ino) (p string, version fs.Version, err error) {
	if n := t.inodes.get(ino); n != nil && n.made {
		p, err = t.path(n)
		return p, n.Version, err
	}

	n, err := presentOrPast(t.v.Base(), ino)
	switch {
	case err == fs.KindNotFound:
		return "", 0, nil
	case err != nil:
		return "", 0, err
	case ino.IsPast():
		p, err = pathPast(t.v.Base(), ino)
	default:
		p, err = path(n, t.inodeBefore)
	}
	return p, n.Version, err
}
