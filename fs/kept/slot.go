package kept

import (
	"maps"
	"slices"
	"sync/atomic"
	"unsafe"
)

// slotHead starts a block of the kind Request.
type slotHead struct {
	request  atomic.Uint64 // its ID, or 0 between requests
	settled  atomic.Uint64 // the ID of the request that outcome belongs to
	outcome  uint64
	attempts uint32
	size     uint32 // of the message that follows
}

const slotHeadSize = int(unsafe.Sizeof(slotHead{}))

// Slot holds one request at a time, from when it is read until its reply is written. One goroutine
// owns it.
type Slot struct {
	m    *Memory
	cell *Cell
	head *slotHead
}

// NewSlot returns a slot for messages of up to size bytes.
func (m *Memory) NewSlot(size int) *Slot {
	return m.slotIn(m.PutBlock(nil, Request, make([]byte, slotHeadSize), slotHeadSize+size))
}

func (m *Memory) slotIn(c *Cell) *Slot { return &Slot{m, c, as[slotHead](c.body)} }

func (m *Memory) loadSlotsLocked() error {
	for _, c := range m.inherited[Request] {
		s := m.slotIn(c)
		switch {
		case s.Request() == 0:
			m.freeLocked(c)
		case int64(s.head.size) > int64(len(c.Bytes())-slotHeadSize):
			return Damaged("a request")
		default:
			m.slots[s.Request()] = s
		}
	}
	delete(m.inherited, Request)
	return nil
}

// Slots returns the slots that hold a request. At first, those are the previous process's.
func (m *Memory) Slots() []*Slot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.slots))
}

// Begin stores a request. Its message is empty if an Inbox holds it.
func (s *Slot) Begin(request uint64, message []byte) {
	CrashPoint()
	s.head.size = uint32(copy(s.cell.Bytes()[slotHeadSize:], message))
	s.head.attempts = 0
	s.head.request.Store(request)
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.slots[request] = s
}

// Request returns the ID of the request.
func (s *Slot) Request() uint64 { return s.head.request.Load() }

// Message returns the copy of the message, which is valid until End.
func (s *Slot) Message() []byte { return s.cell.Bytes()[slotHeadSize:][:s.head.size] }

// Attempt counts a process that has inherited the request, and returns how many have.
func (s *Slot) Attempt() int {
	s.head.attempts++
	return int(s.head.attempts)
}

// End forgets the request, once the kernel has its reply.
func (s *Slot) End() {
	CrashPoint()
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	delete(s.m.slots, s.head.request.Swap(0))
}

// Free ends any request and removes the slot.
func (s *Slot) Free() {
	s.End()
	s.m.Free(s.cell)
}

// Settle records that a request has taken effect, with what its reply needs. It does nothing if the
// request has ended.
func (m *Memory) Settle(request, outcome uint64) {
	CrashPoint()
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.slots[request]; s != nil && !m.Frozen() {
		s.head.outcome = outcome
		s.head.settled.Store(request)
	}
}

// Outcome returns what Settle has recorded for the request.
func (s *Slot) Outcome() (outcome uint64, settled bool) {
	return s.head.outcome, s.head.settled.Load() == s.Request()
}
