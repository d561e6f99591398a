package calc

import (
	"slices"
	"unsafe"
)

// maxIteration limits the instructions of one iteration, and so the work that a failure wastes and
// the memory of the undo log. The interpreter runs a longer one, whose inner loops have bytecode of
// their own.
const maxIteration = 1 << 14

// overwritten is an entry of the undo log.
type overwritten struct {
	do      Do // the store that restores it
	at      unsafe.Pointer
	number  uint64
	pointer unsafe.Pointer
}

// Advance runs the loop at instruction begin until an iteration fails, as the one that leaves the
// loop does. It undoes the stores of that iteration, and then runs the code at end, which saves the
// loop's variables. Their registers must still be those of the iteration's start.
//
// Advance returns the instructions of the completed iterations and of the undone one. A loop with
// short iterations and no stores needs no Mark, and then all count as completed.
func (m *Machine) Advance(code Program, begin, end int) (completed, undone int64) {
	m.marked = -1
	steps, _ := m.Run(code, begin)
	for _, old := range slices.Backward(m.undo) {
		write(old.do, old.at, old.number, old.pointer)
	}

	m.calls = m.calls[:0]
	m.Run(code, end)
	m.dropUndo()

	if m.marked < 0 {
		return steps, 0
	}
	return m.marked, steps - m.marked
}

// dropUndo empties the undo log, so that a pooled machine keeps none of the script's memory alive.
func (m *Machine) dropUndo() {
	const kept = 16 // entries

	if cap(m.undo) > kept {
		m.undo = nil
	}
	m.undo = m.undo[:0]
	clear(m.undo[:cap(m.undo)])
}

// store executes a store that can be undone.
func (m *Machine) store(do Do, at unsafe.Pointer, number uint64, pointer unsafe.Pointer) {
	m.remember(do, at)
	write(do, at, number, pointer)
}

// remember logs what a store would overwrite.
func (m *Machine) remember(do Do, at unsafe.Pointer) {
	old := overwritten{do: do, at: at}
	switch do {
	case Store8:
		old.number = uint64(*(*uint8)(at))
	case Store16:
		old.number = uint64(*(*uint16)(at))
	case Store32:
		old.number = uint64(*(*uint32)(at))
	case Store64:
		old.number = *(*uint64)(at)
	default:
		old.pointer = *(*unsafe.Pointer)(at)
	}
	m.undo = append(m.undo, old)
}

func write(do Do, at unsafe.Pointer, number uint64, pointer unsafe.Pointer) {
	switch do {
	case Store8:
		*(*uint8)(at) = uint8(number)
	case Store16:
		*(*uint16)(at) = uint16(number)
	case Store32:
		*(*uint32)(at) = uint32(number)
	case Store64:
		*(*uint64)(at) = number
	default:
		*(*unsafe.Pointer)(at) = pointer
	}
}
