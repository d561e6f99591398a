package worker

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestBudgetForLargeAllocations checks that a function that needs most of its memory budget, as for
// an image, can make a slightly larger allocation in the next call.
func TestBudgetForLargeAllocations(t *testing.T) {
	testkit.Slow(t)
	if testkit.Race {
		t.Skip("the race detector uses extra memory")
	}
	p := newPool(t)
	prog := compile(t, `//wake:on arrive /**
package main

import (
	"image"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	m := image.NewRGBA(image.Rect(0, 0, 1024, int(e.Size)))
	for i := 0; i < len(m.Pix); i += 4096 {
		m.Pix[i] = 1
	}
	return nil
}
`)
	for _, rows := range []int64{16, 20, 24, 21, 25, 22, 26, 23, 27, 16, 27} {
		rows <<= 10
		out, err := p.Invoke(t.Context(), prog, wake.Event{Size: rows}, 1, prog.Spec.Budget, testhost.New(nil))
		if size := rows * 4 << 10; err != nil || out.Result != Succeeded || out.Memory > size+8<<20 {
			t.Errorf("an image of %d MiB: %v %s, with %d MiB, %v", size>>20, out.Result, out.Reason, out.Memory>>20, err)
		}
	}
}

// TestBudgetWithGarbage checks that garbage does not count against the memory budget.
func TestBudgetWithGarbage(t *testing.T) {
	testkit.Slow(t)
	if testkit.Race {
		t.Skip("the race detector uses extra memory")
	}
	p := newPool(t)
	prog := compile(t, `//wake:on arrive /**
package main

import (
	"bytes"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	var kept [][]byte
	for i := range 4000 {
		block := bytes.Repeat([]byte("x"), 64<<10)
		if i < 1200 {
			kept = append(kept, block)
		}
	}
	c.Log(len(kept))
	return nil
}
`)
	for range 3 {
		out, err := p.Invoke(t.Context(), prog, wake.Event{}, 1, prog.Spec.Budget, testhost.New(nil))
		if err != nil || out.Result != Succeeded {
			t.Errorf("75 of 128 MiB are kept: %v %s, with %d MiB, %v", out.Result, out.Reason, out.Memory>>20, err)
		}
	}
}

// TestBudgetForRecursion checks that a function sees the time zone as a Go program does on a UTC
// machine, and that only the memory budget limits its call depth.
func TestBudgetForRecursion(t *testing.T) {
	testkit.Slow(t)
	if testkit.Race {
		t.Skip("the race detector uses extra memory")
	}
	p := newPool(t)
	prog := compile(t, `//wake:on arrive /**
//wake:budget memory=1GiB
package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

type node struct{ next *node }

func Handle(c *wake.Context, e wake.Event) error {
	at := time.Unix(1, 0)
	c.Log(at, at == at.Local(), at == at.UTC(), at.Location() == time.Local)
	var first *node
	for range 60_000 {
		first = &node{first}
	}
	seen := map[*node]bool{}
	var visit func(n *node)
	visit = func(n *node) {
		if n != nil && !seen[n] {
			seen[n] = true
			visit(n.next)
		}
	}
	visit(first)
	c.Log(len(seen))
	return nil
}
`)
	out, err := p.Invoke(t.Context(), prog, fileEvent, 1, prog.Spec.Budget, testhost.New(nil))
	if want := "1970-01-01 00:00:01 +0000 UTC true false true\n60000\n"; err != nil || out.Output != want {
		t.Errorf("%v, %v %s, %q, want %q", err, out.Result, out.Reason, out.Output, want)
	}
}
