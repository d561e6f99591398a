package mount

import (
	"slices"
	"testing"
)

func handlesOf(releases []pendingRelease) (list []*handle) {
	for _, p := range releases {
		list = append(list, p.handle)
	}
	return list
}

func TestReleaseFollowsEarlierCloses(t *testing.T) {
	var order arrivalOrder
	inherited, first, second, concurrent, duplicated := &handle{}, &handle{}, &handle{}, &handle{}, &handle{}

	order.beginClose(duplicated)() // its other descriptor stays open, in a child
	endConcurrent := order.beginClose(concurrent)
	order.beginClose(first)()
	endSecond := order.beginClose(second)
	endConcurrent()
	endSecond()

	read := []*handle{inherited, first, concurrent, second, duplicated}
	for _, o := range read {
		order.enter(o)
	}

	for name, c := range map[string]struct {
		handle *handle
		want   []*handle
	}{
		"closed under an earlier process": {inherited, nil},
		"closed first":                    {first, []*handle{inherited}},
		"closed at the same time":         {concurrent, []*handle{inherited}},
		"closed second":                   {second, []*handle{inherited, first}},
		"released last":                   {duplicated, []*handle{inherited}},
		"not released by the kernel":      {&handle{}, nil},
	} {
		if got := handlesOf(order.before(c.handle)); !slices.Equal(got, c.want) {
			t.Errorf("the handle that was %s waits for %v, want %v", name, got, c.want)
		}
	}
	if got := handlesOf(order.all()); !slices.Equal(got, read) {
		t.Errorf("a rename waits for %v, want %v", got, read)
	}
}

func TestLeavingEndsOnlyThatWait(t *testing.T) {
	var order arrivalOrder
	first, second := &handle{}, &handle{}
	order.enter(first)
	order.enter(second)
	waits := order.all()

	order.leave(second)
	order.leave(second) // as the release of a file with uncommitted writes does
	<-waits[1].done
	select {
	case <-waits[0].done:
		t.Error("the wait for a pending release has ended")
	default:
	}

	order.leave(first)
	<-waits[0].done
	if left := order.all(); len(left) > 0 {
		t.Errorf("%d releases are left", len(left))
	}
}
