package worker

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestBudgetForRecursion checks that a function sees the time zone as a Go program does on a UTC
// machine, and that only the memory budget limits its call depth.
func TestBudgetForRecursion(t *testing.T) {
	if testkit.Race {
		t.Skip("the race detector uses extra memory; `make test` also runs this without it")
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
	out, err := p.Invoke(t.Context(), prog, fileEvent, 1, prog.Spec.Budget, waketest.NewHost(nil, nil))
	if want := "1970-01-01 00:00:01 +0000 UTC true false true\n60000\n"; err != nil || out.Output != want {
		t.Errorf("%v, %v %s, %q, want %q", err, out.Result, out.Reason, out.Output, want)
	}
}
