package acl

import (
	"testing"

	"pgregory.net/rapid"
)

func TestFollowGivesNobodyAccess(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawSealCase(t, []uint16{0, 2, 4, 5, 6, 7})
		_, now := drawSealedInode(t, []uint16{0, 1, 5, 7})
		followed := c.list.Follow(c.gate, now)
		if rapid.Bool().Draw(t, "within") {
			followed = c.list.Within(&c.dir, c.gate, now)
		}
		if err := followed.check(); err != nil || c.grantsMore(followed, c.list) {
			t.Fatalf("%v became %v: %v", c.list, followed, err)
		}
	})
}

func TestWithoutNewcomersGivesNobodyAccess(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawSealCase(t, []uint16{0, 2, 4, 5, 6, 7})
		_, now := drawSealedInode(t, []uint16{0, 1, 5, 7})
		closed := c.list.WithoutNewcomers(c.gate, now)
		if err := closed.check(); err != nil || c.grantsMore(closed, c.list) {
			t.Fatalf("%v became %v: %v", c.list, closed, err)
		}
	})
}

func TestMayGrantMore(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawSealCase(t, []uint16{0, 4, 6})
		_, other := drawSealedInode(t, []uint16{0, 4, 6})
		if c.list.MayGrantMore(c.list) || c.grantsMore(c.list, other) && !c.list.MayGrantMore(other) {
			t.Fatalf("%v is misjudged beside %v or itself", c.list, other)
		}
	})
}

// grantsMore reports whether a list gives any of the users what another denies.
func (c *sealCase) grantsMore(l, than List) bool {
	for _, cred := range c.identities() {
		for want := uint32(1); want <= 7; want++ {
			if c.permits(l, cred, want) && !c.permits(than, cred, want) {
				return true
			}
		}
	}
	return false
}
