package result

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

func TestGuestGetsFolderOfResultsByJoiningTheTeam(t *testing.T) {
	const maker, guest, team, strangers = 10, 11, 20, 21
	group := func(gid uint32, perm uint16) acl.Entry { return acl.Entry{Tag: acl.NamedGroup, ID: gid, Perm: perm} }
	inode := func(list acl.List) Inode {
		return Inode{fs.Attr{UID: maker, GID: maker, Mode: fs.ModeDir | list.Mode()}, list}
	}
	ofTeam := acl.FromMode(0o700).With(group(team, 7))
	d := Deriver{
		Above:      func(string) (Inode, error) { return inode(ofTeam.With(group(guest, 1))), nil },
		DefaultACL: func(string) (Inode, error) { return inode(ofTeam), nil },
	}
	s := &sources{account: func(uid uint32) (*fs.Cred, error) { return &fs.Cred{UID: uid, GID: uid}, nil }}

	for name, c := range map[string]struct {
		ofSources acl.Entry
		joins     uint32
		reads     bool
	}{
		"the team":         {acl.Entry{Tag: acl.NamedUser, ID: guest, Perm: 5}, team, true},
		"another group":    {group(strangers, 5), strangers, false},
		"sources deny her": {acl.Entry{Tag: acl.NamedUser, ID: guest}, team, false},
	} {
		list, err := d.withoutGuests("/team/out", new(inode(ofTeam)), ofTeam.With(c.ofSources), s)
		if err != nil {
			t.Fatal(err)
		}
		reads := func(groups ...uint32) bool {
			return list.Permits(new(inode(list).Attr), &fs.Cred{UID: guest, GID: guest, Groups: groups}, mayRead)
		}
		if reads() || reads(c.joins) != c.reads {
			t.Errorf("%s: she reads as a guest: %v, and after joining: %v", name, reads(), reads(c.joins))
		}
	}
}
