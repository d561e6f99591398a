package calc

import (
	"testing"
	"unsafe"
)

// run runs a program with numeric arguments and returns its first result.
func run(p Program, args ...uint64) (uint64, bool) {
	m := Take()
	defer m.Release()
	for i, x := range args {
		m.Set(i, x)
	}
	_, ok := m.Run(p, 0)
	return m.Get(0), ok
}

// TestCalls checks that each call has its own register window, and that infinite recursion fails.
func TestCalls(t *testing.T) {
	sum := Program{ // func sum(n) { if n != 0 { return n + sum(n-1) }; return 0 }
		{Do: IfEqualK, B: 0, To: 4},
		{Do: AddK, A: 2, B: 0, K: -1},
		{Do: Call, A: 2, To: 0},
		{Do: Add, A: 0, B: 0, C: 2},
		{Do: Return},
	}
	for _, n := range []uint64{0, 1, 10, 10000} {
		if got, ok := run(sum, n); !ok || got != n*(n+1)/2 {
			t.Errorf("sum(%d) = %d, %v", n, got, ok)
		}
	}
	if _, ok := run(sum, 1<<40); ok {
		t.Error("infinite recursion succeeded")
	}
	if got, ok := run(sum, 4); !ok || got != 10 {
		t.Errorf("after that, sum(4) = %d, %v", got, ok)
	}
}

// TestFails checks that an invalid operation fails the run, so that the interpreter takes over.
func TestFails(t *testing.T) {
	for name, p := range map[string]Program{
		"division":   {{Do: DivInt, A: 0, B: 0, C: 1}, {Do: Return}},
		"remainder":  {{Do: RemUint, A: 0, B: 0, C: 1}, {Do: Return}},
		"long slice": {{Do: Set, A: 0, K: 1 << 40}, {Do: Make, A: 0, B: 0, K: 8}, {Do: Return}},
		"negative":   {{Do: Set, A: 0, K: -1}, {Do: Make, A: 0, B: 0, K: 8}, {Do: Return}},
		"index":      {{Do: Set, A: 0, K: 3}, {Do: Make, A: 1, B: 0, K: 8}, {Do: Int64At, A: 0, B: 1, C: 0}, {Do: Return}},
		"part": {
			{Do: Set, A: 0, K: 3}, {Do: Make, A: 1, B: 0, K: 8}, {Do: Set, A: 2, K: 4},
			{Do: Part, A: 0, B: 1, C: 0, To: 2, K: 8}, {Do: Return},
		},
		"unknown": {{Do: 255}},
	} {
		if _, ok := run(p, 5, 0); ok {
			t.Errorf("%s: it did not fail", name)
		}
	}
}

// TestLists checks that the machine decodes the runes of a string in place.
func TestLists(t *testing.T) {
	s := "aé\xff"
	m := Take()
	defer m.Release()
	m.SetList(0, unsafe.Pointer(unsafe.StringData(s)), len(s))
	count := Program{ // the sum of all runes
		{Do: Set, A: 1}, {Do: Set, A: 5},
		{Do: Rune, A: 2, B: 0, C: 1}, {Do: IfFalse, B: 2, To: 6}, {Do: Add, A: 5, B: 5, C: 4}, {Do: Jump, To: 2},
		{Do: Move, A: 0, B: 5}, {Do: Return},
	}
	if steps, ok := m.Run(count, 0); !ok || steps != 18 || m.Get(0) != 'a'+'é'+0xfffd {
		t.Errorf("got %#x after %d", m.Get(0), steps)
	}
}

func TestEncode(t *testing.T) {
	p := Program{{Do: AddK, A: 1, B: 2, C: 3, To: -4, K: -5}, {Do: Return}}
	q, err := Decode(p.Encode())
	if err != nil || len(q) != 2 || q[0] != p[0] || q[1] != p[1] {
		t.Errorf("%v, %v", q, err)
	}
	if q, err := Decode(nil); err != nil || len(q) != 0 {
		t.Errorf("nothing: %v, %v", q, err)
	}
}

// TestAdvance checks that the iteration that fails leaves no trace, also if it never ends.
func TestAdvance(t *testing.T) {
	for name, failure := range map[string]Instr{"a failure": {Do: Fail}, "an endless one": {Do: Jump, To: 2}} {
		p := Program{ // for i := 0; ; i++ { list[i] = 9; if i == 2 { failure } }
			{Do: Set, A: 1}, {Do: Mark},
			{Do: Check}, {Do: Element, A: 2, B: 0, C: 1, K: 2}, {Do: Set, A: 3, K: 9}, {Do: Store16, A: 3, B: 2},
			{Do: IfNotEqualK, B: 1, K: 2, To: 8}, failure,
			{Do: AddK, A: 1, B: 1, K: 1}, {Do: Jump, To: 1},
			{Do: Return},
		}

		list := [4]uint16{1, 2, 3, 4}
		m := Take()
		m.SetList(0, unsafe.Pointer(&list), len(list))
		completed, undone := m.Advance(p, 0, len(p)-1)
		if list != [4]uint16{9, 9, 3, 4} || m.Get(1) != 2 || completed != 18 || undone > 2*maxIteration {
			t.Errorf("%s: %v at %d, after %d and %d instructions", name, list, m.Get(1), completed, undone)
		}
		m.Release()
	}
}
