package console

import (
	"cmp"
	"context"
	"fmt"
	osuser "os/user"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/account"
)

// names gives user and group IDs their names for one page: those of the file system's users, or
// else those of this machine's accounts.
type names struct {
	directory     func() *account.Directory
	users, groups map[uint32]string
}

func (s *Server) newNames(ctx context.Context) names {
	directory := sync.OnceValue(func() *account.Directory {
		ctx, cancel := context.WithTimeout(ctx, doubtAfter)
		defer cancel()
		if d, err := s.o.Users.Recent(ctx); err == nil {
			return d
		}
		return s.o.Users.Last() // a page is worth showing with older names
	})
	return names{directory, map[uint32]string{}, map[uint32]string{}}
}

// creds returns the identities of all users.
func (n *names) creds() (all []fs.Cred) {
	for _, a := range n.directory().Users {
		all = append(all, a.Cred())
	}
	return all
}

// UserName returns the name of a user ID, or the number if it has none.
func (n *names) UserName(uid uint32) string {
	if name, ok := n.users[uid]; ok {
		return name
	}
	d, name := n.directory(), fmt.Sprint(uid)
	if a := d.WithUID(uid); a != nil {
		name = a.Name
	} else if local, err := osuser.LookupId(name); err == nil && d.Named(local.Username) == nil {
		name = local.Username
	}
	n.users[uid] = name
	return name
}

// GroupName returns the name of a group ID, or the number if it has none.
func (n *names) GroupName(gid uint32) string {
	if name, ok := n.groups[gid]; ok {
		return name
	}
	d, name := n.directory(), fmt.Sprint(gid)
	if local, err := osuser.LookupGroupId(name); err == nil {
		if _, taken := d.GroupID(local.Name); !taken {
			name = local.Name
		}
	}
	n.groups[gid] = cmp.Or(d.GroupName(gid), name)
	return n.groups[gid]
}

// userID is the inverse of UserName.
func (n *names) userID(name string) (uint32, error) {
	if a := n.directory().Named(name); a != nil {
		return a.UID, nil
	}
	if local, err := osuser.Lookup(name); err == nil {
		name = local.Uid
	}
	if uid, ok := account.ParseID(name); ok {
		return uid, nil
	}
	return 0, invalid("there is no user %.70q; give a user's name or ID", name)
}

// groupID is the inverse of GroupName.
func (n *names) groupID(name string) (uint32, error) {
	if gid, ok := n.directory().GroupID(name); ok {
		return gid, nil
	}
	if local, err := osuser.LookupGroup(name); err == nil {
		name = local.Gid
	}
	if gid, ok := account.ParseID(name); ok {
		return gid, nil
	}
	return 0, invalid("there is no group %.70q; give a group's name or ID", name)
}
