package e2e

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// cachedSize is the size of the file that these tests read: four stripes.
const cachedSize = 16 << 20

// writeNoise writes a file whose content follows from the seed.
func (n *testNode) writeNoise(name string, seed byte, size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content) // it cannot fail
	n.write(name, string(content))
	return content
}

// readUncached checks a file's content, without the kernel's pages of it.
func readUncached(t *testing.T, path string, want []byte) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := got.ReadFrom(f); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("%s has the wrong content (%d bytes): %v", path, got.Len(), err)
	}
}

// copiesIn returns the copies in a cache, and the space of all its files.
func copiesIn(t *testing.T, cache string) (copies []string, space int64) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(cache, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range append(paths, cache) {
		var st unix.Stat_t
		if unix.Stat(path, &st) != nil { // it has just been evicted
			continue
		}
		if st.Mode&0o077 != 0 {
			t.Errorf("%s has the mode %o", path, st.Mode)
		}
		if strings.HasSuffix(path, ".stripe") && st.Size > 0 {
			copies = append(copies, path)
		}
		space += st.Blocks * 512
	}
	return copies, space
}

// fillCache reads a file until a cache has as much as that many of its stripes.
func fillCache(t *testing.T, cache, path string, want []byte, stripes int) {
	t.Helper()
	testkit.Until(t, "the cache has the file", func() bool {
		readUncached(t, path, want)
		_, space := copiesIn(t, cache)
		return space >= int64(stripes)*4<<20
	})
}

// TestCache follows a cache through a remount, a rename, damage, more data than fits, and another
// file system at the same address.
func TestCache(t *testing.T) {
	n := startNode(t)
	content := n.writeNoise("f", 1, cachedSize)
	cache := filepath.Join(n.dir, "cache")
	r := startRelay(t, n)
	m := n.mountAt(r.dir, "--cache", cache, "--cache-size", "64MiB")
	readUncached(t, m.path("f"), content)
	if sent := r.delivered.Load(); sent > cachedSize+cachedSize/8 {
		t.Errorf("for the first read the node has sent %d bytes", sent)
	}

	fillCache(t, cache, m.path("f"), content, 4)
	m.stop()
	m.start()
	before := r.delivered.Load()
	readUncached(t, m.path("f"), content)
	if sent := r.delivered.Load() - before; sent > cachedSize/16 {
		t.Errorf("after a remount the node has sent %d bytes", sent)
	}

	m.stop()
	n.script("mv mnt/f mnt/renamed")
	m.start()
	before = r.delivered.Load()
	readUncached(t, m.path("renamed"), content)
	if sent := r.delivered.Load() - before; sent > cachedSize/16 {
		t.Errorf("for a renamed file the node has sent %d bytes", sent)
	}

	copies, _ := copiesIn(t, cache)
	for i, path := range copies {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(path, b[:len(b)-i%2*len(b)/4], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	readUncached(t, m.path("renamed"), content)

	large := n.writeNoise("large", 2, 96<<20)
	fillCache(t, cache, m.path("large"), large, 14)
	m.stop()
	if _, space := copiesIn(t, cache); space > 64<<20 {
		t.Errorf("the cache takes %d bytes", space)
	}

	n.stop()
	if err := os.RemoveAll(n.data); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.writeNoise("f", 3, cachedSize)
	large = n.writeNoise("large", 4, 96<<20)
	m.start()
	readUncached(t, m.path("large"), large)
	m.stop()
}

func TestCacheIsRefused(t *testing.T) {
	n := startNode(t)
	taken, shared := filepath.Join(n.dir, "taken"), t.TempDir()
	if err := os.Chmod(shared, 0o777); err != nil {
		t.Fatal(err)
	}
	first := n.mount("--cache", taken)
	second := newNode(t)
	cases := map[string][]string{
		"a cache of its own":     {"--cache", taken},
		"other users can change": {"--cache", shared},
		"the mount would hide":   {"--cache", second.path("cache")},
		"need a size":            {"--cache", t.TempDir(), "--cache-size", "1MiB"},
	}
	if foreign := t.TempDir(); os.Chown(foreign, 12345, 12345) == nil {
		cases["belongs to this user alone"] = []string{"--cache", foreign}
	}
	for want, flags := range cases {
		_, stderr, code := runWakefs(t, append([]string{"mount", n.data, second.mnt}, flags...)...)
		if code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%q: exit %d, %s", flags, code, stderr)
		}
	}
	first.stop()
}

// TestCacheWithKeeper kills a mount while a program reads through its cache.
func TestCacheWithKeeper(t *testing.T) {
	n := startNode(t)
	content := n.writeNoise("f", 1, 6*cachedSize)
	cache := filepath.Join(n.dir, "cache")
	m := n.newMount()
	m.flags = []string{"--cache", cache, "--cache-size", "64MiB"}
	k := m.keep()
	files := func() []string {
		paths, _ := filepath.Glob(filepath.Join(cache, "*.stripe")) // the pattern is valid
		return paths
	}
	for range 3 {
		before := files()
		isNew := func(path string) bool { return !slices.Contains(before, path) }
		killed := make(chan int, 1)
		go func() {
			for !slices.ContainsFunc(files(), isNew) && t.Context().Err() == nil {
				time.Sleep(time.Millisecond)
			}
			killed <- k.signal(syscall.SIGKILL)
		}()
		testkit.Until(t, "the mount is killed while it fills the cache", func() bool {
			readUncached(t, k.path("f"), content)
			return len(killed) > 0
		})
		k.awaitProcess(<-killed)
	}
	readUncached(t, k.path("f"), content)
	if strings.Contains(k.log.String(), "without the cache") {
		t.Error("a restarted mount has lost its cache")
	}
}

// TestCacheFromFstab gives the cache as options of mount(8), on a disk that is too small for it.
func TestCacheFromFstab(t *testing.T) {
	testkit.NeedRoot(t) // only root mounts from /etc/fstab
	n := startNode(t)
	content := n.writeNoise("f", 1, cachedSize)
	small, dir := t.TempDir(), newNode(t).mnt
	if err := unix.Mount("tmpfs", small, "tmpfs", 0, "size=10m"); err != nil {
		t.Skipf("cannot mount a small disk: %v", err)
	}
	defer unix.Unmount(small, unix.MNT_DETACH)
	cache := filepath.Join(small, "cache")
	cmd := wakefsCommand(t.Context(), "mount")
	cmd.Args = []string{"mount.wakefs", n.data, dir, "-o", "cache=" + cache + ",cache-size=1GiB"}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	fillCache(t, cache, filepath.Join(dir, "f"), content, 1)
	for range 2 {
		readUncached(t, filepath.Join(dir, "f"), content)
	}
	n.ok("umount", dir)
}
