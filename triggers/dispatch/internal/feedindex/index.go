// Package feedindex finds the invocations that a change in the change feed concerns.
//
// An invocation is entered with the preconditions of the reads that made it wait. It is found when
// one of those inodes or dentries changes. The index keeps only hashes of names, so it may find an
// invocation in vain, but never misses one. All operations cost the same for any number of entries.
package feedindex

import (
	"hash/maphash"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// An Index is not safe for concurrent use. The zero value is empty.
type Index struct {
	heads map[key]*link
	links map[fs.InvocationID][]link
}

// A key is the hash of an inode, or of a dentry.
type key uint64

// A link is an invocation's place in the list of one key. Thousands may share the key of a
// directory, while most other keys have one link.
type link struct {
	key        key
	id         fs.InvocationID
	prev, next *link
}

var seed = maphash.MakeSeed()

func keyOf(ino fs.Ino, name string) key { return key(maphash.String(seed, name) + uint64(ino)) }

// Put enters an invocation, in place of its earlier entry.
func (x *Index) Put(id fs.InvocationID, reads []fs.Pre) {
	x.Delete(id)
	if x.links == nil {
		x.heads = make(map[key]*link)
		x.links = make(map[fs.InvocationID][]link)
	}

	links := make([]link, len(reads))
	for i, read := range reads {
		l := &links[i]
		l.key = keyOf(read.Ino, read.Name)
		l.id = id
		l.next = x.heads[l.key]
		if l.next != nil {
			l.next.prev = l
		}
		x.heads[l.key] = l
	}
	x.links[id] = links
}

// Len returns how many invocations are entered.
func (x *Index) Len() int { return len(x.links) }

// Has reports whether an invocation is entered.
func (x *Index) Has(id fs.InvocationID) bool {
	_, ok := x.links[id]
	return ok
}

// Delete removes an invocation, if it is entered.
func (x *Index) Delete(id fs.InvocationID) {
	links := x.links[id]
	for i := range links {
		l := &links[i]
		if l.next != nil {
			l.next.prev = l.prev
		}
		switch {
		case l.prev != nil:
			l.prev.next = l.next
		case l.next != nil:
			x.heads[l.key] = l.next
		default:
			delete(x.heads, l.key)
		}
	}

	delete(x.links, id)
	if len(x.links) == 0 {
		*x = Index{} // a map never shrinks
	}
}

// Take removes the invocations that a change concerns, and returns them in ascending order.
func (x *Index) Take(ch fs.Change) (ids []fs.InvocationID) {
	if len(x.links) == 0 {
		return nil
	}
	if ch.Ino == 0 && ch.Parent == 0 { // anything may have changed
		ids = slices.Sorted(maps.Keys(x.links))
		*x = Index{}
		return ids
	}

	for _, k := range [...]key{keyOf(ch.Ino, ""), keyOf(ch.Parent, ch.Name)} {
		for l := x.heads[k]; l != nil; l = x.heads[k] {
			ids = append(ids, l.id)
			x.Delete(l.id)
		}
	}
	slices.Sort(ids)
	return ids
}
