package meta

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// deletion is a case of TestDeletingFreesANearlyFullDisk.
type deletion struct {
	inline    bool // the files' bytes are content, and not an attribute
	snapshot  bool // a named snapshot keeps the files for a while
	noHistory bool
	every     int // one of so many files is deleted
}

// TestDeletingFreesANearlyFullDisk deletes files that take more of the disk than is free. History
// copies what they had, and the compactions that drop it rewrite the files that stay.
func TestDeletingFreesANearlyFullDisk(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]deletion{
		"attributes":       {every: 1},
		"inline data":      {every: 1, inline: true},
		"named snapshot":   {every: 1, snapshot: true},
		"every fifth file": {every: 5, noHistory: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Simulate(t, d.run)
		})
	}
}

func (d deletion) run(t *testing.T) {
	const size, files, reserve = 16_000, smallDisk / 3 / 16_000, smallDisk / 16
	mem := disk.NewMem()
	mem.SetCapacity(smallDisk)
	n := openTest(t, "", func(o *Options) { o.Dir, o.Disk, o.History = "", mem, !d.noHistory })
	defer n.Close()
	defer mem.SetForeign(0) // so that a node that has failed the test can stop
	h := &historyNode{Node: n, t: t, m: openSession(t, n, "test")}
	settle := func() {
		for range 20 {
			h.must(releaseAll(t.Context(), h.m))
			time.Sleep(5 * time.Second)
		}
	}
	free := func() int64 {
		space, err := mem.Space()
		h.must(err)
		if _, err := mem.Stat("ballast"); err != nil {
			return int64(space.Free) - reserve // to give up the ballast is no gain
		}
		return int64(space.Free)
	}

	random := rand.NewChaCha8([32]byte{})
	for i := range files {
		data := make([]byte, size)
		_, _ = random.Read(data) // never fails
		create := createTx(t, h.m, fs.RootIno, fmt.Sprint(i)).Ops[0].(*fs.Create)
		if d.inline {
			h.propose(create, &fs.Commit{Ino: create.Ino, Extents: []fs.Extent{{Len: size, Inline: data}}})
		} else {
			h.propose(create, &fs.SetXattr{Ino: create.Ino, Name: "user.a", Value: data})
		}
	}
	// On a disk that is short of space, the node first frees all that it can do without.
	foreign := free() - 3*reserve
	mem.SetForeign(foreign)
	settle()
	left := int64(9 * reserve / 4) // just enough for history to stay on
	if d.noHistory {
		left = reserve * 7 / 8 // new files are refused
	}
	mem.SetForeign(foreign + free() - left)

	if d.snapshot {
		h.propose(&fs.Snapshot{Name: "mine"})
	}
	for i := 0; i < files; i += d.every {
		h.propose(&fs.Unlink{Parent: fs.RootIno, Name: fmt.Sprint(i)})
	}
	settle()
	if d.snapshot {
		h.propose(&fs.Unlink{Parent: fs.PastIno, Name: "mine", Dir: true})
		settle()
	}
	if gain, deleted := free()-left, int64(files/d.every*size); gain < min(deleted/2, reserve) {
		t.Fatalf("deleting %d bytes has freed %d", deleted, gain)
	}
	mustCreate(t, h.m, "new", fs.Committed)
}
