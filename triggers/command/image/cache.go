package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// A Key names an unpacked image. Each user has her own, so knowing a digest gives nobody an image.
type Key struct {
	Owner  uint32
	Digest string
}

// A Tree is an unpacked image.
type Tree struct {
	Key  Key
	Root string `json:"-"`
	Info

	// RootOwner is Options.Owner. Trees of release 0.10.0 lack it, so they are unpacked again.
	RootOwner int
	Stamps    []string // of the last archives that were seen to have its digest

	uses int
}

// A Cache is a directory of trees. A tree gets its name when it is whole and durable, and loses
// that before it is deleted, so no crash leaves a part of one. The methods are safe for concurrent
// use, but Add must not overlap with itself.
type Cache struct {
	dir       string
	fileOwner int
	measure   func(dir string) (space, error)

	mu     sync.Mutex // a leaf lock
	isOpen bool
	trees  map[Key]*Tree
}

// The names in a cache, besides those of its trees.
const (
	partPrefix = "part-" // being unpacked or deleted
	emptyName  = "empty"
	treeFile   = "image.json"
)

// NewCache returns the cache in a directory, which no other process may use. It does not look at
// that yet. fileOwner is Options.Owner.
func NewCache(dir string, fileOwner int) *Cache {
	if whole, err := filepath.Abs(dir); err == nil { // a sandbox has another working directory
		dir = whole
	}
	return &Cache{dir: dir, fileOwner: fileOwner, measure: spaceOf, trees: map[Key]*Tree{}}
}

func (c *Cache) dirOf(k Key) string { return filepath.Join(c.dir, fmt.Sprint(k.Owner, "-", k.Digest)) }

// Open finds the trees, and deletes what a killed process has left. It must have succeeded before
// the other methods find any. Further calls do nothing.
func (c *Cache) Open() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isOpen {
		return nil
	}

	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		dir := filepath.Join(c.dir, e.Name())
		t, isOurs := c.readTree(dir)
		if t != nil {
			c.trees[t.Key] = t
		} else if isOurs {
			if err := os.RemoveAll(dir); err != nil {
				return err
			}
		}
	}

	c.isOpen = true
	return nil
}

// readTree returns nil for what this process cannot use. The directory may be a link to a folder
// with other files, so isOurs says whether the cache has made that name.
func (c *Cache) readTree(dir string) (t *Tree, isOurs bool) {
	var k Key
	_, notKey := fmt.Sscanf(filepath.Base(dir), "%d-%s", &k.Owner, &k.Digest)
	if notKey != nil || len(k.Digest) != 2*sha256.Size {
		return nil, strings.HasPrefix(filepath.Base(dir), partPrefix)
	}

	t = &Tree{Root: filepath.Join(dir, "root")}
	text, err := os.ReadFile(filepath.Join(dir, treeFile))
	if err != nil || json.Unmarshal(text, t) != nil || t.Key != k || t.RootOwner != c.fileOwner {
		return nil, true
	}
	return t, true
}

// Use returns a tree, which stays until done is called, or nil. c may be nil.
func (c *Cache) Use(k Key) (t *Tree, done func()) {
	if c == nil {
		return nil, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	t = c.trees[k]
	if t == nil {
		return nil, nil
	}
	t.uses++
	return t, sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		t.uses--
	})
}

// Has reports whether there is a tree, and Add has accepted an archive with that stamp for it. It
// forgets a tree that somebody has deleted.
func (c *Cache) Has(k Key, stamp string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.trees[k]
	if t == nil {
		return false
	}

	if _, err := os.Stat(t.Root); errors.Is(err, fs.ErrNotExist) {
		delete(c.trees, k)
		return false
	}
	return slices.Contains(t.Stamps, stamp)
}

// ErrOtherDigest is the error for an archive that is not the one of its Key.
var ErrOtherDigest = errors.New("the archive has another digest")

// Add checks an archive against the digest, and unpacks it unless its tree is there. stamp must
// change with the content of the archive's file.
func (c *Cache) Add(ctx context.Context, k Key, stamp string, archive io.Reader) error {
	t, done := c.Use(k)
	if t == nil {
		return c.unpack(ctx, k, stamp, archive)
	}
	defer done()

	sum := sha256.New()
	if _, err := io.Copy(sum, archive); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != k.Digest {
		return ErrOtherDigest
	}

	const maxStamps = 16 // functions may have copies of one archive
	c.mu.Lock()
	t.Stamps = append(t.Stamps[max(0, len(t.Stamps)+1-maxStamps):], stamp)
	c.mu.Unlock()
	return t.save(c.dirOf(k))
}

// save replaces the tree's description. After a crash that may be empty, and the tree is unpacked
// again.
func (t *Tree) save(dir string) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, treeFile), text, 0o600)
}

func (c *Cache) newPart() (string, error) {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(c.dir, partPrefix)
}

func (c *Cache) unpack(ctx context.Context, k Key, stamp string, archive io.Reader) (err error) {
	part, err := c.newPart()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(part)) }()

	t := &Tree{Key: k, Root: filepath.Join(c.dirOf(k), "root"), RootOwner: c.fileOwner, Stamps: []string{stamp}}
	t.Info, err = Unpack(ctx, archive, part, Options{Owner: c.fileOwner, Reserve: c.reserver()})
	switch {
	case err != nil:
		return err
	case t.Digest != k.Digest:
		return ErrOtherDigest
	case t.Config.Architecture != runtime.GOARCH:
		return faultf("the image is for %q, and this machine has %s; save it with --platform linux/%[2]s",
			t.Config.Architecture, runtime.GOARCH)
	}
	if _, err := userOf(filepath.Join(part, "root"), t.Config.User); err != nil {
		return err
	}

	if err := errors.Join(t.save(part), syncDisk(part), os.RemoveAll(c.dirOf(k))); err != nil {
		return err
	}
	if err := os.Rename(part, c.dirOf(k)); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.trees[k] = t
	return nil
}

func syncDisk(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd())))
}

// Retain deletes the trees that are neither wanted nor in use.
func (c *Cache) Retain(wanted []Key) (err error) {
	var unwanted []Key
	c.mu.Lock()
	for k, t := range c.trees {
		if t.uses == 0 && !slices.Contains(wanted, k) {
			unwanted = append(unwanted, k)
			delete(c.trees, k)
		}
	}
	c.mu.Unlock()

	for _, k := range unwanted {
		err = errors.Join(err, c.remove(k))
	}
	return err
}

// remove needs no space, since the disk may be full.
func (c *Cache) remove(k Key) error {
	part := filepath.Join(c.dir, partPrefix+filepath.Base(c.dirOf(k)))
	if err := os.Rename(c.dirOf(k), part); err != nil {
		return err
	}

	dir, err := os.Open(c.dir)
	if err != nil {
		return err
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return err
	}
	return os.RemoveAll(part)
}

// Empty returns the tree of an image without files.
func (c *Cache) Empty() (*Tree, error) {
	root := filepath.Join(c.dir, emptyName)
	if err := os.MkdirAll(root, 0o700); err != nil {
		return nil, err
	}
	return &Tree{Root: root}, os.Chown(root, c.fileOwner, c.fileOwner)
}
