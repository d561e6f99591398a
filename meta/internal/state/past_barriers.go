package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file turns the rights of past_rights.go into barriers for acl.Confine.

func (x *rights) barrier() (b acl.Barrier, err error) {
	var list acl.List
	if x.acl != "" {
		list, err = acl.Parse([]byte(x.acl))
	}
	return acl.NewBarrier(&fs.Attr{Mode: x.mode, UID: x.uid, GID: x.gid}, list), err
}

// rights returns those of a folder of the trash.
func (it *item) rights() *rights {
	return &rights{mode: it.mode, uid: it.uid, gid: it.gid, acl: string(it.acl)}
}

// barrierOf returns the barrier of an inode, with its default ACL.
func barrierOf(r kv.Reader, n *inode) (acl.Barrier, error) {
	x, err := rightsOf(r, n)
	b, other := x.barrier()
	if err = orElse(err, other); err == nil && n.IsDir() && n.HasXattr {
		b.Default, err = loadACL(r, n.Ino, acl.Default)
	}
	return b, err
}

// A rightsSource returns the rights that an inode has or had last, or KindNotFound.
type rightsSource func(fs.Ino) (rights, error)

func lastRightsIn(r kv.Reader) rightsSource {
	return func(ino fs.Ino) (rights, error) {
		x, _, err := lastRights(r, ino)
		return x, err
	}
}

// lastBarrier returns that of a directory on the way, and its parent. Only owner passes one that
// history has lost.
func lastBarrier(dir fs.Ino, owner uint32, get rightsSource) (acl.Barrier, fs.Ino, error) {
	x, err := get(dir)
	if err == fs.KindNotFound {
		return acl.Private(owner).OnTheWay(), fs.RootIno, nil
	}
	b, other := x.barrier()
	return b.OnTheWay(), x.parent, orElse(err, other)
}

// wayTo returns the barriers of a directory and all above it.
func wayTo(dir fs.Ino, owner uint32, get rightsSource) (way []acl.Barrier, err error) {
	for range maxDepth {
		b, parent, err := lastBarrier(dir, owner, get)
		way = append(way, b)
		if err != nil || dir == fs.RootIno {
			return way, err
		}
		dir = parent
	}
	return append(way, acl.Private(owner).OnTheWay()), nil // last parents can form a cycle
}

// barriersSince implements acl.BarriersXattr. They are what accessPast checks, except that the way
// to only one of several names counts, and that a guest's share returns with what was deleted.
func barriersSince(r kv.Reader, ino fs.Ino) (all []acl.Barrier, err error) {
	p, err := findPast(r, ino)
	if err != nil {
		return nil, err
	}
	s, err := p.since(r)
	if err != nil || s.unknown && s.last.mode == 0 { // not even its last owner is known
		return []acl.Barrier{acl.Private(s.then.uid)}, err
	}

	last, err := s.last.barrier()
	last.Removed = s.named == nil
	switch {
	case err != nil || !p.n.IsDir():
	case s.takenOut:
		last.Default, err = loadACL(p.view, p.n.Ino, acl.Default)
	default:
		last.Default, err = lastDefault(r, p.n.Ino)
	}
	all = append(all, last)
	if s.unknown {
		all = append(all, acl.Private(s.last.uid))
	}
	if s.successor != nil && err == nil {
		last, err = s.successor.barrier()
		all = append(all, last)
	}

	dirs, other := s.folders(r)
	if err = orElse(err, other); err != nil || slices.Contains(dirs, s.then.parent) {
		return all, err
	}
	way, err := wayTo(dirs[0], s.last.uid, lastRightsIn(r))
	return append(all, way...), err
}

// lastDefault returns the default ACL that a directory has or had last.
func lastDefault(r kv.Reader, dir fs.Ino) (list acl.List, err error) {
	if _, err := getInode(r, dir); err != fs.KindNotFound {
		list, other := loadACL(r, dir, acl.Default)
		return list, orElse(err, other)
	}
	err = eachImageOf(r, dir, func(then kv.Reader, _ *inode) (_ bool, err error) {
		list, err = loadACL(then, dir, acl.Default)
		return false, err
	})
	return list, err
}
