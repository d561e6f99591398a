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
		if err := followed.check(); err != nil {
			t.Fatalf("%v became %v: %v", c.list, followed, err)
		}
		for _, cred := range c.identities() {
			for want := uint32(1); want <= 7; want++ {
				if c.permits(followed, cred, want) && !c.permits(c.list, cred, want) {
					t.Fatalf("%v became %v, which gives %d to %v", c.list, followed, want, cred)
				}
			}
		}
	})
}
