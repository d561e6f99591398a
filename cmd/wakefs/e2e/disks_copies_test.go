package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// block returns content that is too large to be inline, and differs for each name.
func block(name string) string { return strings.Repeat(name+"\n", 30_000/len(name)) }

// TestOlderMetadata puts back an older data directory. New writes must read back correctly, nothing
// may be deleted from the disks for a week, and the newer directory must still be usable.
func TestOlderMetadata(t *testing.T) {
	n, _ := diskNode(t)
	n.start()
	for i := range 10 {
		n.write(fmt.Sprint("early", i), block(fmt.Sprint("early", i)))
	}
	n.kill() // a copy of a running node's data directory looks like that
	saved := n.dir + "/saved"
	if err := os.Remove(admin.Socket(n.data)); err != nil { // CopyFS takes files and folders
		t.Fatal(err)
	}
	if err := os.CopyFS(saved, os.DirFS(n.data)); err != nil {
		t.Fatal(err)
	}
	n.start()
	for i := range 40 {
		n.write(fmt.Sprint("late", i), block(fmt.Sprint("late", i)))
	}
	n.stop()
	newest := n.dir + "/newest"
	mustMove(t, n.data, newest)
	mustMove(t, saved, n.data)

	n.start()
	if !strings.Contains(n.log.String(), "older than the data on the disks") {
		t.Errorf("it does not say that the metadata is old:\n%s", n.log)
	}
	isOld := func(p admin.Problem) bool { return p.Kind == admin.ProblemMetadataOld }
	if st := n.status(); st.Healthy || !slices.ContainsFunc(st.Problems, isOld) {
		t.Errorf("files are missing, and the problems are %v", st.Problems)
	}
	if after := n.layout().SweepAfter; time.Until(after) < 6*24*time.Hour {
		t.Errorf("strays are deleted from %v on", after)
	}
	for i := range 40 {
		n.write(fmt.Sprint("other", i), block(fmt.Sprint("other", i)))
	}
	n.dropCaches()
	for i := range 40 {
		n.expect(fmt.Sprint("other", i), block(fmt.Sprint("other", i)))
	}
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	n.stop()
	n.ok("recover", "--yes")
	n.start()
	if strings.Contains(n.log.String(), "older than the data on the disks") {
		t.Errorf("it says so again:\n%s", n.log)
	}
	if problems := n.status().Problems; slices.ContainsFunc(problems, isOld) {
		t.Errorf("after accepting it, the problems are %v", problems)
	}
	n.stop()

	mustMove(t, n.data, saved)
	mustMove(t, newest, n.data)
	n.start()
	for i := range 40 {
		n.expect(fmt.Sprint("late", i), block(fmt.Sprint("late", i)))
	}
	n.stop()
}

// TestLostMetadata loses the data directory. The copies on the data disks must restore everything,
// and a backup what existed when it was made.
func TestLostMetadata(t *testing.T) {
	n, disks := diskNode(t)
	at := testkit.Addr(t)
	n.flags = append(n.flags, "--listen", at)
	n.start()
	n.write("small", "small")
	n.write("dir/large", block("large"))
	backup := n.dir + "/backup"
	n.ok("backup", backup)
	n.write("later", block("later"))
	if _, _, code := n.run("backup", n.dir+"/none/backup"); code == 0 {
		t.Error("a backup into a folder that does not exist")
	}
	n.stop()
	if _, stderr, code := n.run("restore"); code != exitFailed || !strings.Contains(stderr, "has metadata") {
		t.Errorf("restore over metadata: %d, %s", code, stderr)
	}
	lost := func() {
		t.Helper()
		if err := os.RemoveAll(n.data); err != nil {
			t.Fatal(err)
		}
	}
	lost()
	flags := []string{"--disk", disks[0], "--disk", disks[1], "--disk", disks[2]}
	out := n.ok(append([]string{"restore"}, flags...)...)
	if !strings.Contains(out, "6 files and directories") {
		t.Errorf("restore says:\n%s", out) // the root, triggers, small, dir, large, later
	}
	n.start()
	if strings.Contains(n.log.String(), "older than the data on the disks") {
		t.Errorf("nothing is missing, and it says:\n%s", n.log)
	}
	n.expect("small", "small")
	n.expect("dir/large", block("large"))
	n.expect("later", block("later"))
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	if out := n.ok("node", "list"); strings.Count(out, at) != 1 {
		t.Errorf("the node is listed also as what it was:\n%s", out)
	}
	n.kill() // without a copy at the end
	lost()

	out = n.ok(append([]string{"restore", backup}, flags...)...)
	if !strings.Contains(out, "shards were written later") {
		t.Errorf("restore says:\n%s", out)
	}
	n.start()
	n.expect("dir/large", block("large"))
	if _, err := os.Stat(n.path("later")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file that was made after the backup: %v", err)
	}
	n.write("new", block("new"))
	n.expect("new", block("new"))
	n.stop()
	if copies, err := filepath.Glob(disks[0] + "/metadata/0*"); err != nil || len(copies) == 0 || len(copies) > 4 {
		t.Errorf("copies on a disk: %v, %v", copies, err)
	}
}

