package disk

import (
	"fmt"
	"io"
	iofs "io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Mem is an in-memory disk that can simulate a crash. It is stricter than any real file system:
// only synced data is sure to survive Crash.
type Mem struct {
	mu       sync.Mutex
	root     *memNode
	epoch    int      // counts crashes; handles from an earlier epoch are invalid
	journal  []nameOp // directory changes that are not synced yet
	locks    map[string]bool
	capacity int64 // bytes of file data; 0 is no limit
	foreign  int64 // the part of used that is in no file; see SetForeign
	used     int64
	vanished bool
	syncs    int
}

var _ FS = (*Mem)(nil)

// NewMem returns an empty disk.
func NewMem() *Mem {
	return &Mem{root: newMemDir(), locks: make(map[string]bool)}
}

// memNode is a file or a directory. Mem.mu guards all of it.
type memNode struct {
	dir      bool
	modified time.Time

	// A directory's entries, now and as of its last sync.
	names, durable map[string]*memNode

	data  memData
	links int
	open  int
}

func newMemDir() *memNode {
	return &memNode{dir: true, names: map[string]*memNode{}, durable: map[string]*memNode{}}
}

// nameOp is an atomic directory change that is not durable yet: one entry, or two for a rename.
type nameOp []nameSet

// nameSet sets a directory entry, or removes it if n is nil.
type nameSet struct {
	dir  *memNode
	base string
	n    *memNode
}

// apply makes the change durable.
func (op nameOp) apply() {
	for _, s := range op {
		if s.n == nil {
			delete(s.dir.durable, s.base)
		} else {
			s.dir.durable[s.base] = s.n
		}
	}
}

// SetForeign sets how many bytes other programs occupy on the disk. A crash frees them.
func (m *Mem) SetForeign(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used, m.foreign = m.used-m.foreign+bytes, bytes
}

// SetCapacity limits the total size of all files. Punching a hole frees the pages of 4 KiB that lie
// within it; directory entries take no space.
func (m *Mem) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
}

// Vanish makes the disk disappear, as if its directory were removed or the device unplugged.
func (m *Mem) Vanish() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.vanished = true
}

// Syncs returns the number of file syncs so far.
func (m *Mem) Syncs() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.syncs
}

// Crash simulates a power loss. Each unsynced sector survives with probability 1/2, and a random
// prefix of the unsynced directory changes survives. All handles become invalid and all locks are
// released. With a nil rng, everything unsynced is lost.
func (m *Mem) Crash(rng *rand.Rand) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epoch++
	clear(m.locks)
	if rng != nil && len(m.journal) > 0 {
		for _, op := range m.journal[:rng.IntN(len(m.journal)+1)] {
			op.apply()
		}
	}
	m.journal = nil
	m.used, m.foreign = 0, 0
	seen := make(map[*memNode]bool)
	m.crashLocked(m.root, rng, seen)
}

// Crashed returns a copy of the disk as Crash would leave it now. The original keeps working, so a
// test can still shut down the component that it treats as crashed.
func (m *Mem) Crashed(rng *rand.Rand) *Mem {
	m.mu.Lock()
	c := &Mem{locks: make(map[string]bool), capacity: m.capacity, vanished: m.vanished}
	copies := make(map[*memNode]*memNode)
	c.root = m.root.copy(copies)
	for _, op := range m.journal {
		same := make(nameOp, len(op))
		for i, s := range op {
			same[i] = nameSet{s.dir.copy(copies), s.base, s.n.copy(copies)}
		}
		c.journal = append(c.journal, same)
	}
	m.mu.Unlock()
	c.Crash(rng)
	return c
}

// copy returns a deep copy of a node. copies records the nodes that are already copied.
func (n *memNode) copy(copies map[*memNode]*memNode) *memNode {
	if n == nil || copies[n] != nil {
		return copies[n]
	}
	c := &memNode{dir: n.dir, modified: n.modified, data: n.data.clone()}
	copies[n] = c
	if n.dir {
		c.names, c.durable = make(map[string]*memNode, len(n.names)), make(map[string]*memNode, len(n.durable))
		for name, x := range n.names {
			c.names[name] = x.copy(copies)
		}
		for name, x := range n.durable {
			c.durable[name] = x.copy(copies)
		}
	}
	return c
}

