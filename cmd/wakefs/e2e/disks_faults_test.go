package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestDiskVanishes removes a disk's folder under a running node. Neither reads nor writes may fail,
// and all stripes must be repaired when it returns.
func TestDiskVanishes(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	big := bytes.Repeat([]byte("0123456789abcdef"), 1<<19) // 8 MiB: two stripes
	if err := os.WriteFile(n.path("before"), big, 0o644); err != nil {
		t.Fatal(err)
	}
	away := filepath.Join(n.dir, "away")
	if err := os.Rename(filepath.Join(n.data, "disks/1"), away); err != nil {
		t.Fatal(err)
	}
	n.dropCaches()
	check := func(name string) {
		t.Helper()
		b, err := os.ReadFile(n.path(name))
		if err != nil || !bytes.Equal(b, big) {
			t.Fatalf("reading %s: %v, %d bytes", name, err, len(b))
		}
	}
	check("before")
	for i := range 4 {
		if err := os.WriteFile(n.path(fmt.Sprint("during", i)), big, 0o644); err != nil {
			t.Fatalf("writing with a disk gone: %v", err)
		}
	}
	n.dropCaches()
	check("during0")
	n.eventually("status shows the failed disk", func() error {
		if out := n.ok("status"); !strings.Contains(out, "FAILED") {
			return errors.New(out)
		}
		return nil
	})
	if _, _, code := n.run("fsck"); code != exitDamaged {
		t.Errorf("fsck with a disk gone: exit %d, want %d", code, exitDamaged)
	}
	n.stop()
	// It was only unplugged.
	if err := os.Rename(away, filepath.Join(n.data, "disks/1")); err != nil {
		t.Fatal(err)
	}
	n.start()
	check("before")
	check("during3")
	n.eventually("everything is whole again", func() error {
		out, _, code := n.run("fsck")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
	n.stop()
}

// TestDiskReplaced replaces a lost disk with an empty folder.
func TestDiskReplaced(t *testing.T) {
	n := startNode(t)
	big := bytes.Repeat([]byte("wakefs!!"), 1<<20)
	if err := os.WriteFile(n.path("f"), big, 0o644); err != nil {
		t.Fatal(err)
	}
	n.stop()
	if err := os.RemoveAll(filepath.Join(n.data, "disks/2")); err != nil {
		t.Fatal(err)
	}
	n.start() // runs without it
	if b, err := os.ReadFile(n.path("f")); err != nil || !bytes.Equal(b, big) {
		t.Fatalf("reading with a disk lost: %v", err)
	}
	n.stop()
	n.flags = append(n.flags, "--replace-disks")
	n.start()
	n.eventually("the lost shards are rebuilt on the new disk", func() error {
		out, _, code := n.run("fsck")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})

	// The flag is left in the unit, and a disk is mounted late.
	n.stop()
	late := filepath.Join(n.data, "disks/1")
	mustMove(t, late, late+".away")
	n.must(os.Mkdir(late, 0o755))
	n.start()
	n.stop()
	if err := os.Remove(late); err != nil {
		t.Fatalf("the empty mount point has become a disk: %v", err)
	}
	mustMove(t, late+".away", late)
	n.start()

	// Now another disk may fail.
	testkit.RemoveInUse(t, filepath.Join(n.data, "disks/0"))
	n.dropCaches()
	if b, err := os.ReadFile(n.path("f")); err != nil || !bytes.Equal(b, big) {
		t.Fatalf("reading after the rebuild with another disk lost: %v", err)
	}
	n.stop()
}

// TestReplaceTooMany gives --replace-disks while two of three disks are not mounted. Their files
// may be given up only with --wipe for each disk.
func TestReplaceTooMany(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	n.write("f", block("f"))
	n.stop()
	for _, d := range disks[1:] {
		mustMove(t, d, d+".away")
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	output := n.refused("--replace-disks")
	gone := []string{"--replace-disks", "--wipe", disks[1], "--wipe", disks[2]}
	for _, want := range []string{
		"2 of this node's 3 disks are missing", "lose", "reattach the disks", strings.Join(gone, " "),
	} {
		if !strings.Contains(output, want) {
			t.Errorf("it does not say %q:\n%s", want, output)
		}
	}
	if output := n.refused(gone[:3]...); !strings.Contains(output, "would lose") {
		t.Errorf("with one of the two given up: %s", output)
	}
	n.start() // without them
	if log := n.log.String(); !strings.Contains(log, "more disks are missing than parity covers") ||
		strings.Contains(log, "--replace-disks") {
		t.Errorf("the log says:\n%s", log)
	}
	n.stop()
	other, foreign := diskNode(t) // whose disks were put in their places
	other.start()
	other.stop()
	for i, d := range disks[1:] {
		if err := os.RemoveAll(d); err != nil {
			t.Fatal(err)
		}
		mustMove(t, foreign[i], d)
	}
	if output := n.refused(gone[1:]...); !strings.Contains(output, "would lose") {
		t.Errorf("with foreign disks that may be wiped: %s", output)
	}
	for _, d := range disks[1:] {
		if err := os.RemoveAll(d); err != nil {
			t.Fatal(err)
		}
		mustMove(t, d+".away", d)
	}
	n.start()
	n.expect("f", block("f"))
	n.stop()

	for _, d := range disks[1:] {
		if err := os.RemoveAll(d); err != nil {
			t.Fatal(err)
		}
	}
	n.flags = append(n.flags, gone...)
	n.start()
	n.write("new", block("new"))
	n.expect("new", block("new"))
	n.stop()
}

// TestCorruptShards checks that flipped bits on a disk are never returned, are found by fsck, and
// are repaired.
func TestCorruptShards(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	big := bytes.Repeat([]byte("rot-rot-"), 1<<20)
	if err := os.WriteFile(n.path("f"), big, 0o644); err != nil {
		t.Fatal(err)
	}
	segments, err := filepath.Glob(filepath.Join(n.data, "disks/0/*"))
	if err != nil {
		t.Fatal(err)
	}
	flipped := 0
	for _, s := range segments {
		flipped += flip(t, s, []byte("rot-rot-"))
	}
	if flipped == 0 {
		t.Fatalf("no shard found in %v", segments)
	}
	n.dropCaches()
	b, err := os.ReadFile(n.path("f"))
	if err != nil || !bytes.Equal(b, big) {
		t.Fatalf("corrupt bytes were returned, or: %v", err)
	}
	n.eventually("the corruption is repaired", func() error {
		out, _, code := n.run("fsck", "--repair")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Errorf("after the repair: %s", out)
	}
	n.stop()
}

// TestRebuildThatLosesFilesIsNoSuccess replaces a disk while another has corruption that nothing
// has noticed yet.
func TestRebuildThatLosesFilesIsNoSuccess(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	n.write("f", strings.Repeat("rot-rot-", 1<<17))
	n.stop()
	var damaged []string
	for _, disk := range disks {
		segments, err := filepath.Glob(disk + "/*")
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range segments {
			if len(damaged) == 0 && flip(t, s, []byte("rot-rot-")) > 0 {
				damaged = append(damaged, disk)
			}
		}
	}
	if len(damaged) == 0 {
		t.Fatal("no disk has a shard of the file")
	}
	old := disks[(slices.Index(disks, damaged[0])+1)%len(disks)]
	mustMove(t, old, old+".away")
	if err := os.Mkdir(old, 0o755); err != nil {
		t.Fatal(err)
	}
	n.start()
	stdout, stderr, code := n.run("disk", "replace", old)
	if _, err := os.ReadFile(n.path("f")); err == nil {
		t.Fatal("the file has survived the loss of two shards")
	}
	if code != exitDamaged || !strings.Contains(stderr, "keep it") || strings.Contains(stdout, "taken out") {
		t.Errorf("exit code %d:\n%s%s", code, stdout, stderr)
	}
	n.stop()
}

// flip changes one byte in the first occurrences of a pattern in a file, a MiB apart.
func flip(t *testing.T, path string, pattern []byte) int {
	t.Helper()
	st, err := os.Stat(path)
	if err != nil || !st.Mode().IsRegular() {
		return 0
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close() // the writes are checked
	n := 0
	buf := make([]byte, 1<<20)
	for off := int64(0); off < st.Size(); off += int64(len(buf)) {
		got, _ := f.ReadAt(buf, off) // the last part is short
		if i := bytes.Index(buf[:got], pattern); i >= 0 {
			if _, err := f.WriteAt([]byte("R"), off+int64(i)); err != nil {
				t.Fatal(err)
			}
			n++
		}
	}
	return n
}

// TestDiskFull checks that a full disk gives ENOSPC no later than the close, that reads still work,
// and that freed space can be written again.
func TestDiskFull(t *testing.T) {
	testkit.NeedRoot(t) // to mount a small disk
	n := newNode(t)
	for i := range 3 {
		d := filepath.Join(n.dir, fmt.Sprint("small", i))
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := unix.Mount("tmpfs", d, "tmpfs", 0, "size=48m"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(d, unix.MNT_DETACH) })
		n.flags = append(n.flags, "--disk", d)
	}
	n.start()
	t.Cleanup(n.kill) // before the disks go
	chunk := bytes.Repeat([]byte("x"), 1<<20)
	write := func(name string) error {
		f, err := os.Create(n.path(name))
		if err != nil {
			return err
		}
		for range 4 {
			if _, err := f.Write(chunk); err != nil {
				_ = f.Close()
				return err
			}
		}
		return f.Close()
	}
	good := 0
	var err error
	for ; good < 100; good++ {
		if err = write(fmt.Sprint("f", good)); err != nil {
			break
		}
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("after %d files of 4 MiB on 3 disks of 48 MiB: %v, want ENOSPC", good, err)
	}
	if good < 5 {
		t.Errorf("only %d files of 4 MiB fit", good)
	}
	n.dropCaches()
	for i := range good {
		if b, err := os.ReadFile(n.path(fmt.Sprint("f", i))); err != nil || len(b) != 4<<20 || b[len(b)-1] != 'x' {
			t.Fatalf("f%d on a full disk: %d bytes, %v", i, len(b), err)
		}
	}
	for i := range good {
		if err := os.Remove(n.path(fmt.Sprint("f", i))); err != nil {
			t.Fatal(err)
		}
	}
	n.eventually("room that was made can be written", func() error { return write("again") })
	n.stop()
}

// dropCaches evicts the pages of the files in the node's mount, so that the next reads reach the
// disks. It skips the files that others remove meanwhile.
func (n *testNode) dropCaches() {
	n.t.Helper()
	err := filepath.WalkDir(n.mnt, func(path string, entry os.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		f, err := os.Open(path)
		if err != nil {
			return nil
		}
		defer f.Close()
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// TestCorruptIndex checks that a corrupt index on one disk stops nothing and is repaired
// automatically.
func TestCorruptIndex(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	for i := range 40 {
		n.write(fmt.Sprint("f", i), block(fmt.Sprint("f", i)))
	}
	n.stop()
	tables, err := filepath.Glob(disks[1] + "/index/*.sst")
	if err != nil || len(tables) == 0 {
		t.Fatal(tables, err)
	}
	for _, name := range tables {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/4] ^= 4
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// And the format file of another one.
	if err := os.Truncate(disks[2]+"/format.json", 0); err != nil {
		t.Fatal(err)
	}
	n.start()
	for i := range 40 {
		n.expect(fmt.Sprint("f", i), block(fmt.Sprint("f", i)))
	}
	n.eventually("all disks are healthy again", func() error {
		if out := n.ok("status"); strings.Contains(out, "FAILED") {
			return errors.New(out)
		}
		out, _, code := n.run("fsck")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
	n.stop()
}

// The old disk has no folder any more, so `disk remove --erase` cannot reach it.
func TestReplaceInPlaceOffersNoErasure(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	n.stop()
	mustMove(t, disks[1], disks[1]+".away")
	n.must(os.Mkdir(disks[1], 0o755))
	n.start()

	if out := n.says(exitOK, []string{"disk", "replace", disks[1]}, "It is not erased"); strings.Contains(out, "--erase") {
		t.Errorf("it says:\n%s", out)
	}
}
