package acl

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
)

func TestFollowGivesNobodyAccess(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawSealCase(t, []uint16{0, 2, 4, 5, 6, 7})
		_, now := drawSealedInode(t, []uint16{0, 1, 5, 7})
		self := NewBarrier(&fs.Attr{UID: noID, GID: noID - 1}, c.list)
		barrier := self.Following(c.gate, now)
		if rapid.Bool().Draw(t, "within") {
			dir := NewBarrier(&c.dir, c.gate)
			dir.Default = now
			barrier = self.Within(dir)
		}
		followed := Confine(self, []Barrier{barrier}, nil, nil).List
		if err := followed.check(); err != nil || c.grantsMore(followed, c.list) {
			t.Fatalf("%v became %v: %v", c.list, followed, err)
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
