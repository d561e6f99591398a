package acl

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
)

// sealCase is a directory, an entry and their users. The users 1 to 4 have groups of their own, and
// the groups 11 to 13 are teams.
type sealCase struct {
	dir, entry fs.Attr
	gate, list List
	accounts   map[uint32]fs.Cred
}

func drawSealedInode(t *rapid.T, perms []uint16) (fs.Attr, List) {
	perm := func() uint16 { return rapid.SampledFrom(perms).Draw(t, "perm") }
	a := fs.Attr{UID: rapid.Uint32Max(3).Draw(t, "uid")}
	a.GID = rapid.SampledFrom([]uint32{a.UID, 11, 12}).Draw(t, "gid")
	l := FromMode(uint32(7<<6 | perm()<<3 | perm()))
	for _, id := range rapid.SliceOfN(rapid.SampledFrom([]uint32{1, 2, 3, 4, 11, 12, 13}), 0, 3).Draw(t, "named") {
		e := Entry{NamedUser, perm(), id}
		if id > 10 {
			e.Tag = NamedGroup
		}
		l = l.With(e)
	}
	a.Mode = l.Mode()
	return a, l
}

// identities returns each user with each choice of teams, but a user with an account only as she
// is.
func (c *sealCase) identities() (all []fs.Cred) {
	for uid := uint32(1); uid <= 5; uid++ {
		if cred, known := c.accounts[uid]; known {
			all = append(all, cred)
			continue
		}
		for teams := range 8 {
			all = append(all, memberOfTeams(uid, teams))
		}
	}
	return all
}

func memberOfTeams(uid uint32, teams int) fs.Cred {
	cred := fs.Cred{UID: uid, GID: uid}
	for i := range uint32(3) {
		if teams>>i&1 != 0 {
			cred.Groups = append(cred.Groups, 11+i)
		}
	}
	return cred
}

func drawSealCase(t *rapid.T, entryPerms []uint16) *sealCase {
	c := &sealCase{accounts: map[uint32]fs.Cred{}}
	c.dir, c.gate = drawSealedInode(t, []uint16{0, 1, 5, 7})
	c.gate = c.gate.With(Entry{Tag: Other})
	c.dir.Mode = c.gate.Mode()
	c.entry, c.list = drawSealedInode(t, entryPerms)
	for uid := uint32(1); uid <= 4; uid++ {
		if teams := rapid.IntRange(-2, 7).Draw(t, "teams"); teams >= 0 {
			c.accounts[uid] = memberOfTeams(uid, teams)
		}
	}
	return c
}

func (c *sealCase) seal() *Seal {
	return NewSeal(&c.dir, c.gate, func(uid uint32) (fs.Cred, bool) {
		cred, known := c.accounts[uid]
		return cred, known
	})
}

func (c *sealCase) permits(l List, cred fs.Cred, want uint32) bool {
	return l.Permits(&fs.Attr{UID: c.entry.UID, GID: c.entry.GID, Mode: l.Mode()}, &cred, want)
}

// checkNoGain fails if the sealed list is invalid, admits "other", or allows what c.list denies.
func (c *sealCase) checkNoGain(t *rapid.T, sealed List) {
	if err := sealed.check(); err != nil || sealed.Mode()&7 != 0 {
		t.Fatalf("%v is not sealed: %v", sealed, err)
	}
	for _, cred := range c.identities() {
		for want := uint32(1); want <= 7; want++ {
			if c.permits(sealed, cred, want) && !c.permits(c.list, cred, want) {
				t.Fatalf("%v became %v, which gives %d to %v", c.list, sealed, want, cred)
			}
		}
	}
}

func TestSealGivesNobodyAccess(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			c := drawSealCase(t, []uint16{0, 1, 2, 3, 4, 5, 6, 7})
			if rapid.Bool().Draw(t, "chmod") {
				c.list.Chmod(rapid.Uint32Max(0o777).Draw(t, "mode"))
			}
			sealed := c.seal().Entry(&c.entry, c.list)
			c.checkNoGain(t, sealed)
			if again := c.seal().Entry(&c.entry, sealed); !slices.Equal(again, sealed) {
				t.Fatalf("a second seal changes %v to %v", sealed, again)
			}

			// The list as a default ACL, for a new entry in the directory's group.
			c.entry.GID = c.dir.GID
			if rapid.Bool().Draw(t, "setgid") {
				c.dir.Mode |= fs.ModeSetGID
			}
			c.checkNoGain(t, c.seal().Default(c.list))
		}
	})
}

// If a list denies nobody the reading, all who may really enter go on reading. Those with an
// account also go on writing, unless that was only by the owning group.
func TestSealKeepsInsiders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			c := drawSealCase(t, []uint16{4, 6})
			c.list = c.list.With(Entry{Tag: Other, Perm: 4})
			sealed := c.seal().Entry(&c.entry, c.list)
			inside := c.gate
			for _, e := range c.gate.Passages() {
				inside = inside.With(Entry{Tag: e.Tag, ID: e.ID})
			}
			c.dir.Mode = inside.Mode()
			for _, cred := range c.identities() {
				if !inside.Permits(&c.dir, &cred, 1) {
					continue
				}
				if !c.permits(sealed, cred, 4) {
					t.Fatalf("%v became %v, which %v cannot read", c.list, sealed, cred)
				}
				_, known := c.accounts[cred.UID]
				mustWrite := known && !cred.Member(c.entry.GID) && c.permits(c.list, cred, 2)
				if mustWrite && !c.permits(sealed, cred, 2) {
					t.Fatalf("%v became %v, which %v cannot write", c.list, sealed, cred)
				}
			}
		}
	})
}

// The users share the primary group 100, and user 2 is a guest in the home of user 1.
func TestSealClosesSharedPrimaryGroup(t *testing.T) {
	gate := FromMode(0o700).With(Entry{NamedUser, 1, 2})
	seal := NewSeal(&fs.Attr{UID: 1, GID: 100, Mode: gate.Mode()}, gate, func(uid uint32) (fs.Cred, bool) {
		return fs.Cred{UID: uid, GID: 100}, true
	})
	file := fs.Attr{UID: 1, GID: 100}
	for _, l := range []List{seal.Entry(&file, FromMode(0o644)), seal.Default(nil)} {
		file.Mode = l.Mode()
		if l.Permits(&file, &fs.Cred{UID: 2, GID: 100}, 4) {
			t.Errorf("%v admits the guest", l)
		}
	}
}

// User 1 reads a colleague's file in her home as a member of team 11, and as everybody does.
func TestSealOutlastsOwnersTeam(t *testing.T) {
	gate := FromMode(0o700).With(Entry{NamedGroup, 1, 3})
	seal := NewSeal(&fs.Attr{UID: 1, GID: 1, Mode: gate.Mode()}, gate, func(uid uint32) (fs.Cred, bool) {
		return memberOfTeams(uid, 1), true
	})
	file := fs.Attr{UID: 2, GID: 2}
	l := seal.Entry(&file, FromMode(0o644).With(Entry{NamedGroup, 6, 11}))
	file.Mode = l.Mode()
	if !l.Permits(&file, new(memberOfTeams(1, 0)), 4) {
		t.Errorf("%v locks her out once she has left the team", l)
	}
}
