package kept

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// fileHeader starts the file. Numbers have the machine's byte order.
type fileHeader struct {
	magic   [8]byte
	version uint64
	end     atomic.Int64 // the offset after the last arena
}

const (
	magic   = "wakekept"
	version = 1
)

// Memory is a mapped memfd. It is safe for concurrent use. Like the heap, it panics if the machine
// refuses more memory.
type Memory struct {
	fd     int
	header *fileHeader
	frozen atomic.Bool // set under mu

	mu        sync.Mutex
	mappings  [][]byte
	lastOrder uint64
	inherited map[Kind][]*Cell
	slots     map[uint64]*Slot // by request
	free      [maxClass + 1][]*Cell
	idleBytes int         // of the large free cells that still have their pages
	trimmer   *time.Timer // nil while there are none
}

// New returns an empty Memory.
func New() (*Memory, error) {
	fd, err := unix.MemfdCreate("wakefs", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	m := newMemory(fd)
	b, err := m.extend(0, alignment)
	if err != nil {
		return nil, errors.Join(err, m.Close())
	}
	m.header = as[fileHeader](b)
	m.header.magic, m.header.version = [8]byte([]byte(magic)), version
	m.header.end.Store(alignment)
	return m, nil
}

// Open takes over the descriptor of a Memory whose process has exited. Errors: KindCorrupt,
// KindUnsupported (another version).
func Open(fd int) (*Memory, error) {
	m := newMemory(fd)
	if err := m.load(); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func newMemory(fd int) *Memory {
	return &Memory{fd: fd, inherited: map[Kind][]*Cell{}, slots: map[uint64]*Slot{}}
}

// Damaged returns the error for kept memory that makes no sense. what names the part.
func Damaged(what string) error {
	return fs.Errorf("read kept memory", fs.KindCorrupt, "", "%s is damaged", what)
}

func (m *Memory) load() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.loadHeader(); err != nil {
		return err
	}
	newest := map[uint64]*Cell{}
	for at := int64(alignment); at < m.header.end.Load(); {
		cells, size, err := m.loadArena(at)
		if err != nil {
			return err
		}
		for _, c := range cells {
			if err := m.loadCellLocked(c, newest); err != nil {
				return err
			}
		}
		at += size
	}
	for _, c := range slices.SortedFunc(maps.Values(newest), func(a, b *Cell) int { return cmp.Compare(a.ID(), b.ID()) }) {
		m.inherited[c.head.kind] = append(m.inherited[c.head.kind], c)
	}
	return m.loadSlotsLocked()
}

func (m *Memory) loadHeader() error {
	var st unix.Stat_t
	if err := unix.Fstat(m.fd, &st); err != nil {
		return os.NewSyscallError("fstat", err)
	}
	if st.Size < alignment {
		return Damaged("the header")
	}
	b, err := m.mapRange(0, alignment)
	if err != nil {
		return err
	}
	m.header = as[fileHeader](b)
	if string(m.header.magic[:]) != magic {
		return Damaged("the header")
	}
	if m.header.version != version {
		return fs.Errorf("read kept memory", fs.KindUnsupported, "",
			"it has version %d, and this release reads version %d", m.header.version, version)
	}
	if end := m.header.end.Load(); end < alignment || end > st.Size {
		return Damaged("the header")
	}
	return nil
}

// loadCellLocked adds a cell to newest, by its ID, or else frees it.
func (m *Memory) loadCellLocked(c *Cell, newest map[uint64]*Cell) error {
	order := c.head.order.Load()
	if order == 0 {
		m.freeLocked(c)
		return nil
	}
	if uint64(c.head.size) > uint64(len(c.body)) || c.checksum(order) != c.head.sum {
		return Damaged("a record")
	}
	m.lastOrder = max(m.lastOrder, order)
	if other := newest[c.ID()]; other != nil { // the process died while it replaced the cell
		if other.head.order.Load() > order {
			c, other = other, c
		}
		m.freeLocked(other)
	}
	newest[c.ID()] = c
	return nil
}

// FD returns the descriptor, which the Memory still owns.
func (m *Memory) FD() int { return m.fd }

// Inherit returns the cells of a kind that the previous process has left, in the order of their
// IDs. The caller owns them, and a second call returns none.
func (m *Memory) Inherit(kind Kind) []*Cell {
	m.mu.Lock()
	defer m.mu.Unlock()
	cells := m.inherited[kind]
	delete(m.inherited, kind)
	return cells
}

// Discard frees the inherited cells of a kind.
func (m *Memory) Discard(kind Kind) {
	for _, c := range m.Inherit(kind) {
		m.Free(c)
	}
}

// Freeze hides all later changes of cells from the successor. A process that stops calls it before
// its requests begin to fail.
func (m *Memory) Freeze() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.frozen.Store(true)
}

// Frozen reports whether Freeze was called. If not, all earlier changes are kept.
func (m *Memory) Frozen() bool { return m.frozen.Load() }

// Close unmaps the memory. No cell may be used afterwards.
func (m *Memory) Close() error {
	m.Freeze()
	m.mu.Lock()
	defer m.mu.Unlock()
	err := unix.Close(m.fd)
	for _, b := range m.mappings {
		err = errors.Join(err, unix.Munmap(b))
	}
	return err
}

// as reinterprets the start of b.
func as[T any](b []byte) *T {
	var t *T
	_ = b[unsafe.Sizeof(*t)-1]
	return (*T)(unsafe.Pointer(&b[0]))
}
