package image

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit/imagetest"
)

// addTo adds an image with one file of some MiB.
func addTo(t *testing.T, c *Cache, owner uint32, mib int) (Key, error) {
	archive := imagetest.Docker(t, imagetest.Config{}, imagetest.Files{"/f": {Text: strings.Repeat("x", mib<<20)}})
	k := Key{Owner: owner, Digest: fmt.Sprintf("%x", sha256.Sum256(archive))}
	return k, c.Add(t.Context(), k, "stamp", bytes.NewReader(archive))
}

func expectNames(t *testing.T, dir string, want int) {
	t.Helper()
	if names, _ := filepath.Glob(dir + "/*"); len(names) != want {
		t.Fatalf("the cache has %q, want %d names", names, want)
	}
}

func TestCacheKeepsWhatIsWantedOrInUse(t *testing.T) {
	dir := t.TempDir()
	c := NewCache(dir, -1)
	k, err := addTo(t, c, 7, 1)
	must(t, err)
	if tree, _ := c.Use(Key{Owner: 8, Digest: k.Digest}); tree != nil {
		t.Error("another user has got the image")
	}

	must(t, os.MkdirAll(dir+"/"+partPrefix+"killed/root", 0o700))
	must(t, os.Mkdir(dir+"/lost+found", 0o700))
	c = NewCache(dir, -1)
	must(t, c.Open())
	must(t, c.Retain([]Key{k}))
	expectNames(t, dir, 2)

	_, done := c.Use(k)
	must(t, c.Retain(nil))
	expectNames(t, dir, 2)
	done()
	must(t, c.Retain(nil))
	expectNames(t, dir, 1)
}

func TestCacheRefusesAnotherDigest(t *testing.T) {
	c := NewCache(t.TempDir(), -1)
	archive := imagetest.Docker(t, imagetest.Config{}, imagetest.Files{"/f": {}})
	if err := c.Add(t.Context(), Key{Digest: strings.Repeat("0", 64)}, "", bytes.NewReader(archive)); !errors.Is(err, ErrOtherDigest) {
		t.Error(err)
	}
	expectNames(t, c.dir, 0)
}

func TestCacheLeavesRoom(t *testing.T) {
	const disk = 40 << 20
	c := NewCache(t.TempDir(), -1)
	others := int64(0)
	c.measure = func(dir string) (space, error) { return space{total: disk, free: disk - others - du(t, dir)}, nil }

	_, err := addTo(t, c, 1, 12)
	must(t, err)
	if _, err := addTo(t, c, 2, 12); !errors.As(err, new(*RoomError)) {
		t.Errorf("more than half of the disk: %v", err)
	}
	others = 6 << 20
	if _, err := addTo(t, c, 3, 4); !errors.As(err, new(*RoomError)) {
		t.Errorf("into what must stay free: %v", err)
	}
	expectNames(t, c.dir, 1)
}

func TestUserOfAnImage(t *testing.T) {
	root := t.TempDir()
	must(t, os.Mkdir(root+"/etc", 0o755))
	must(t, os.WriteFile(root+"/accounts", []byte("root:x:0:0::/root:/bin/sh\napp:x:10:20::/home/app:\n"), 0o644))
	must(t, os.Symlink("/accounts", root+"/etc/passwd"))
	must(t, os.WriteFile(root+"/etc/group", []byte("staff:x:50:\nown:x:20:app\nvideo:x:44:other,app\n"), 0o644))

	app := User{10, 20, []int{20, 44}, "/home/app"}
	for text, want := range map[string]User{
		"": {0, 0, []int{0}, "/root"}, "app": app, "10": app, "app:": app, "app:staff": {10, 50, []int{50}, "/home/app"},
		":staff": {0, 50, []int{50}, "/root"}, "1000": {1000, 0, []int{0}, "/"}, "1000:1000": {1000, 1000, []int{1000}, "/"},
	} {
		if got, err := userOf(root, text); !reflect.DeepEqual(got, want) || err != nil {
			t.Errorf("USER %s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"daemon", "app:daemon", "-1"} {
		if _, err := userOf(root, text); !errors.Is(err, ErrInvalid) {
			t.Errorf("USER %s: %v", text, err)
		}
	}
}

func TestTreeOfARelativeCacheIsFoundFromElsewhere(t *testing.T) {
	t.Chdir(t.TempDir())
	c := NewCache(".wakefs/images", -1)
	k, err := addTo(t, c, 0, 0)
	must(t, err)

	t.Chdir("/")
	tree, _ := c.Use(k)
	_, err = os.Stat(tree.Root + "/f")
	must(t, err)
}
