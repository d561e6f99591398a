package rt

import (
	"iter"
	"runtime"
	"sort"
)

// Sorting runs sort.Slice as a coroutine that requests each comparison from the program.
type Sorting struct {
	I, J   int  // the indexes to compare
	Less   bool // the result of the comparison
	Done   bool
	result *bool
	next   func() (int, int, bool)
}

// abandoned is the panic that unwinds a sort after the program has panicked in a comparison.
type abandoned struct{}

func (p *Program) newSorting(list any, stable bool) *Sorting {
	list = p.unbox(list)
	f := sort.Slice
	if stable {
		f = sort.SliceStable
	}
	result := new(bool)
	next, stop := iter.Pull2(func(yield func(i, j int) bool) {
		defer func() {
			if r := recover(); r != nil && r != (abandoned{}) {
				panic(r)
			}
		}()
		f(list, func(i, j int) bool {
			if !yield(i, j) {
				panic(abandoned{})
			}
			return *result
		})
	})
	s := &Sorting{result: result, next: next}
	runtime.AddCleanup(s, func(stop func()) { stop() }, stop)
	return s
}

// ask passes the result of the last comparison to the sort and fetches the next request.
func ask(s *Sorting) {
	*s.result = s.Less
	i, j, more := s.next()
	s.I, s.J, s.Done = i, j, !more
}
