package acl

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
)

func drawBarriers(t *rapid.T, above *rapid.Generator[bool]) (all []Barrier) {
	for range rapid.IntRange(0, 3).Draw(t, "barriers") {
		g := drawGuard(t)
		b := NewBarrier(&g.attr, g.list)
		b.Above = above.Draw(t, "above")
		all = append(all, b)
	}
	return all
}

func passes(cred *fs.Cred, want uint32, barriers ...Barrier) bool {
	return !slices.ContainsFunc(barriers, func(b Barrier) bool {
		if b.Above {
			return !b.Permits(cred, maySearch)
		}
		return !b.Permits(cred, want)
	})
}

// Confine admits nobody who fails at a barrier, and changes nothing unless there is such a user.
func TestConfine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			g := drawGuard(t)
			inode := NewBarrier(&g.attr, g.list)
			from, to := drawBarriers(t, rapid.Bool()), drawBarriers(t, rapid.Just(true))
			confined := Confine(inode, from, to, nil)
			if err := confined.List.check(); err != nil {
				t.Fatal(confined, err)
			}

			necessary := false
			forAllGroups(func(cred *fs.Cred, want uint32) {
				if cred.UID == inode.UID {
					return
				}
				for _, b := range append(from, inode) {
					slips := !passes(cred, want, b) && (!b.Above || passes(cred, want, to...))
					necessary = necessary || slips && passes(cred, want, inode)
					if slips && passes(cred, want, confined) {
						t.Fatalf("%v gives %d to %v, in spite of %v", confined, want, cred, b)
					}
				}
			})
			if !necessary && !confined.Equal(inode) {
				t.Fatalf("%v became %v without a cause", inode, confined)
			}
		}
	})
}

func forAllGroups(check func(cred *fs.Cred, want uint32)) {
	forEveryone(func(cred *fs.Cred) {
		for _, want := range []uint32{mayRead, mayWrite, maySearch} {
			check(&fs.Cred{UID: cred.UID, GID: 9, Groups: cred.Groups}, want)
		}
	})
}

func TestGuestCostsNestedTeamNothing(t *testing.T) {
	const office, payroll, guest = 1, 2, 3
	file := Barrier{UID: 9, GID: payroll, List: FromMode(0o660)}
	then := Barrier{UID: 9, GID: office, List: FromMode(0o750), Above: true}
	now := then
	now.List = now.List.With(Entry{NamedUser, 5, guest})

	got := Confine(file, []Barrier{then}, []Barrier{now}, nil)
	if want := file.List.With(Entry{NamedUser, 0, guest}); !slices.Equal(got.List, want) {
		t.Errorf("the ACL is %v, want %v", got.List, want)
	}
}

func TestBarriersSurviveEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := append(drawBarriers(t, rapid.Bool()), Barrier{List: FromMode(0), Default: FromMode(0o750)})
		encoded := AppendBarriers(nil, all)
		got, err := ParseBarriers(encoded)
		if err != nil || !reflect.DeepEqual(AppendBarriers(nil, got), encoded) || len(got) != len(all) {
			t.Fatalf("%v became %v: %v", all, got, err)
		}
		if _, err := ParseBarriers(encoded[:len(encoded)-1]); err == nil {
			t.Fatal("a truncated list is accepted")
		}
	})
}
