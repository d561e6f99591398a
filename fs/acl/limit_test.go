package acl

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
)

func noAccount(uint32) (fs.Cred, bool) { return fs.Cred{}, false }

func (g guard) permits(cred *fs.Cred, want uint32) bool { return g.list.Permits(&g.attr, cred, want) }

func (g guard) limitedTo(limit guard, account func(uint32) (fs.Cred, bool)) guard {
	g.list = g.list.Limit(&g.attr, limit.list, &limit.attr, account)
	g.attr.Mode = g.list.Mode()
	return g
}

func TestLimitGivesNobodyMoreThanEitherList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawGuard(t)
		limit := drawGuard(t)
		forStrangers := g.limitedTo(limit, noAccount)
		if err := forStrangers.list.check(); err != nil {
			t.Fatal(forStrangers.list, err)
		}
		forEveryone(func(cred *fs.Cred) {
			account := func(uid uint32) (fs.Cred, bool) { return *cred, uid == cred.UID }
			for _, result := range []guard{forStrangers, g.limitedTo(limit, account)} {
				for _, want := range []uint32{mayRead, mayWrite, maySearch} {
					permitted := g.permits(cred, want) && limit.permits(cred, want)
					if cred.UID != g.attr.UID && result.permits(cred, want) && !permitted {
						t.Fatalf("%v gives %d to %v", result.list, want, cred)
					}
				}
			}
		})
	})
}

// If one user's entry has changed, she keeps what she has had all along, and no other user loses.
func TestLimitTakesOnlyWhatWasTaken(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawGuard(t)
		if g.list.groupClass().Perm == 0 {
			g.list = FromMode(g.attr.Mode)
		}
		limit := g
		limit.list = g.list.With(Entry{NamedUser, rapid.Uint16Range(0, 7).Draw(t, "perm"), 3})
		limit.attr.Mode = limit.list.Mode()
		forEveryone(func(cred *fs.Cred) {
			result := g.limitedTo(limit, func(uid uint32) (fs.Cred, bool) { return *cred, uid == cred.UID })
			for _, want := range []uint32{mayRead, mayWrite, maySearch} {
				if g.permits(cred, want) && limit.permits(cred, want) && !result.permits(cred, want) {
					t.Fatalf("%v takes %d from %v", result.list, want, cred)
				}
			}
		})
	})
}
