package engine

import (
	"reflect"
	"unsafe"

	"github.com/traefik/yaegi/interp"
)

// When a panic unwinds a function, the interpreter searches the ancestors of the function's first
// node for one that it never finds. In a large program that takes milliseconds per frame. The
// parent link of that node is therefore cleared after compilation, when nothing else needs it.

// nodes holds the field offsets of the interpreter's node type.
type nodes struct{ child, anc, start uintptr }

// quickPanics clears those parent links in p. If the node type has changed, it does nothing, and
// panics are merely slow.
func quickPanics(p *interp.Program) {
	root, ok := reflect.TypeFor[interp.Program]().FieldByName("root")
	if !ok || root.Type.Kind() != reflect.Pointer || root.Type.Elem().Kind() != reflect.Struct {
		return
	}
	node := root.Type.Elem()
	child, ok1 := node.FieldByName("child")
	anc, ok2 := node.FieldByName("anc")
	start, ok3 := node.FieldByName("start")
	if !ok1 || !ok2 || !ok3 || child.Type != reflect.SliceOf(root.Type) || anc.Type != root.Type || start.Type != root.Type {
		return
	}
	l := nodes{child.Offset, anc.Offset, start.Offset}
	l.detach(*(*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(p), root.Offset)))
}

// detach clears the parent link of the first node of each function in the tree n. A function has
// four children, the last of which is its body; other nodes with four children do not need the link
// either. A function literal that comes first keeps it, because its name in stack traces is derived
// from its ancestors.
func (l nodes) detach(n unsafe.Pointer) {
	if n == nil {
		return
	}
	children := l.children(n)
	if len(children) == 4 && children[3] != nil {
		if first := *(*unsafe.Pointer)(unsafe.Add(children[3], l.start)); first != nil && len(l.children(first)) < 4 &&
			!l.assigned(first) {
			*(*unsafe.Pointer)(unsafe.Add(first, l.anc)) = nil
		}
	}
	for _, c := range children {
		l.detach(c)
	}
}

// assigned reports whether n may be the call in a multi-value assignment. Such a call finds its
// destinations, which precede it, through its parent.
func (l nodes) assigned(n unsafe.Pointer) bool {
	anc := *(*unsafe.Pointer)(unsafe.Add(n, l.anc))
	if anc == nil {
		return false
	}
	siblings := l.children(anc)
	return len(siblings) > 2 && siblings[len(siblings)-1] == n
}

func (l nodes) children(n unsafe.Pointer) []unsafe.Pointer {
	return *(*[]unsafe.Pointer)(unsafe.Add(n, l.child))
}
