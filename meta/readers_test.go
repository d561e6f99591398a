package meta

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// An outage is a node with a mount that is suspended, and a session that deletes files.
type outage struct {
	t     *testing.T
	n     *Node
	other fs.Meta
	files int
}

func (o *outage) must(_ any, err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *outage) create(files, size int) {
	for range files {
		tx := createTx(o.t, o.other, fs.RootIno, fmt.Sprint(o.files))
		data := []fs.Extent{{Len: int64(size), Inline: make([]byte, size)}}
		tx.Ops = append(tx.Ops, &fs.Commit{Ino: tx.Ops[0].(*fs.Create).Ino, Extents: data})
		o.must(o.other.Propose(o.t.Context(), tx, fs.Accepted))
		o.files++
	}
}

func (o *outage) deleteAll() {
	for i := range o.files {
		tx := &fs.Tx{Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: fmt.Sprint(i)}}}
		o.must(o.other.Propose(o.t.Context(), tx, fs.Accepted))
	}
}

// wait lets a minute pass, in which only the other session is heard.
func (o *outage) wait() {
	for range 60 {
		time.Sleep(time.Second)
		o.must(nil, releaseAll(o.t.Context(), o.other))
	}
}

func TestFilesAreSparedForSuspendedMount(t *testing.T) {
	testkit.Slow(t)
	testkit.SkipUnderRace(t)
	const page = 4096
	mount := fs.SessionMount.Name("laptop")
	for _, c := range []struct {
		name        string
		files, size int
		then        func(*outage)
		want        uint64
	}{
		{"a few", 3, 1, nil, 3},
		{"too many", maxSpared + 10, 1, nil, maxSpared},
		{"too large", 300, page, nil, minSparedBytes/page - 1},
		{"an election", 3, 1, func(o *outage) { o.must(nil, o.n.recover()) }, 3},
		{"an erasure", 3, 1, func(o *outage) { o.must(o.n.AwaitDeletions(o.t.Context())) }, 0},
		{"the mount starts anew", 3, 1, func(o *outage) { openSession(o.t, o.n, mount) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := memory(t, Options{SessionTTL: 30 * time.Second})
				o := &outage{t: t, n: n, other: openSession(t, n, "other")}
				openSession(t, n, mount)
				o.create(c.files, c.size)
				o.wait()

				o.create(5, 1) // the mount cannot have these open
				o.deleteAll()
				o.wait()
				if c.then != nil {
					c.then(o)
					o.wait()
				}

				if st, err := n.Status(); st.Orphans != c.want || err != nil {
					t.Errorf("%d deleted files stay, want %d: %v", st.Orphans, c.want, err)
				}
			})
		})
	}
}
