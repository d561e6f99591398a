package meta

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestStripeIDsAreNotReusedAfterRestore checks that restored metadata skips the IDs that were used
// after it was saved.
func TestStripeIDsAreNotReusedAfterRestore(t *testing.T) {
	dir := t.TempDir()
	clock := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC).UnixNano()
	var last fs.StripeID
	var system fs.SystemID
	use := func(path string) {
		t.Helper()
		n, err := Open(Options{Dir: path, Clock: func() int64 { return clock }})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close() // a failure would show at the next Open
		if err := n.WaitLeader(t.Context()); err != nil {
			t.Fatal(err)
		}
		s, err := n.OpenSession(t.Context(), "test")
		if err != nil {
			t.Fatal(err)
		}
		_, id, err := s.Alloc(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if id <= last {
			t.Errorf("stripe %x comes after %x", uint64(id), uint64(last))
		}
		last = id
		now, err := n.System(t.Context())
		if err != nil || !now.Valid() || system != "" && now != system {
			t.Errorf("the file system is %q, was %q: %v", now, system, err)
		}
		system = now
	}
	use(dir + "/a")
	copyTree(t, dir+"/a", dir+"/saved")
	for range 3 {
		clock += int64(time.Second)
		use(dir + "/a")
	}
	clock += int64(time.Second)
	use(dir + "/saved")
	// An unset clock is harmless as long as the metadata is the newest.
	clock = 0
	use(dir + "/saved")
}
