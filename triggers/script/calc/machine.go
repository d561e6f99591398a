package calc

import (
	"math"
	"reflect"
	"sync"
	"unicode/utf8"
	"unsafe"
)

// Machine runs one Program at a time.
type Machine struct {
	registers []uint64 // always includes the whole current window
	calls     []call
	lists     []list // by number
	made      uint64 // bytes allocated for slices
}

// list is a string or slice.
type list struct {
	first unsafe.Pointer
	n     uint64
}

// call is a stack frame: the state to restore on return.
type call struct {
	at, window int32
	lists      int32 // len(lists) at the call; the callee's lists are freed on return
	made       int32 // Machine.made at the call
}

// A run that needs more than these limits fails and falls back to the interpreter. The machine
// frees allocations only when a function returns, so it could otherwise exhaust a memory budget
// that the interpreter would keep.
const (
	firstRegisters = 1 << 12
	maxRegisters   = 1 << 16
	maxLists       = 1 << 16
	maxMade        = 1 << 22 // bytes
)

// keptLists limits the capacity of lists that a pooled machine retains.
const keptLists = 64

var machines = sync.Pool{New: func() any { return &Machine{registers: make([]uint64, firstRegisters)} }}

// Take returns an unused machine from a pool.
func Take() *Machine { return machines.Get().(*Machine) }

// Release returns m to the pool.
func (m *Machine) Release() {
	if cap(m.lists) > keptLists {
		m.lists = nil
	}
	clear(m.lists[:cap(m.lists)])
	m.lists, m.calls, m.made = m.lists[:0], m.calls[:0], 0
	machines.Put(m)
}

// grow makes room for a window that starts at the given register. It reports false if that exceeds
// maxRegisters.
func (m *Machine) grow(window int) bool {
	if window+MaxWindow <= len(m.registers) {
		return true
	}
	if len(m.registers) >= maxRegisters {
		return false
	}
	more := make([]uint64, 2*len(m.registers))
	copy(more, m.registers)
	m.registers = more
	return true
}

// Set sets register i of the first window.
func (m *Machine) Set(i int, x uint64) { m.registers[i] = x }

// SetList sets register i of the first window to a string or a slice of numbers, given the address
// of its first element and its length.
func (m *Machine) SetList(i int, first unsafe.Pointer, n int) {
	m.registers[i] = uint64(len(m.lists))
	m.lists = append(m.lists, list{first, uint64(n)})
}

