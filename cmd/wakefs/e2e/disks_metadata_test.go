package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// fsck returns the report of `wakefs fsck --quick`, and its exit code.
func (n *testNode) fsck(flags ...string) (r admin.CheckReport, code int) {
	n.t.Helper()
	out, stderr, code := n.run(append([]string{"fsck", "--quick", "--json"}, flags...)...)
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		n.t.Fatalf("fsck: exit %d: %v\n%s", code, err, stderr)
	}
	return r, code
}

// waitForReplicas waits until count nodes have the same metadata and, if there are three, all vote.
func (n *testNode) waitForReplicas(count int) {
	n.t.Helper()
	n.eventually("the same metadata on all nodes", func() error {
		for _, o := range n.nodes() {
			if count == 3 && o.Metadata != admin.MetaVotes && o.Metadata != admin.MetaLeads {
				return fmt.Errorf("%s does not vote", o.Addr)
			}
		}
		if r, _ := n.fsck(); len(r.Metadata.Equal) != count {
			return fmt.Errorf("%+v", r.Metadata)
		}
		return nil
	})
}

// loseName deletes a directory entry from a stopped node's store, as a hole in the log would.
func (n *testNode) loseName(name string) {
	n.t.Helper()
	store, err := pebble.Open(filepath.Join(n.data, "meta/state"), &pebble.Options{DisableWAL: true})
	if err != nil {
		n.t.Fatal(err)
	}
	entries, err := store.NewIter(&pebble.IterOptions{LowerBound: []byte("d"), UpperBound: []byte("e")})
	if err != nil {
		n.t.Fatal(err)
	}
	b := store.NewBatch()
	for entries.First(); entries.Valid(); entries.Next() {
		if string(entries.Key()[9:]) == name {
			err = errors.Join(err, b.Delete(entries.Key(), nil))
		}
	}
	if b.Count() != 1 {
		n.t.Errorf("%d entries are called %s", b.Count(), name)
	}
	if err := errors.Join(err, entries.Close(), b.Commit(pebble.NoSync), store.Flush(), store.Close()); err != nil {
		n.t.Fatal(err)
	}
}

func TestFsckRepairsMetadata(t *testing.T) {
	n := startNode(t)
	n.write("dir/file", "promised")
	n.stop()
	n.loseName("dir")
	n.start()
	if r, code := n.fsck(); code != exitDamaged || r.Metadata.Violations == 0 {
		t.Fatalf("exit %d, %+v", code, r)
	}
	if _, err := os.Stat(n.path("lost+found")); err == nil { // the kernel caches that, too
		t.Fatal("there is a lost+found before the repair")
	}
	if r, code := n.fsck("--repair"); code != exitOK {
		t.Fatalf("with --repair: exit %d, %+v", code, r)
	}
	n.eventually("the file is in lost+found", func() error {
		_, err := os.Stat(n.path("lost+found"))
		return err
	})
	n.kill() // the repair is replayed from the log
	n.start()
	found, err := filepath.Glob(n.path("lost+found/*-dir/file"))
	if err != nil || len(found) != 1 {
		t.Fatalf("found %q, %v", found, err)
	}
	n.expect(strings.TrimPrefix(found[0], n.mnt), "promised")
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
}

// TestFsckReplacesDivergedMetadata works whichever node leads: the other two outvote it.
func TestFsckReplacesDivergedMetadata(t *testing.T) {
	nodes, files := threeNodesWithFiles(t, testkit.Addr(t))
	nodes[0].waitForReplicas(3)
	bad := nodes[2]
	bad.stop()
	bad.loseName(files[0])
	bad.start()
	nodes[0].eventually("fsck finds the node", func() error {
		r, code := nodes[0].fsck()
		if len(r.Metadata.Different) == 0 {
			return fmt.Errorf("%+v", r.Metadata)
		}
		if code != exitDamaged || len(r.Metadata.Different) != 1 ||
			!strings.Contains(r.Metadata.Different[0], bad.flags[3]) {
			t.Errorf("exit %d, %+v", code, r.Metadata)
		}
		return nil
	})
	nodes[0].waitForReplicas(3)
	if !strings.Contains(bad.log.String(), "differs from the other members'") {
		t.Errorf("the node does not say that it is replaced:\n%s", bad.log)
	}
	checkIntact(t, nodes, files)
}

// TestRestoreNamesFilesWithoutData puts back metadata that is newer than the disks.
func TestRestoreNamesFilesWithoutData(t *testing.T) {
	n, image := newNode(t), newNode(t)
	n.flags = n.ownDisk()
	n.start()
	n.write("early", block("early"))
	n.stop()
	n.imageTo(image)
	n.start()
	n.write("dir/late", block("late"))
	backup := n.dir + "/backup"
	n.ok("backup", backup)
	n.stop()
	image.imageTo(n)
	if err := os.RemoveAll(n.data); err != nil {
		t.Fatal(err)
	}
	out := n.ok(append([]string{"restore", backup}, n.ownDisk()...)...)
	if !strings.Contains(out, `"/dir/late"`) || strings.Contains(out, "/early") {
		t.Errorf("restore says:\n%s", out)
	}
}

// TestBackupOutlivesStripes: the stripes that a backup refers to stay after they have died, and
// count as free.
func TestBackupOutlivesStripes(t *testing.T) {
	n := newNode(t)
	n.flags = n.ownDisk()
	n.start()
	if d := n.status().Disks[0]; d.Free < max(d.Capacity/10, 2<<30)+1<<30 {
		t.Skip("the disk of the temporary directory is too full to retain dead stripes")
	}
	content := bytes.Repeat([]byte("kept\n"), 1<<20)
	n.write("file", string(content))
	backup := n.dir + "/backup"
	n.ok("backup", backup)
	if err := os.Truncate(n.path("file"), 0); err != nil {
		t.Fatal(err)
	}
	n.eventually("the stripes are dead and count as free", func() error {
		if st := n.status(); st.Dead == 0 || st.Used > 0 {
			return fmt.Errorf("%d dead stripes, %d bytes stored", st.Dead, st.Used)
		}
		return nil
	})
	n.stop()
	if err := os.RemoveAll(n.data); err != nil {
		t.Fatal(err)
	}
	n.ok(append([]string{"restore", backup}, n.ownDisk()...)...)
	n.start()
	n.expect("file", string(content))
}
