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

// smallReserve is the reserve on a smallDisk, and the size of its ballast.
const smallReserve = smallDisk / 16

// deletion is a case of TestDeletingFreesANearlyFullDisk.
type deletion struct {
	nodes     int
	every     int  // one of so many files is deleted
	inline    bool // the files' bytes are content, and not an attribute
	snapshot  bool // a named snapshot keeps the files for a while
	noHistory bool
}

// TestDeletingFreesANearlyFullDisk deletes files that take more of the disk than is free. History
// copies what they had, and the compactions that drop it rewrite the files that stay.
func TestDeletingFreesANearlyFullDisk(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]deletion{
		"attributes in a snapshot": {nodes: 1, every: 1, snapshot: true},
		"inline data in a cluster": {nodes: 3, every: 1, inline: true},
		"every fifth file":         {nodes: 1, every: 5, noHistory: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Simulate(t, d.run)
		})
	}
}

// crowdedDisk is a metadata disk that other files share.
type crowdedDisk struct {
	*disk.Mem
	foreign int64
}

// free returns the free bytes. To give up the ballast is no gain.
func (d *crowdedDisk) free(t *testing.T) int64 {
	space, err := d.Space()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Stat("ballast"); err != nil {
		return int64(space.Free) - smallReserve
	}
	return int64(space.Free)
}

// leave lets the other files take all but some bytes.
func (d *crowdedDisk) leave(t *testing.T, bytes int64) {
	d.foreign += d.free(t) - bytes
	d.SetForeign(d.foreign)
}

func (d deletion) start(t *testing.T) (h *historyNode, disks []*crowdedDisk) {
	g := newGrid(t)
	for i := range d.nodes {
		x, mem := g.add(fmt.Sprint("n", i+1), i > 0), disk.NewMem()
		mem.SetCapacity(smallDisk)
		t.Cleanup(func() { mem.SetForeign(0) }) // so that a node that has failed the test can stop
		x.adjust = func(o *Options) {
			o.Dir, o.Disk, o.History, o.Away = "", mem, !d.noHistory, time.Hour
		}
		x.start()
		disks = append(disks, &crowdedDisk{Mem: mem})
	}
	g.leader(d.nodes)
	_, session := g.client()
	return &historyNode{t: t, m: session}, disks
}

func (d deletion) run(t *testing.T) {
	const size = 64_000
	const files = smallDisk / 3 / size
	h, disks := d.start(t)
	settle := func() {
		h.must(releaseAll(t.Context(), h.m))
		time.Sleep(70 * time.Second) // a disk that is not full is compacted once a minute
	}
	random := rand.NewChaCha8([32]byte{})
	for i := range files {
		data := make([]byte, size)
		_, _ = random.Read(data) // never fails
		create := createTx(t, h.m, fs.RootIno, fmt.Sprint(i)).Ops[0].(*fs.Create)
		var fill fs.Op = &fs.SetXattr{Ino: create.Ino, Name: "user.a", Value: data}
		if d.inline {
			fill = &fs.Commit{Ino: create.Ino, Extents: []fs.Extent{{Len: size, Inline: data}}}
		}
		h.propose(create, fill)
	}
	time.Sleep(time.Second)
	for _, x := range disks { // so that each node frees all that it can do without
		x.leave(t, 3*smallReserve)
	}
	settle()
	left := int64(smallReserve * 9 / 4) // just enough for history to stay on
	if d.noHistory {
		left = smallReserve * 7 / 8 // new files are refused
	}
	for _, x := range disks {
		x.leave(t, left)
	}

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
	deleted := int64(files / d.every * size)
	testkit.Eventually(t, "the deletion frees space", func() error {
		for i, x := range disks {
			if gain := x.free(t) - left; gain < min(deleted/2, smallReserve) {
				return fmt.Errorf("deleting %d bytes has freed %d on node %d", deleted, gain, i+1)
			}
		}
		return nil
	})
	mustCreate(t, h.m, "new", fs.Committed)
}
