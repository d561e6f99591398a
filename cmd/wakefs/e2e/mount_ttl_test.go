package e2e

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestLongTTLsAreInvalidated checks that the names, attributes and negative entries that a single
// mount's kernel caches for long are invalidated when a second mount appears or a function changes
// them.
func TestLongTTLsAreInvalidated(t *testing.T) {
	n := startNode(t)
	const files = 300
	look := func(want func(i int) (name string, size int64)) {
		t.Helper()
		for i := range files {
			name, size := want(i)
			st, err := os.Lstat(n.path(name))
			if size < 0 && !errors.Is(err, os.ErrNotExist) || size >= 0 && (err != nil || st.Size() != size) {
				t.Fatalf("%s: %v, %v; want %d bytes", name, st, err, size)
			}
		}
	}
	for i := range files {
		n.write(fmt.Sprint("old", i), "12")
	}
	look(func(i int) (string, int64) { return fmt.Sprint("old", i), 2 })
	look(func(i int) (string, int64) { return fmt.Sprint("new", i), -1 })

	m := n.mount()
	for i := range files {
		if err := os.Rename(m.path(fmt.Sprint("old", i)), m.path(fmt.Sprint("new", i))); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(m.path(fmt.Sprint("new", i)), 5); err != nil {
			t.Fatal(err)
		}
	}
	look(func(i int) (string, int64) { return fmt.Sprint("old", i), -1 })
	look(func(i int) (string, int64) { return fmt.Sprint("new", i), 5 })
	m.stop()

	n.deploy("reply", `//wake:on arrive /in/*
package reply

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/out/"+e.Name, []byte("done")) }
`)
	for _, dir := range []string{"in", "out"} {
		if err := os.Mkdir(n.path(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 {
		out := n.path("out", fmt.Sprint(i))
		if _, err := os.Stat(out); !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
		n.write(fmt.Sprint("in/", i), "x")
		testkit.Eventually(t, out+" is seen", func() error {
			b, err := os.ReadFile(out)
			if err == nil && string(b) != "done" {
				err = fmt.Errorf("it has %q", b)
			}
			return err
		})
	}
	n.stop()
}
