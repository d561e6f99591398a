package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// keyTree builds a tree from keys.
type keyTree struct {
	t    *testing.T
	v    *kv.Mem
	m    *Machine
	next fs.Ino
}

func newKeyTree(t *testing.T) *keyTree {
	k := &keyTree{t: t, v: kv.NewMem(), m: NewMachine(), next: fs.RootIno}
	if err := Format(k.v, 1); err != nil {
		t.Fatal(err)
	}
	k.apply(&fs.Alloc{Inos: 1 << 16})
	return k
}

func (k *keyTree) apply(ops ...fs.Op) {
	if _, _, err := k.m.Apply(k.v, &fs.Tx{Time: 1, Ops: ops}); err != nil {
		k.t.Fatal(err)
	}
}

// add creates a file below implied directories, and reports whether nothing was in the way.
func (k *keyTree) add(key string) bool {
	dir, names := fs.RootIno, strings.Split(key, "/")
	for i, name := range names {
		last := i == len(names)-1
		if a, err := Lookup(k.v, dir, name); err == nil {
			dir = a.Ino
			if last || !a.IsDir() {
				return false
			}
			continue
		}
		k.next++
		if last {
			k.apply(&fs.Create{Parent: dir, Name: name, Ino: k.next, Mode: fs.ModeRegular})
		} else {
			k.apply(&fs.Create{Parent: dir, Name: name, Ino: k.next, Mode: fs.ModeDir},
				&fs.Imply{Dir: k.next, Implied: true})
		}
		dir = k.next
	}
	return true
}

func TestKeysAgainstASortedList(t *testing.T) {
	for seed := range uint64(20) {
		r, tree := rand.New(rand.NewPCG(seed, 0)), newKeyTree(t)
		word := func(letters string, n int) string {
			b := make([]byte, n)
			for i := range b {
				b[i] = letters[r.IntN(len(letters))]
			}
			return string(b)
		}
		var all []string
		for range 150 {
			key := word("a-+0", 1+r.IntN(3))
			for r.IntN(2) == 0 {
				key += "/" + word("a-+0", 1+r.IntN(2))
			}
			if tree.add(key) {
				all = append(all, key)
			}
		}
		slices.Sort(all)
		for range 50 {
			q := fs.KeysRequest{
				Dir: fs.RootIno, Prefix: word("a-+0", r.IntN(2)), After: word("a-+0/", r.IntN(5)),
				Shallow: r.IntN(2) == 0, Limit: 1 + r.IntN(2)*r.IntN(50),
			}
			var got, want []string
			for _, key := range all {
				if i := strings.IndexByte(key, '/'); q.Shallow && i >= 0 {
					key = key[:i+1]
				}
				if key > q.After && strings.HasPrefix(key, q.Prefix) {
					want = append(want, key)
				}
			}
			for page := q; ; {
				keys, err := Keys(tree.v, &page)
				if err != nil || len(keys.List) > q.Limit {
					t.Fatalf("%d keys, %v", len(keys.List), err)
				}
				for _, k := range keys.List {
					got = append(got, k.Name)
				}
				page.After = keys.Next
				if page.After == "" {
					break
				}
			}
			want = slices.Compact(want)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, %+v:\n got %q\nwant %q", seed, q, got, want)
			}
		}
	}
}

// recordCounter counts the records that are read.
type recordCounter struct {
	kv.Reader
	records int
}

func (c *recordCounter) Get(key []byte) ([]byte, bool, error) {
	c.records++
	return c.Reader.Get(key)
}

func (c *recordCounter) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return c.Reader.Scan(lo, hi, reverse, func(k, v []byte) bool {
		c.records++
		return fn(k, v)
	})
}

func TestAPageOfKeysCostsTheSameInAnyFolder(t *testing.T) {
	testkit.Slow(t)
	tree, files := newKeyTree(t), 0
	var costs []int
	for _, size := range []int{2000, 50000} {
		for ; files < size; files++ {
			tree.add(fmt.Sprintf("d/%06d", files))
		}
		c := &recordCounter{Reader: tree.v}
		keys, err := Keys(c, &fs.KeysRequest{Dir: fs.RootIno, After: "d/000500", Limit: 1000})
		if err != nil || len(keys.List) != 1000 {
			t.Fatalf("%d keys, %v", len(keys.List), err)
		}
		costs = append(costs, c.records)
	}
	if costs[0] != costs[1] || costs[0] > 2020 {
		t.Errorf("a page of 1,000 keys read %v records; want an entry and an inode for each", costs)
	}
}
