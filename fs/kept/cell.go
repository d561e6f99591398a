package kept

import (
	"hash/crc32"
	"sync/atomic"
	"unsafe"
)

// cellHead precedes the body of a cell.
type cellHead struct {
	order  atomic.Uint64 // 0 if the cell is free; the higher of two with one ID counts
	id     uint64
	kind   Kind
	size   uint32
	sum    uint32
	marked atomic.Uint32
}

// Cell is a record or a block. Its owner serializes the calls that name it.
type Cell struct {
	head  *cellHead
	body  []byte
	pages residency // guarded by Memory.mu
}

// ID returns a number that is higher than those of all older cells. A replacement retains it.
func (c *Cell) ID() uint64 { return c.head.id }

// Bytes returns the content, which is valid until the cell is freed or replaced.
func (c *Cell) Bytes() []byte { return c.body[:c.head.size:c.head.size] }

// Marked reports whether Memory.Mark was called for the cell.
func (c *Cell) Marked() bool { return c.head.marked.Load() != 0 }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (c *Cell) checksum(order uint64) uint32 {
	idKindAndSize := unsafe.Slice((*byte)(unsafe.Pointer(&c.head.id)), 16)
	sum := crc32.Update(uint32(order)^uint32(order>>32), castagnoli, idKindAndSize)
	if c.head.kind.isRecord() {
		sum = crc32.Update(sum, castagnoli, c.Bytes())
	}
	return sum
}

// Put adds a record with a copy of data. It atomically replaces old, unless that is nil.
func (m *Memory) Put(old *Cell, kind Kind, data []byte) *Cell {
	return m.PutBlock(old, kind, data, len(data))
}

// PutBlock is like Put, for a cell of size bytes that starts with data. The rest is arbitrary.
func (m *Memory) PutBlock(old *Cell, kind Kind, data []byte, size int) *Cell {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.takeLocked(size)
	if len(data) < 1<<largeClass {
		copy(c.body, data)
	} else {
		m.mu.Unlock()
		copy(c.body, data)
		m.mu.Lock()
	}
	m.lastOrder++
	c.head.id, c.head.kind = m.lastOrder, kind
	if old != nil {
		c.head.id = old.ID()
	}
	c.head.sum = c.checksum(m.lastOrder)
	c.head.marked.Store(0)
	CrashPoint()
	if !m.Frozen() {
		c.head.order.Store(m.lastOrder)
	}
	CrashPoint()
	m.freeLocked(old)
	return c
}

// Mark sets the one bit of a record that can change.
func (m *Memory) Mark(c *Cell) {
	CrashPoint()
	if !m.Frozen() {
		c.head.marked.Store(1)
	}
}

// Free removes a cell. It does nothing if c is nil, and then m may be nil too.
func (m *Memory) Free(c *Cell) {
	if c == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	CrashPoint()
	m.freeLocked(c)
	CrashPoint()
}