func (m *Mem) crashLocked(n *memNode, rng *rand.Rand, seen map[*memNode]bool) {
	if !n.dir {
		n.links++
	}
	if seen[n] {
		return
	}
	seen[n] = true
	if !n.dir {
		n.links, n.open = 1, 0
		n.data.crash(rng)
		m.used += n.data.allocated()
		return
	}
	n.names = make(map[string]*memNode, len(n.durable))
	for _, name := range sortedNames(n.durable) {
		n.names[name] = n.durable[name]
		m.crashLocked(n.durable[name], rng, seen)
	}
}

func sortedNames(m map[string]*memNode) []string {
	list := make([]string, 0, len(m))
	for name := range m {
		list = append(list, name)
	}
	slices.Sort(list)
	return list
}

// walkLocked finds a node.
func (m *Mem) walkLocked(op, name string) (*memNode, error) {
	c, err := clean(op, name)
	if err != nil {
		return nil, err
	}
	if m.vanished {
		return nil, fs.E(op, fs.KindNotFound, name, iofs.ErrNotExist)
	}
	n := m.root
	if c == "." {
		return n, nil
	}
	for part := range strings.SplitSeq(c, "/") {
		if !n.dir {
			return nil, wrap(op, name, syscall.ENOTDIR)
		}
		n = n.names[part]
		if n == nil {
			return nil, fs.E(op, fs.KindNotFound, name, iofs.ErrNotExist)
		}
	}
	return n, nil
}

// parentLocked finds the directory of a name that need not exist.
func (m *Mem) parentLocked(op, name string) (dir *memNode, base string, err error) {
	c, err := clean(op, name)
	if err != nil {
		return nil, "", err
	}
	if c == "." {
		return nil, "", wrap(op, name, syscall.EINVAL)
	}
	dir, err = m.walkLocked(op, path.Dir(c))
	if err != nil {
		return nil, "", err
	}
	if !dir.dir {
		return nil, "", wrap(op, name, syscall.ENOTDIR)
	}
	return dir, path.Base(c), nil
}

// setLocked sets a directory entry, or removes it if n is nil, and returns the change for the
// journal.
func (m *Mem) setLocked(dir *memNode, base string, n *memNode) nameOp {
	if old := dir.names[base]; old != nil && !old.dir {
		old.links--
		m.forgetLocked(old)
	}
	if n == nil {
		delete(dir.names, base)
	} else {
		dir.names[base] = n
		n.links++
	}
	return nameOp{{dir, base, n}}
}

// forgetLocked frees a file's space once it has neither links nor open handles.
func (m *Mem) forgetLocked(n *memNode) {
	if n.links == 0 && n.open == 0 && !n.dir {
		m.used -= n.data.allocated()
	}
}

// OpenFile implements FS.
func (m *Mem) OpenFile(name string, flag Flag) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parentLocked("open", name)
	if err != nil {
		return nil, err
	}
	n := dir.names[base]
	switch {
	case n == nil && flag&Create == 0:
		return nil, fs.E("open", fs.KindNotFound, name, iofs.ErrNotExist)
	case n == nil:
		n = &memNode{modified: time.Now()}
		m.journal = append(m.journal, m.setLocked(dir, base, n))
	case flag&(Create|Exclusive) == Create|Exclusive:
		return nil, fs.E("open", fs.KindExists, name, iofs.ErrExist)
	case n.dir:
		return nil, wrap("open", name, syscall.EISDIR)
	}
	if flag&Truncate != 0 {
		m.changeLocked(n, func() { n.data.resize(0) })
	}
	n.open++
	return &memFile{m: m, n: n, name: name, epoch: m.epoch, write: flag&ReadWrite != 0}, nil
}

// Rename implements FS.
func (m *Mem) Rename(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walkLocked("rename", oldname)
	if err != nil {
		return err
	}
	from, oldbase, err := m.parentLocked("rename", oldname)
	if err != nil {
		return err
	}
	to, newbase, err := m.parentLocked("rename", newname)
	if err != nil {
		return err
	}
	old := to.names[newbase]
	switch {
	case old == n:
		return nil
	case old != nil && old.dir != n.dir:
		return wrap("rename", newname, syscall.EISDIR)
	case old != nil && old.dir && len(old.names) > 0:
		return wrap("rename", newname, syscall.ENOTEMPTY)
	}
	add := m.setLocked(to, newbase, n)
	del := m.setLocked(from, oldbase, nil)
	m.journal = append(m.journal, append(add, del...))
	return nil
}

// Link implements FS.
func (m *Mem) Link(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walkLocked("link", oldname)
	if err != nil {
		return err
	}
	if n.dir {
		return wrap("link", oldname, syscall.EPERM)
	}
	dir, base, err := m.parentLocked("link", newname)
	if err != nil {
		return err
	}
	if dir.names[base] != nil {
		return fs.E("link", fs.KindExists, newname, iofs.ErrExist)
	}
	m.journal = append(m.journal, m.setLocked(dir, base, n))
	return nil
}

