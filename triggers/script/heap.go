package script

import (
	"go/types"

	"golang.org/x/tools/go/ast/astutil"
)

// Command genexport makes a copy of container/heap whose functions are generic in the type of the
// heap. That copy is compiled with the script, so it calls the heap's methods directly.
const (
	heapPath = "container/heap/generic"
	heapName = "$heap"
)

// replaceHeapCall redirects a call of container/heap to the copy, if the heap's type is known.
func (c *checked) replaceHeapCall(at *astutil.Cursor) bool {
	call, fn := c.callee(at.Node())
	if fn == nil || fn.Pkg().Path() != "container/heap" {
		return false
	}

	heap := c.info.Types[call.Args[0]]
	if _, isTuple := heap.Type.(*types.Tuple); isTuple || heap.Type == nil || heap.IsNil() || types.IsInterface(heap.Type) {
		return false
	}
	call.Fun = qualified(heapName, fn.Name(), call.Pos())
	return true
}
