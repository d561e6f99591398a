package state

import "slices"

// table holds the decoded records that a Tx uses, by key and in order of first use.
type table[K comparable, V any] struct {
	byKey map[K]*V
	list  []*V
}

func (t *table[K, V]) get(k K) *V { return t.byKey[k] }

func (t *table[K, V]) add(k K, v *V) {
	if t.byKey == nil {
		t.byKey = make(map[K]*V)
	}
	t.byKey[k] = v
	t.list = append(t.list, v)
}

// reset returns an empty table that reuses t's memory, unless that is large.
func (t *table[K, V]) reset() table[K, V] {
	if len(t.list) > 256 {
		return table[K, V]{}
	}
	clear(t.byKey)
	clear(t.list)
	return table[K, V]{byKey: t.byKey, list: t.list[:0]}
}

// doubled returns a list with room for one more item. Unlike append, it doubles a long one too.
func doubled[T any](list []T) []T {
	if len(list) < cap(list) {
		return list
	}
	return slices.Grow(list, len(list))
}
