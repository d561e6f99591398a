package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestCloseStopsGoroutinesThenClosesInReverse(t *testing.T) {
	g := New(t.Context(), slog.New(slog.DiscardHandler))
	var order []string
	failure := errors.New("failure")
	g.OnClose("closer", func(context.Context) error { order = append(order, "first"); return nil })
	g.Go("task", func(ctx context.Context) {
		<-ctx.Done()
		order = append(order, "goroutine")
	})
	g.OnClose("closer", func(context.Context) error { order = append(order, "second"); return failure })
	if err := g.Close(t.Context()); !errors.Is(err, failure) {
		t.Errorf("Close returned %v, want the closer's error", err)
	}
	if err := g.Close(t.Context()); err != nil {
		t.Errorf("the second Close returned %v", err)
	}
	if want := []string{"goroutine", "second", "first"}; !slices.Equal(order, want) {
		t.Errorf("order = %q, want %q", order, want)
	}
}

func TestFirstDeadlineIsShared(t *testing.T) {
	g := New(t.Context(), slog.New(slog.DiscardHandler))
	first := time.Unix(100, 0)
	g.Deadline(first)
	if got := g.Deadline(first.Add(time.Second)); !got.Equal(first) {
		t.Errorf("the second deadline is %v, want %v", got, first)
	}
}

func TestFailureLastsAsLongAsItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		node := New(t.Context(), log)
		leader := New(node.Context(), log)
		leader.GoLogged("deployer", func(context.Context) error { return errors.New("broken") })
		leader.GoLogged("finished", func(context.Context) error { return nil })
		synctest.Wait()
		if got := node.Failures(); len(got) != 1 || got["deployer"] != "broken" {
			t.Errorf("got %v", got)
		}

		leader.Cancel()
		if got := node.Failures(); len(got) > 0 {
			t.Errorf("after the end of its group: %v", got)
		}
	})
}

func TestCloseNamesWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(t.Context(), slog.New(slog.DiscardHandler))
		hang := make(chan error)
		g.Go("quick", func(ctx context.Context) { <-ctx.Done() })
		g.Go("task", func(context.Context) { <-hang })
		g.OnClose("closer", func(context.Context) error { return <-hang })
		closed := make(chan error)
		go func() { closed <- g.Close(t.Context()) }()

		for _, want := range []string{"task", "closer"} {
			synctest.Wait()
			if got := g.Active(); !slices.Equal(got, []string{want}) {
				t.Errorf("it waits for %q, want %s", got, want)
			}
			hang <- nil
		}
		if err := <-closed; err != nil || len(g.Active()) > 0 {
			t.Errorf("in the end: %v, %q", err, g.Active())
		}
	})
}
