package mount

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

func inRoot(name any) kcache.Dentry { return kcache.Dentry{Dir: fs.RootIno, Name: fmt.Sprint(name)} }

func TestNamesFollowOwnChanges(t *testing.T) {
	var n fileNames
	n.init()
	expect := func(after, want string) {
		t.Helper()
		if got := n.of(2).Name + "," + n.of(3).Name; got != want {
			t.Errorf("after %s the names are %q, want %q", after, got, want)
		}
	}

	n.grant(2, inRoot("a"), 0)
	n.grant(3, inRoot("b"), 0)
	n.grant(3, inRoot("elsewhere"), 0)
	expect("the lookups", "a,b")

	n.rename(inRoot("a"), inRoot("b"), true)
	expect("an exchange", "b,a")

	n.rename(inRoot("a"), inRoot("b"), false)
	expect("a replacement", ",b")

	n.remove(inRoot("b"))
	expect("a removal", ",")
}

func TestWalkEvictsOnlyExpiredNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n fileNames
		n.init()
		n.grant(2, inRoot("cached"), time.Minute)

		evicted := 0
		for ino := fs.Ino(3); ino < 5*namesPerSweep; ino++ {
			evicted += len(n.grant(ino, inRoot(ino), 0))
			if n.of(2).Name == "" || n.of(ino-1).Name == "" {
				t.Fatalf("file %d has evicted a name that the kernel may use", ino)
			}
		}

		if kept := max(len(n.byFile), len(n.byName)); kept > 2*namesPerSweep+1 {
			t.Errorf("%d names are kept", kept)
		}
		if want := 5*namesPerSweep - 2 - len(n.byFile); evicted != want {
			t.Errorf("%d of %d evictions were reported", evicted, want)
		}
	})
}
