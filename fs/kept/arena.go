package kept

import (
	"math/bits"
	"os"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The file grows by arenas. An arena starts with its class, and has cells with bodies of 1<<class
// bytes. Pages take memory only once they are used.
const (
	alignment = 64 << 10 // of arenas; the largest size of a page
	headSize  = 64       // of an arena and of a cell
	minClass  = 6
	maxClass  = 30
	// arenaBodies is the size of all bodies in an arena of small cells, in bytes.
	arenaBodies = 128 << 10
)

// Free cells of largeClass and above return their pages to the kernel: after one to two times
// trimEvery or, beyond maxIdleBytes, as soon as another class is in use.
const (
	largeClass   = 14
	trimEvery    = 10 * time.Second
	maxIdleBytes = 96 << 20
)

// residency says whether a free cell has pages.
type residency uint8

const (
	trimmed residency = iota // or small, or in use
	justFreed
	idle
)

func classOf(size int) int { return max(bits.Len(uint(max(size, 1)-1)), minClass) }

func arenaLayout(class int) (cells int, size int64) {
	cells = max(arenaBodies>>class, 1)
	size = headSize + int64(cells)*(headSize+1<<class)
	return cells, (size + alignment - 1) &^ (alignment - 1)
}

func cellsOf(arena []byte, class int) []*Cell {
	n, _ := arenaLayout(class)
	cells := make([]*Cell, 0, n)
	for b := range slices.Chunk(arena[headSize:][:n*(headSize+1<<class)], headSize+1<<class) {
		cells = append(cells, &Cell{head: as[cellHead](b), body: b[headSize:]})
	}
	return cells
}

func (m *Memory) mapRange(at, size int64) ([]byte, error) {
	b, err := unix.Mmap(m.fd, at, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	m.mappings = append(m.mappings, b)
	return b, nil
}

func (m *Memory) extend(at, size int64) ([]byte, error) {
	if err := unix.Ftruncate(m.fd, at+size); err != nil {
		return nil, os.NewSyscallError("ftruncate", err)
	}
	return m.mapRange(at, size)
}

func (m *Memory) loadArena(at int64) (cells []*Cell, size int64, err error) {
	var head [2]byte
	if _, err := unix.Pread(m.fd, head[:], at); err != nil {
		return nil, 0, os.NewSyscallError("pread", err)
	}
	class := int(head[0])
	if head[1] != ^head[0] || class < minClass || class > maxClass {
		return nil, 0, Damaged("an arena")
	}
	_, size = arenaLayout(class)
	if at+size > m.header.end.Load() {
		return nil, 0, Damaged("an arena")
	}
	arena, err := m.mapRange(at, size)
	if err != nil {
		return nil, 0, err
	}
	return cellsOf(arena, class), size, nil
}

func (m *Memory) addArenaLocked(class int) {
	at := m.header.end.Load()
	_, size := arenaLayout(class)
	arena, err := m.extend(at, size)
	if err != nil {
		panic("kept: out of memory: " + err.Error())
	}
	arena[0], arena[1] = byte(class), ^byte(class)
	m.header.end.Store(at + size)
	m.free[class] = cellsOf(arena, class)
}

// takeLocked returns the most recently freed cell that fits size bytes.
func (m *Memory) takeLocked(size int) *Cell {
	class := classOf(size)
	if len(m.free[class]) == 0 {
		m.addArenaLocked(class)
	}
	last := len(m.free[class]) - 1
	c := m.free[class][last]
	m.free[class] = m.free[class][:last]
	if c.pages != trimmed {
		c.pages = trimmed
		m.idleBytes -= len(c.body)
	}
	c.head.size = uint32(size)
	return c
}

func (m *Memory) freeLocked(c *Cell) {
	if c == nil || m.Frozen() {
		return
	}
	c.head.order.Store(0)
	class := classOf(len(c.body))
	m.free[class] = append(m.free[class], c)
	if class < largeClass {
		return
	}
	c.pages = justFreed
	m.idleBytes += len(c.body)
	if m.idleBytes > maxIdleBytes {
		m.trimIdleLocked(func(other *Cell) bool { return len(other.body) != len(c.body) })
	}
	if m.trimmer == nil {
		m.trimmer = time.AfterFunc(trimEvery, m.trim)
	}
}

func (m *Memory) trim() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Frozen() {
		return
	}
	m.trimIdleLocked(func(c *Cell) bool {
		old := c.pages == idle
		c.pages = idle
		return old
	})
	if m.idleBytes > 0 {
		m.trimmer.Reset(trimEvery)
	} else {
		m.trimmer = nil
	}
}

// trimIdleLocked returns the pages of the chosen free cells to the kernel.
func (m *Memory) trimIdleLocked(chosen func(*Cell) bool) {
	page := os.Getpagesize()
	for _, cells := range m.free[largeClass:] {
		for _, c := range cells {
			if c.pages == trimmed || !chosen(c) {
				continue
			}
			c.pages = trimmed
			m.idleBytes -= len(c.body)
			start := int(-uintptr(unsafe.Pointer(&c.body[0])) % uintptr(page))
			if n := (len(c.body) - start) / page * page; n > 0 {
				_ = unix.Madvise(c.body[start:start+n], unix.MADV_REMOVE) // or the pages stay
			}
		}
	}
}
