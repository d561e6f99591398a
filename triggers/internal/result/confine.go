package result

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A Limit says who may read a file that has content of some sources. Unlike the permissions of a
// result, it only takes away: a reader of all sources keeps what the file gives her.
type Limit struct {
	sources *sources
	way     []acl.Barrier
}

// Limit returns the limit for a file below the directories in above. chains are its sources, as
// Files.Barriers returns them.
func (d *Deriver) Limit(chains [][]Inode, above []Inode) *Limit {
	l := &Limit{sources: &sources{account: remembering(d.Account)}}
	seen := map[string]bool{}
	for _, inodes := range chains {
		l.sources.add(inodes, seen)
	}
	for i := range above {
		l.way = append(l.way, above[i].barrier().OnTheWay())
	}
	return l
}

// Apply returns the ACL of file without the users who cannot read all sources. The ACL is unchanged
// if it admits no such user, or if the directories above the file keep these users out.
func (l *Limit) Apply(file *Inode) (list acl.List, err error) {
	from := make([]acl.Barrier, len(l.sources.barriers))
	for i := range from {
		if b := &l.sources.barriers[i]; b.need == mayRead {
			from[i] = b.barrier().Readers()
		} else {
			from[i] = b.barrier().OnTheWay()
		}
	}

	confined := acl.Confine(file.barrier(), from, l.way, func(uid uint32) (fs.Cred, bool) {
		var cred *fs.Cred
		if err == nil {
			cred, err = l.sources.account(uid)
		}
		if cred == nil {
			return fs.Cred{}, false
		}
		return *cred, true
	})
	return confined.List, err
}

// Admits reports whether a user can read all sources.
func (l *Limit) Admits(uid uint32) (bool, error) { return l.sources.areReadableBy(uid) }

func (n *Inode) barrier() acl.Barrier { return acl.NewBarrier(&n.Attr, n.ACL) }