// Get returns register i of the first window.
func (m *Machine) Get(i int) uint64 { return m.registers[i] }

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// Run runs the function that starts at instruction at. The first registers hold its arguments
// before and its results after. Run returns the number of instructions executed and whether the
// function completed.
func (m *Machine) Run(code Program, at int) (steps int64, ok bool) {
	window := 0
	r := (*[MaxWindow]uint64)(m.registers)
	float := math.Float64frombits
	for {
		i := &code[at]
		at++
		steps++
		switch i.Do {
		case Fail:
			return steps, false
		case Return:
			last := len(m.calls) - 1
			if last < 0 {
				return steps, true
			}
			c := &m.calls[last]
			at, window, m.lists, m.made = int(c.at), int(c.window), m.lists[:c.lists], uint64(c.made)
			m.calls = m.calls[:last]
			r = (*[MaxWindow]uint64)(m.registers[window:])
		case Call:
			m.calls = append(m.calls, call{int32(at), int32(window), int32(len(m.lists)), int32(m.made)})
			window += int(i.A)
			if window+MaxWindow > len(m.registers) && !m.grow(window) {
				return steps, false
			}
			r = (*[MaxWindow]uint64)(m.registers[window:])
			at = int(i.To)
		case Jump:
			at = int(i.To)
		case Set:
			r[i.A] = uint64(i.K)
		case Move:
			r[i.A] = r[i.B]

		case Add:
			r[i.A] = r[i.B] + r[i.C]
		case AddK:
			r[i.A] = r[i.B] + uint64(i.K)
		case Sub:
			r[i.A] = r[i.B] - r[i.C]
		case Mul:
			r[i.A] = r[i.B] * r[i.C]
		case MulK:
			r[i.A] = r[i.B] * uint64(i.K)
		case DivInt:
			if r[i.C] == 0 {
				return steps, false
			}
			r[i.A] = uint64(int64(r[i.B]) / int64(r[i.C]))
		case DivUint:
			if r[i.C] == 0 {
				return steps, false
			}
			r[i.A] = r[i.B] / r[i.C]
		case RemInt:
			if r[i.C] == 0 {
				return steps, false
			}
			r[i.A] = uint64(int64(r[i.B]) % int64(r[i.C]))
		case RemUint:
			if r[i.C] == 0 {
				return steps, false
			}
			r[i.A] = r[i.B] % r[i.C]
		case And:
			r[i.A] = r[i.B] & r[i.C]
		case AndK:
			r[i.A] = r[i.B] & uint64(i.K)
		case Or:
			r[i.A] = r[i.B] | r[i.C]
		case OrK:
			r[i.A] = r[i.B] | uint64(i.K)
		case Xor:
			r[i.A] = r[i.B] ^ r[i.C]
		case XorK:
			r[i.A] = r[i.B] ^ uint64(i.K)
		case AndNot:
			r[i.A] = r[i.B] &^ r[i.C]
		case Shl:
			r[i.A] = r[i.B] << r[i.C]
		case ShlK:
			r[i.A] = r[i.B] << uint64(i.K)
		case ShrInt:
			r[i.A] = uint64(int64(r[i.B]) >> r[i.C])
		case ShrIntK:
			r[i.A] = uint64(int64(r[i.B]) >> uint64(i.K))
		case ShrUint:
			r[i.A] = r[i.B] >> r[i.C]
		case ShrUintK:
			r[i.A] = r[i.B] >> uint64(i.K)
		case Extend:
			r[i.A] = extend(r[i.B], reflect.Kind(i.C))
		case AddFloat:
			r[i.A] = math.Float64bits(float(r[i.B]) + float(r[i.C]))
		case SubFloat:
			r[i.A] = math.Float64bits(float(r[i.B]) - float(r[i.C]))
		case MulFloat:
			r[i.A] = math.Float64bits(float(r[i.B]) * float(r[i.C]))
		case DivFloat:
			r[i.A] = math.Float64bits(float(r[i.B]) / float(r[i.C]))
		case FromInt:
			r[i.A] = math.Float64bits(float64(int64(r[i.B])))
		case FromUint:
			r[i.A] = math.Float64bits(float64(r[i.B]))
		case ToNumber:
			r[i.A] = toNumber(float(r[i.B]), reflect.Kind(i.C))

		case Len:
			r[i.A] = m.lists[r[i.B]].n
		case Uint8At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = uint64(*(*uint8)(unsafe.Add(l.first, k)))
		case Int8At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = uint64(*(*int8)(unsafe.Add(l.first, k)))
		case Uint16At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = uint64(*(*uint16)(unsafe.Add(l.first, 2*k)))
		case Int16At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = uint64(*(*int16)(unsafe.Add(l.first, 2*k)))
		case Uint32At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = uint64(*(*uint32)(unsafe.Add(l.first, 4*k)))
		case Int32At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = uint64(*(*int32)(unsafe.Add(l.first, 4*k)))
		case Int64At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			r[i.A] = *(*uint64)(unsafe.Add(l.first, 8*k))
		case Set8At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			*(*uint8)(unsafe.Add(l.first, k)) = uint8(r[i.A])
		case Set16At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			*(*uint16)(unsafe.Add(l.first, 2*k)) = uint16(r[i.A])
		case Set32At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			*(*uint32)(unsafe.Add(l.first, 4*k)) = uint32(r[i.A])
		case Set64At:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				return steps, false
			}
			*(*uint64)(unsafe.Add(l.first, 8*k)) = r[i.A]
		case Make:
			n := r[i.B]
			if n > maxMade || m.made+n*uint64(i.K) > maxMade || len(m.lists) == maxLists {
				return steps, false
			}
			m.made += n * uint64(i.K)
			r[i.A] = uint64(len(m.lists))
			m.lists = append(m.lists, list{unsafe.Pointer(unsafe.SliceData(make([]uint64, (n*uint64(i.K)+7)/8))), n})
		case Clear:
			l := &m.lists[r[i.B]]
			clear(unsafe.Slice((*byte)(l.first), l.n*uint64(i.K)))
		case Part:
			l, from, to := m.lists[r[i.B]], r[i.C], r[uint8(i.To)]
			if from > to || to > l.n || len(m.lists) == maxLists {
				return steps, false
			}
			r[i.A] = uint64(len(m.lists))
			if from < l.n { // otherwise the pointer could leave the allocation
				l.first = unsafe.Add(l.first, from*uint64(i.K))
			}
			m.lists = append(m.lists, list{l.first, to - from})
		case Rune:
			l, k := &m.lists[r[i.B]], r[i.C]
			if k >= l.n {
				r[i.A] = 0
				continue
			}
			c, size := utf8.DecodeRuneInString(unsafe.String((*byte)(l.first), l.n)[k:])
			r[i.A], r[i.A+1], r[i.A+2], r[i.C] = 1, k, uint64(c), k+uint64(size)

		case Equal:
			r[i.A] = bit(r[i.B] == r[i.C])
		case Less:
			r[i.A] = bit(int64(r[i.B]) < int64(r[i.C]))
		case LessUint:
			r[i.A] = bit(r[i.B] < r[i.C])
		case EqualFloat:
			r[i.A] = bit(float(r[i.B]) == float(r[i.C]))
		case LessFloat:
			r[i.A] = bit(float(r[i.B]) < float(r[i.C]))
		case LessEqualFloat:
			r[i.A] = bit(float(r[i.B]) <= float(r[i.C]))
		case IfTrue:
			if r[i.B] != 0 {
				at = int(i.To)
			}
		case IfFalse:
			if r[i.B] == 0 {
				at = int(i.To)
			}
		case IfEqual:
			if r[i.B] == r[i.C] {
				at = int(i.To)
			}
		case IfEqualK:
			if r[i.B] == uint64(i.K) {
				at = int(i.To)
			}
		case IfNotEqual:
			if r[i.B] != r[i.C] {
				at = int(i.To)
			}
		case IfNotEqualK:
			if r[i.B] != uint64(i.K) {
				at = int(i.To)
			}
		case IfLess:
			if int64(r[i.B]) < int64(r[i.C]) {
				at = int(i.To)
			}
		case IfLessK:
			if int64(r[i.B]) < i.K {
				at = int(i.To)
			}
		case IfGreaterEqual:
			if int64(r[i.B]) >= int64(r[i.C]) {
				at = int(i.To)
			}
		case IfGreaterEqualK:
			if int64(r[i.B]) >= i.K {
				at = int(i.To)
			}
		case IfLessUint:
			if r[i.B] < r[i.C] {
				at = int(i.To)
			}
		case IfGreaterEqualUint:
			if r[i.B] >= r[i.C] {
				at = int(i.To)
			}
		case IfEqualFloat:
			if float(r[i.B]) == float(r[i.C]) {
				at = int(i.To)
			}
		case IfNotEqualFloat:
			if float(r[i.B]) != float(r[i.C]) {
				at = int(i.To)
			}
		case IfLessFloat:
			if float(r[i.B]) < float(r[i.C]) {
				at = int(i.To)
			}
		case IfLessEqualFloat:
			if float(r[i.B]) <= float(r[i.C]) {
				at = int(i.To)
			}
		default:
			return steps, false
		}
	}
}

// extend truncates x to kind k and extends it to 64 bits.
func extend(x uint64, k reflect.Kind) uint64 {
	switch k {
	case reflect.Int8:
		return uint64(int8(x))
	case reflect.Int16:
		return uint64(int16(x))
	case reflect.Int32:
		return uint64(int32(x))
	case reflect.Uint8:
		return uint64(uint8(x))
	case reflect.Uint16:
		return uint64(uint16(x))
	case reflect.Uint32:
		return uint64(uint32(x))
	}
	return x
}

// toNumber converts x to kind k as compiled Go does, even if x is out of range.
func toNumber(x float64, k reflect.Kind) uint64 {
	switch k {
	case reflect.Int8:
		return uint64(int8(x))
	case reflect.Int16:
		return uint64(int16(x))
	case reflect.Int32:
		return uint64(int32(x))
	case reflect.Uint8:
		return uint64(uint8(x))
	case reflect.Uint16:
		return uint64(uint16(x))
	case reflect.Uint32:
		return uint64(uint32(x))
	case reflect.Uint, reflect.Uint64, reflect.Uintptr:
		return uint64(x)
	}
	return uint64(int64(x))
}
