package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMountsLikeADisk runs random operations on alternating mounts and on a local disk. Each must
// have the same result, and every mount must show the same files.
func TestMountsLikeADisk(t *testing.T) {
	steps := 200
	if s := os.Getenv("WAKEFS_MOUNT_ROUNDS"); s != "" {
		steps, _ = strconv.Atoi(s)
	}
	r := testkit.Rand(t)
	n := startNode(t)
	mounts := []*testNode{n, n.mount()}
	disk := filepath.Join(t.TempDir(), "w")
	for _, dir := range []string{disk, n.path("w")} {
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for i := range steps {
		name, do := randomStep(r)
		on, seen := mounts[r.IntN(2)], mounts[r.IntN(2)]
		want, got := do(disk), do(on.path("w"))
		if errnoOf(want) != errnoOf(got) {
			t.Fatalf("step %d, %s: %v, on the disk %v", i, name, got, want)
		}
		wantTree, gotTree := treeOf(t, disk), treeOf(t, seen.path("w"))
		if maps.Equal(wantTree, gotTree) {
			continue
		}
		for _, path := range slices.Sorted(maps.Keys(wantTree)) {
			if wantTree[path] != gotTree[path] {
				t.Errorf("%s is %q, on the disk %q", path, gotTree[path], wantTree[path])
			}
		}
		t.Fatalf("after step %d, %s, done on mount %d and seen on mount %d: %d names, on the disk %d", i, name,
			slices.Index(mounts, on), slices.Index(mounts, seen), len(gotTree), len(wantTree))
	}
	mounts[1].stop()
	n.stop()
}

// TestMountsPassFoldersOn hands jobs between mounts by renaming folders that all have cached under
// earlier names.
func TestMountsPassFoldersOn(t *testing.T) {
	n := startNode(t)
	mounts := []*testNode{n, n.mount()}
	stages := []string{"in", "doing", "done", "in"}
	for _, stage := range stages[:3] {
		if err := os.Mkdir(n.path(stage), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 {
		job := fmt.Sprint("job", i)
		if err := os.Mkdir(mounts[i%2].path("in", job), 0o755); err != nil {
			t.Fatal(err)
		}
		for k, to := range stages[1:] {
			m := mounts[(i+k+1)%2]
			if err := unix.Rename(m.path(stages[k], job), m.path(to, job)); err != nil {
				t.Errorf("%s from %s to %s: %v", job, stages[k], to, err)
			}
		}
	}
	mounts[1].stop()
	n.stop()
}

func errnoOf(err error) error {
	var e unix.Errno
	if errors.As(err, &e) {
		return e
	}
	return err
}

// randomStep returns something to do in a directory.
func randomStep(r *rand.Rand) (name string, do func(dir string) error) {
	file := func() string {
		return []string{"", "x", "y", "x/z"}[r.IntN(4)] + "/" + string(rune('a'+r.IntN(5)))
	}
	folder := func() string { return []string{"/x", "/y", "/x/z", "/y/z"}[r.IntN(4)] }
	a, b, x, y := file(), file(), folder(), folder()
	switch r.IntN(12) {
	case 0:
		return "mkdir " + x, func(dir string) error { return os.Mkdir(dir+x, 0o755) }
	case 1:
		return "mv " + a + " " + b, func(dir string) error { return unix.Rename(dir+a, dir+b) }
	case 2, 3:
		return "mv " + x + " " + y, func(dir string) error { return unix.Rename(dir+x, dir+y) }
	case 4:
		return "rm " + a, func(dir string) error { return unix.Unlink(dir + a) }
	case 5:
		return "ln " + a + " " + b, func(dir string) error { return unix.Link(dir+a, dir+b) }
	case 6:
		return "chmod " + a, func(dir string) error { return unix.Chmod(dir+a, 0o640) }
	case 7:
		return "rm -r " + x, func(dir string) error { return os.RemoveAll(dir + x) }
	}
	return makeStep(r, a)
}

// makeStep writes a file as tar, cp, install and editors do: several things between open and close,
// in any order.
func makeStep(r *rand.Rand, a string) (name string, do func(dir string) error) {
	flags := unix.O_RDWR | unix.O_CREAT | []int{0, unix.O_EXCL, unix.O_TRUNC, unix.O_APPEND}[r.IntN(4)]
	mode := []uint32{0o600, 0o600, 0o644}[r.IntN(3)]
	data := []byte(strings.Repeat(string(rune('a'+r.IntN(26))), []int{1, 100, 5000, 70000}[r.IntN(4)]))
	old := unix.NsecToTimeval(1e18)
	parts := []struct {
		name string
		do   func(fd int, path string) error
	}{
		{"write", func(fd int, _ string) error { _, err := unix.Write(fd, data); return err }},
		{"utimes", func(fd int, _ string) error { return unix.Futimes(fd, []unix.Timeval{old, old}) }},
		{"chown", func(fd int, _ string) error { return unix.Fchown(fd, 1000, 1001) }},
		{"chmod", func(fd int, _ string) error { return unix.Fchmod(fd, 0o644) }},
		{"chmod u+s", func(fd int, _ string) error { return unix.Fchmod(fd, 0o4750) }},
		{"truncate", func(fd int, _ string) error { return unix.Ftruncate(fd, 3) }},
		{"fsync", func(fd int, _ string) error { return unix.Fsync(fd) }},
		{"setxattr", func(fd int, _ string) error { return unix.Fsetxattr(fd, "user.k", []byte("v"), 0) }},
		{"mv", func(_ int, path string) error { return unix.Rename(path, path+"~") }},
	}
	name = fmt.Sprintf("open %s (%#o, %#o)", a, flags, mode)
	var chosen []func(int, string) error
	for range r.IntN(7) {
		p := parts[r.IntN(len(parts))]
		name += ", " + p.name
		chosen = append(chosen, p.do)
	}
	return name, func(dir string) error {
		fd, err := unix.Open(dir+a, flags|unix.O_CLOEXEC, mode)
		if err != nil {
			return err
		}
		for _, do := range chosen {
			err = errors.Join(err, do(fd, dir+a))
		}
		return errors.Join(err, unix.Close(fd))
	}
}

// treeOf describes all that is in a directory.
func treeOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil {
			return err
		}
		text := fmt.Sprintf("%o of %d:%d", st.Mode, st.Uid, st.Gid)
		if !d.IsDir() {
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			changed := "lately"
			if time.Since(time.Unix(st.Mtim.Unix())) > time.Hour {
				changed = fmt.Sprint("at ", st.Mtim)
			}
			text += fmt.Sprintf(", %d names, %d bytes, %s: %.20q… %d", st.Nlink, st.Size, changed, b, len(b))
		}
		tree[path[len(dir):]] = text
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}
