package kcache

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestEvict checks which orphans stay held when the kernel does not forget them.
func TestEvict(t *testing.T) {
	for name, c := range map[string]struct {
		old, deletedHere bool
		mode             uint32
		held             bool
	}{
		"a file that survives pruning is in use": {false, false, fs.ModeRegular, true},
		"old kernel, deleted by another session": {true, false, fs.ModeRegular, false},
		"old kernel, deleted here":               {true, true, fs.ModeRegular, true},
		"old kernel, directory":                  {true, false, fs.ModeDir, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const ino = 2
				kernel := &fakeKernel{old: c.old}
				k := soleMount(t, kernel)
				lookUp(k, "name", ino, c.mode)
				if c.deletedHere {
					k.Unlinked(&fs.Attr{Ino: ino})
				}
				k.Evict(ino)
				if sent := kernel.take(); !c.old && !slices.Equal(sent, []string{"prune"}) {
					t.Errorf("the kernel got %q", sent)
				}
				if !k.Holds(ino) {
					t.Error("released while an open may be on its way")
				}
				time.Sleep(abandonAfter)
				k.Evict(ino)
				if k.Holds(ino) != c.held {
					t.Errorf("held: %v, want %v", !c.held, c.held)
				}
			})
		})
	}
}