// TestRestoreWithoutDisks checks that restore accepts an incomplete list of disks only with --lost,
// and then rebuilds what parity covers.
func TestRestoreWithoutDisks(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	n.write("f", block("f"))
	backup := n.dir + "/backup"
	n.ok("backup", backup)
	n.stop()
	if err := os.RemoveAll(n.data); err != nil {
		t.Fatal(err)
	}
	typo := n.dir + "/nosuch"
	for _, c := range []struct {
		args []string
		want []string
	}{
		{[]string{"--disk", disks[0], "--disk", typo}, []string{"2 of this node's 3 disks", typo, "--lost 2"}},
		{[]string{"--disk", disks[0], "--disk", disks[1]}, []string{"1 of this node's 3 disks", "--lost 1"}},
		{
			[]string{backup, "--disk", disks[0], "--disk", disks[1], "--disk", typo},
			[]string{"1 of this node's 3 disks", typo},
		},
		{[]string{backup}, []string{"3 of this node's 3 disks"}},
		{
			[]string{"--disk", disks[0], "--disk", disks[1], "--disk", disks[2], "--disk", typo},
			[]string{typo, "leave it out"},
		},
		{[]string{"--disk", disks[0], "--disk", disks[1], "--disk", disks[2], "--lost", "1"}, []string{"--lost 1, but 0"}},
	} {
		_, stderr, code := n.run(append([]string{"restore"}, c.args...)...)
		for _, want := range c.want {
			if code != exitFailed || !strings.Contains(stderr, want) {
				t.Errorf("restore %q: exit %d, and it does not say %q:\n%s", c.args, code, want, stderr)
			}
		}
		if _, err := os.Stat(typo); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("restore %q made a disk: %v", c.args, err)
		}
	}
	if err := os.RemoveAll(disks[2]); err != nil {
		t.Fatal(err)
	}
	n.ok("restore", "--disk", disks[0], "--disk", disks[1], "--disk", disks[2], "--lost", "1")
	n.start()
	n.expect("f", block("f"))
	n.eventually("what the lost disk had is rebuilt", func() error {
		if out, _, code := n.run("fsck"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	n.stop()
}

// TestLostFiles restores a backup that lists a file whose data has been deleted since. Reading it
// must give a logged I/O error, fsck and status must report it, and other stripes must still be
// repaired.
func TestLostFiles(t *testing.T) {
	n, disks := diskNode(t)
	n.flags = append(n.flags, "--keep-deleted", "0")
	n.start()
	n.write("dir/deleted", block("deleted"))
	const others = 20
	for i := range others {
		n.write(fmt.Sprint("kept", i), block("kept"))
	}
	backup := n.dir + "/backup"
	n.ok("backup", backup)
	if err := os.Remove(n.path("dir/deleted")); err != nil {
		t.Fatal(err)
	}
	status := func() (st admin.Status) {
		t.Helper()
		if err := json.Unmarshal([]byte(n.ok("status", "--json")), &st); err != nil {
			t.Fatal(err)
		}
		return st
	}
	n.eventually("its shards are deleted", func() error {
		if st := status(); st.Stripes != others || st.Dead != 0 {
			return fmt.Errorf("%d stripes, %d dead", st.Stripes, st.Dead)
		}
		return nil
	})
	n.stop()
	if err := os.RemoveAll(n.data); err != nil {
		t.Fatal(err)
	}
	n.ok("restore", backup, "--disk", disks[0], "--disk", disks[1], "--disk", disks[2])
	n.start()
	if _, err := os.ReadFile(n.path("dir/deleted")); !errors.Is(err, syscall.EIO) {
		t.Errorf("reading a file whose data is gone: %v", err)
	}
	n.eventually("the log names it", func() error {
		if log := n.log.String(); !strings.Contains(log, "/dir/deleted") {
			return errors.New(log)
		}
		return nil
	})
	n.eventually("the status says so", func() error {
		if out := n.ok("status"); status().Lost != 1 || !strings.Contains(out, "all others healthy, 1 LOST") {
			return errors.New(out)
		}
		return nil
	})
	n.expect("kept0", block("kept"))
	for _, args := range [][]string{{"fsck"}, {"fsck", "--quick"}, {"fsck", "--repair"}} {
		if out, _, code := n.run(args...); code != exitDamaged || !strings.Contains(out, "  /dir/deleted\n") ||
			strings.Contains(out, "kept") {
			t.Errorf("%q: exit %d\n%s", args, code, out)
		}
	}
	n.stop()

	if err := os.RemoveAll(disks[2]); err != nil {
		t.Fatal(err)
	}
	n.flags = append(n.flags, "--replace-disks") // which loses nothing more
	n.start()
	n.eventually("all others are rebuilt on a new disk", func() error {
		if st := status(); st.Degraded != 1 || st.Lost != 1 || st.Repaired < others {
			return fmt.Errorf("%d stripes miss shards, %d are lost, %d were rebuilt", st.Degraded, st.Lost, st.Repaired)
		}
		return nil
	})
	n.stop()
}