// Remove implements FS.
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walkLocked("remove", name)
	if err != nil {
		return err
	}
	if n.dir && len(n.names) > 0 {
		return wrap("remove", name, syscall.ENOTEMPTY)
	}
	dir, base, err := m.parentLocked("remove", name)
	if err != nil {
		return err
	}
	m.journal = append(m.journal, m.setLocked(dir, base, nil))
	return nil
}

// MkdirAll implements FS.
func (m *Mem) MkdirAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	c, err := clean("mkdir", name)
	if err != nil {
		return err
	}
	if _, err := m.walkLocked("mkdir", "."); err != nil {
		return err
	}
	n := m.root
	if c == "." {
		return nil
	}
	for part := range strings.SplitSeq(c, "/") {
		next := n.names[part]
		if next == nil {
			next = newMemDir()
			m.journal = append(m.journal, m.setLocked(n, part, next))
		}
		if !next.dir {
			return wrap("mkdir", name, syscall.ENOTDIR)
		}
		n = next
	}
	return nil
}

// ReadDir implements FS.
func (m *Mem) ReadDir(name string) ([]Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walkLocked("list", name)
	if err != nil {
		return nil, err
	}
	if !n.dir {
		return nil, wrap("list", name, syscall.ENOTDIR)
	}
	list := make([]Info, 0, len(n.names))
	for _, base := range sortedNames(n.names) {
		list = append(list, n.names[base].info(base))
	}
	return list, nil
}

// Stat implements FS.
func (m *Mem) Stat(name string) (Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walkLocked("stat", name)
	if err != nil {
		return Info{}, err
	}
	return n.info(path.Base(path.Clean(name))), nil
}

func (n *memNode) info(base string) Info {
	return Info{
		Name: base, Size: n.data.now.size, Allocated: n.data.allocated(), Dir: n.dir, Links: uint64(n.links),
		Modified: n.modified,
	}
}

// SyncDir implements FS.
func (m *Mem) SyncDir(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walkLocked("sync directory", name)
	if err != nil {
		return err
	}
	if !n.dir {
		return wrap("sync directory", name, syscall.ENOTDIR)
	}
	m.journal = slices.DeleteFunc(m.journal, func(op nameOp) bool {
		hit := slices.ContainsFunc(op, func(s nameSet) bool { return s.dir == n })
		if hit {
			op.apply()
		}
		return hit
	})
	return nil
}

// Lock implements FS.
func (m *Mem) Lock(name string) (io.Closer, error) {
	f, err := m.OpenFile(name, ReadWrite|Create)
	if err != nil {
		return nil, err
	}
	if err := f.Close(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c := path.Clean(name)
	if m.locks[c] {
		return nil, lockedBy(name, "of this memory")
	}
	m.locks[c] = true
	return &memLock{m: m, name: c, epoch: m.epoch}, nil
}

type memLock struct {
	m     *Mem
	name  string
	epoch int
}

func (l *memLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if l.epoch == l.m.epoch {
		delete(l.m.locks, l.name)
	}
	return nil
}

// Space implements FS.
func (m *Mem) Space() (Space, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	total := m.capacity
	if total == 0 {
		total = 1 << 40
	}
	return Space{Total: uint64(total), Free: uint64(max(0, total-m.used))}, nil
}

// Check implements FS.
func (m *Mem) Check() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.vanished {
		return fs.Errorf("check disk", fs.KindUnavailable, "memory", "the directory has vanished")
	}
	return nil
}

// allocateLocked gives a file the space for [from, to), and extends it if it is shorter. It returns
// KindNoSpace if that would exceed the capacity.
func (m *Mem) allocateLocked(n *memNode, from, to int64) error {
	size := max(to, n.data.now.size)
	grow := size - n.data.now.size + n.data.holesIn(from, to)
	if grow == 0 {
		return nil
	}
	if m.capacity > 0 && m.used+grow > m.capacity {
		return wrap("write", "", fmt.Errorf("memory disk of %d bytes: %w", m.capacity, syscall.ENOSPC))
	}
	m.changeLocked(n, func() {
		n.data.resize(size)
		n.data.allocate(from, to)
	})
	return nil
}

// changeLocked accounts for the space that change takes or frees in a file.
func (m *Mem) changeLocked(n *memNode, change func()) {
	m.used -= n.data.allocated()
	change()
	m.used += n.data.allocated()
}
