package client_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestNamedBeforeCloseArrivesOnce checks that a file that is renamed or linked while open arrives
// once, complete, when its writer finishes. It covers local and remote clients.
func TestNamedBeforeCloseArrivesOnce(t *testing.T) {
	for _, tt := range []struct {
		name, steps string // write, close, release, mv, ln, exchange, open again, end the session
		want        []string
	}{
		{"rename", "wmwcr", []string{"/new.in 2 from /tmp"}},
		{"rename after the last write", "wmcr", []string{"/new.in 1 from /tmp"}},
		{"rename of an empty file", "mcr", []string{"/new.in 0 from /tmp"}},
		{"rename between close and release", "wcmr", []string{"/new.in 1 from /tmp"}},
		{"rename after the release", "wcrm", []string{"/new.in 1 from /tmp"}},
		{"rename of a file that is open and unchanged", "wcromcr", []string{"/new.in 1 from /tmp"}},
		{"link", "wlwcr", []string{"/link.in 2 from "}},
		{"exchange", "wxwcr", []string{"/new.in 2 from /tmp"}},
		{"the writer's mount dies", "wcrome", []string{"/new.in 1 from "}},
	} {
		for _, remote := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, remote %v", tt.name, remote), func(t *testing.T) {
				if got := arrivalsAfter(t, tt.steps, remote); !slices.Equal(got, tt.want) {
					t.Errorf("arrivals %q, want %q", got, tt.want)
				}
			})
		}
	}
}

// TestLinkRepeatsNoArrival checks that a link between close and RELEASE gives one arrival per name.
func TestLinkRepeatsNoArrival(t *testing.T) {
	if got := arrivalsAfter(t, "wmclr", false); len(got) != 2 {
		t.Errorf("arrivals %q, want one for each name", got)
	}
}

func arrivalsAfter(t *testing.T, steps string, remote bool) (arrivals []string) {
	w, ctx := testcluster.New(t), t.Context()
	session, err := w.Node.OpenSession(ctx, "writer")
	if err != nil {
		t.Fatal(err)
	}
	c := client.New(client.Options{
		Meta: session, Stripes: w.Stripes, Clock: w.Clock.Load, Distant: func() bool { return remote },
	})
	on := []fs.Match{{Events: fs.EventArrive, Globs: []string{"/*.in"}}}
	put := &fs.PutTrigger{Trigger: fs.Trigger{Name: "t", Version: "v1", On: on}, Source: []byte("package main")}
	if _, err := w.Meta.Propose(ctx, &fs.Tx{Ops: []fs.Op{put}}, fs.Committed); err != nil {
		t.Fatal(err)
	}
	h, a, err := c.Create(ctx, testcluster.Root, fs.RootIno, "tmp", 0o644, 0, client.Write)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		rename := &fs.Rename{
			Parent: fs.RootIno, Name: "tmp", NewParent: fs.RootIno, NewName: "new.in", Exchange: step == 'x',
		}
		switch step {
		case 'w':
			err = h.WriteAt(ctx, []byte("x"), 0, true)
		case 'c':
			err = h.Flush(ctx)
		case 'r':
			err = h.Release(ctx)
		case 'o':
			h, _, err = c.Open(ctx, testcluster.Root, a.Ino, client.Write)
		case 'l':
			_, err = c.Link(ctx, testcluster.Root, a.Ino, fs.RootIno, "link.in")
		case 'x':
			_, made := c.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "new.in", Mode: fs.ModeRegular})
			_, err = c.Rename(ctx, testcluster.Root, rename)
			err = errors.Join(made, err)
		case 'm':
			_, err = c.Rename(ctx, testcluster.Root, rename)
		case 'e':
			session, err = w.Meta, session.Close(ctx)
		}
		if err != nil {
			t.Fatalf("step %c: %v", step, err)
		}
	}
	list, err := session.Waiting(ctx, "", 0, 10, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, inv := range list {
		arrivals = append(arrivals, fmt.Sprintf("%s %d from %s", inv.Event.Path, inv.Event.Size, inv.Event.OldPath))
	}
	return arrivals
}
