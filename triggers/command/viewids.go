package command

import "github.com/wakefs/wakefs/triggers/wake"

// The views of one sandbox share only their fixed nodes: the root, the mount points and the way to
// them. No other ID is used twice, so the kernel makes a new inode, without cached pages, for each
// file of each view, and a request about a node of an earlier view fails. All paths to such nodes
// begin with a name in a fixed node, and the kernel is told to forget those names.

// maxAsked limits nodeIDs.asked. A sandbox with more is not kept.
const maxAsked = 1000

// nodeIDs maps the IDs that the kernel has to view.nodes.
type nodeIDs struct {
	fixed []fixedNode    // the first nodes, as they were at the start; their ID is their index
	base  uint64         // what the IDs of the others add to their index
	asked map[entry]bool // the other names in fixed nodes that the kernel has looked up
}

type fixedNode struct {
	path string
	attr wake.Attr
}

// fixIDs makes the present nodes the fixed ones.
func (v *view) fixIDs() {
	v.ids = nodeIDs{fixed: make([]fixedNode, len(v.nodes)), asked: map[entry]bool{}}
	for i, n := range v.nodes[1:] {
		v.ids.fixed[i+1] = fixedNode{n.path(), n.attr}
	}
}

func (ids *nodeIDs) isFixed(id uint64) bool { return id < uint64(len(ids.fixed)) }

// has reports whether an ID is not that of an earlier view.
func (ids *nodeIDs) has(id uint64) bool {
	return ids.isFixed(id) || id >= ids.base+uint64(len(ids.fixed))
}

// node returns the node with an ID. The connection has checked the one in a request's header.
func (v *view) node(id uint64) *node {
	switch {
	case v.ids.isFixed(id):
		return v.nodes[id]
	case !v.ids.has(id):
		panic("the program has used a file of an earlier call")
	}
	return v.nodes[id-v.ids.base]
}

// noteAsked records a lookup, which precedes each new name too. n is its result, and may be nil.
func (v *view) noteAsked(dir uint64, name string, n *node) {
	if v.ids.isFixed(dir) && (n == nil || !v.ids.isFixed(n.id)) && len(v.ids.asked) <= maxAsked {
		v.ids.asked[entry{v.node(dir), name}] = true
	}
}

// isForgettable reports whether the kernel has nothing of the view once it forgets the asked names.
func (v *view) isForgettable() bool {
	for i, was := range v.ids.fixed[1:] {
		if n := v.nodes[i+1]; n.attr != was.attr || n.path() != was.path {
			return false
		}
	}
	return len(v.ids.asked) <= maxAsked
}
