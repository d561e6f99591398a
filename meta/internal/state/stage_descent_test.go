package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// However a descent is shortened, it fits its bound, began when it did, and still concerns each of
// its files.
func TestBoundedDescentLosesNoFile(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 200 {
		line := make([]fs.Ancestor, 1+rng.IntN(400))
		for i := range line {
			line[i] = fs.Ancestor{ID: fs.InvocationID(1 + rng.IntN(1000)), Trigger: fmt.Sprint("f", rng.IntN(300))}
			for range rng.IntN(5) {
				line[i].Path += "/" + strings.Repeat("n", 1+rng.IntN(250)*rng.IntN(2)) + fmt.Sprint(rng.IntN(3))
			}
		}

		before, after := fs.Invocation{ID: 2000, Descent: line}, fs.Invocation{ID: 2000, Descent: bounded(line)}
		if size := len(after.Append(nil)); size > maxDescent+100 || began(&after) != began(&before) {
			t.Fatalf("%d bytes that began with %d, and not %d", size, began(&after), began(&before))
		}
		for _, a := range line {
			if a.Path != "" && !slices.ContainsFunc(after.Descent, func(b fs.Ancestor) bool { return isAbout(&b, a.Path) }) {
				t.Fatalf("%q is not among %+v", a.Path, after.Descent)
			}
		}
	}
}

// The copies of rejections that no longer stand do not add up.
func TestCopiesOfRejectionsAreSwept(t *testing.T) {
	s := newSpy(t, fs.EventArrive, "/open/**")
	for i := range 200 {
		name := fmt.Sprint(i)
		s.do(s.newFile(s.open, name)...)
		s.do(&fs.Ack{ID: s.waiting()[0].ID, Report: fs.Report{Error: "it is bad"}})
		if i >= 10 {
			s.do(&fs.SetTrigger{Name: "spy", Dismiss: true, File: "/open/" + name})
		}
	}

	keys, err := firstKeys(s.v, key1(nil, tagKept, uint64(1)), tagEnd(tagKept), 200)
	s.must(err)
	standing := 0
	for _, k := range keys {
		e, err := GetOpen(s.v, fs.InvocationID(number(k)))
		s.must(err)
		if e != nil {
			standing++
		}
	}
	if standing != 10 || len(keys) > 3*standing {
		t.Errorf("%d copies are stored, of which %d stand", len(keys), standing)
	}
}
