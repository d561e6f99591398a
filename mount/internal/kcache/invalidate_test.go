package kcache

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestChangeQueue checks that duplicates are merged and that a closed queue accepts nothing.
func TestChangeQueue(t *testing.T) {
	var q changeQueue
	q.init()
	q.add(true, fs.Change{Ino: 1})
	q.add(true, fs.Change{Ino: 1})
	q.add(true, fs.Change{Parent: 1, Name: "x"})
	<-q.wake
	if got := q.take(); len(got) != 2 {
		t.Errorf("%v", got)
	}
	q.close()
	q.add(true, fs.Change{Ino: 2})
	if _, open := <-q.wake; open || len(q.take()) != 0 {
		t.Error("a closed queue accepted a change")
	}
}
