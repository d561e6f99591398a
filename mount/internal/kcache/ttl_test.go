package kcache

import (
	"fmt"
	"testing"
	"time"
)

// TestLongNames checks that names are tracked for as long as the kernel may cache them, and that
// their number is bounded.
func TestLongNames(t *testing.T) {
	var b longNames
	now := time.Now()
	if first := b.add(1, "a", 0, now); !first || !b.add(1, "a", 0, now) || !b.add(2, "a", 0, now) {
		t.Error("an empty table refused a name")
	}
	if first := b.drop(1, "a"); !first || b.drop(1, "a") {
		t.Error("drop must succeed exactly once")
	}
	for i := 0; i < maxLongNames; i++ {
		b.add(3, fmt.Sprint(i), 0, now)
	}
	if b.add(4, "more", 0, now) || len(b.young) > maxLongNames/2 {
		t.Errorf("%d names are tracked", len(b.young))
	}
	now = now.Add(longTTL + 1)
	if !b.add(4, "more", 0, now) {
		t.Error("the table is still full after a rotation")
	}
	if !b.drop(3, "0") { // a name added just before a rotation is cached for another minute
		t.Error("an old name was forgotten too early")
	}
	if all := b.take(); len(all) != maxLongNames/2 || len(b.take()) != 0 {
		t.Errorf("take returned %d names", len(all))
	}
}
