package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

func (m *remoteMount) commit(op fs.Op) {
	m.t.Helper()
	_, err := m.Meta().Propose(m.t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
	m.must(err)
}

// writerPlay is a file named "file" that mount a has created, and that mount b observes.
type writerPlay struct {
	a, b *remoteMount
	h    *client.Handle
}

func (p *writerPlay) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		p.step(step)
	}
	time.Sleep(100 * time.Millisecond) // until queued Txs are applied
}

func (p *writerPlay) step(step string) {
	a, ctx := p.a, p.a.t.Context()
	switch step {
	case "open":
		p.h = a.open(p.h.Ino(), client.Write)
	case "truncate":
		p.h = a.open(p.h.Ino(), client.Write|client.Truncate)
	case "write", "append":
		a.must(p.h.WriteAt(ctx, []byte("data"), 0, step == "append"))
	case "clone":
		source := a.create("source", "data")
		_, err := client.CopyRange(ctx, source, 0, p.h, 0, 4)
		a.must(err)
	case "sync":
		a.must(p.h.Fsync(ctx))
	case "flush":
		a.must(p.h.Flush(ctx))
	case "close":
		a.close(p.h)
	case "refused": // the leader refuses the close
		a.dead.Store(true)
		_ = p.h.Flush(ctx) // it may have nothing to send
		if p.h.Release(ctx) == nil {
			a.t.Fatal("the release has succeeded")
		}
		time.Sleep(10 * time.Second)
	case "pause": // ends between two repetitions of a release
		time.Sleep(fs.UntilTick(time.Second) + 100*time.Millisecond)
	case "allowed":
		a.dead.Store(false)
	case "wait":
		time.Sleep(10 * time.Second)
	case "read":
		a.open(p.h.Ino(), client.Read)
	case "delay":
		p.h.DelayRelease(ctx)
	case "kill":
		p.h.BreakOff("killed")
	case "fail":
		p.h.BreakOff("failed")
	case "rename":
		p.rename("file", "new")
	case "hide":
		p.rename("file", "new.part")
	case "reveal":
		p.rename("new.part", "new")
	case "unmark":
		p.b.commit(&fs.SetXattr{Ino: p.h.Ino(), Name: fs.UnfinishedXattr, Flags: fs.XattrRemove})
	case "remove":
		p.b.commit(&fs.Unlink{Parent: fs.RootIno, Name: "file"})
	case "complete":
		p.b.commit(&fs.Commit{Ino: p.h.Ino(), KeepTimes: true, Close: true})
	case "rewrite":
		h := p.b.open(p.h.Ino(), client.Write|client.Truncate)
		p.b.must(h.WriteAt(ctx, []byte("other"), 0, false))
		p.b.close(h)
	case "suspend":
		a.dead.Store(true)
		a.stall()
	case "resume":
		a.dead.Store(false)
		a.run()
	case "end":
		a.dead.Store(true)
		p.b.commit(&fs.CloseSession{ID: a.Meta().Session()})
	case "restart":
		newRemoteMount(a.t, a.node, "a")
	default:
		a.t.Fatalf("unknown step %q", step)
	}
}

func (p *writerPlay) rename(from, to string) {
	_, err := p.a.Rename(p.a.t.Context(), nil, &fs.Rename{Parent: fs.RootIno, Name: from, NewParent: fs.RootIno, NewName: to})
	p.a.must(err)
}

// reason returns why the file is unfinished, or "". It fails for a mark that is void or listed.
func (p *writerPlay) reason() string {
	b, ctx := p.b, p.b.t.Context()
	mark, err := b.Meta().GetXattr(ctx, p.h.Ino(), fs.UnfinishedXattr)
	if errors.Is(err, fs.KindNoAttr) {
		return ""
	}
	b.must(err)

	attr, err := b.GetAttr(ctx, p.h.Ino())
	b.must(err)
	names, err := b.Meta().ListXattr(ctx, p.h.Ino())
	b.must(err)

	reason, valid := fs.WhyUnfinished(&attr, mark)
	if !valid || len(names) > 0 {
		b.t.Errorf("version %d has the mark %q, and lists %q", attr.DataVersion, mark, names)
	}
	return reason
}

func TestUnfinishedMark(t *testing.T) {
	const ended = "its mount ended while it was being written"
	for _, tt := range []struct {
		steps, reason string
		arrive, ready int // events for each kind of rule
	}{
		{"write close", "", 1, 1},
		{"write kill close", "killed", 1, 1},
		{"kill close", "killed", 1, 1},
		{"write fail kill close", "failed", 1, 1},
		{"write fail write kill close", "killed", 1, 1},
		{"write kill flush write close", "", 1, 1},
		{"write close open kill close", "", 1, 1},
		{"write kill close open close", "killed", 1, 1},
		{"write kill close open append close", "", 2, 2},
		{"kill close truncate close", "", 2, 2}, // an empty file that is written again arrives
		{"write sync kill close wait rewrite", "", 2, 2},
		{"write sync rewrite kill close", "killed", 1, 2}, // the last writer to end decides
		{"write kill close unmark", "", 1, 1},
		{"write kill close rename", "killed", 2, 2},
		{"write kill flush rename close", "killed", 1, 2},
		{"hide write kill close reveal", "", 1, 1},
		{"hide write kill flush reveal close", "", 1, 1},
		{"write rename kill close", "killed", 1, 1},
		{"write kill flush end", ended, 1, 1},
		{"write flush kill flush end", ended, 1, 1},
		{"write flush wait end", ended, 1, 1},
		{"write flush delay wait end", "", 1, 1},
		{"flush delay wait", "", 0, 0},
		{"flush delay wait close", "", 1, 1},
		{"flush delay end", ended, 1, 1},
		{"flush delay open write sync end", ended, 1, 1},
		{"flush delay open write kill close end", ended, 1, 1},
		{"write flush end", "", 1, 1},
		{"flush write end", ended, 1, 1},
		{"write end", ended, 0, 1},
		{"flush write sync end", ended, 1, 1},
		{"append sync end", "", 0, 0},
		{"write close open append sync end", "", 1, 1},
		{"append close truncate end", ended, 1, 2},
		{"append close open write sync end", ended, 1, 2},
		{"append close truncate append sync end", "", 1, 1},
		{"flush clone end", ended, 1, 1},
		{"write close open end", "", 1, 1},
		{"write sync suspend", ended, 0, 1},
		{"write sync suspend unmark end", "", 0, 1},
		{"write sync suspend resume close", "", 1, 2},
		{"flush write sync suspend resume close", "", 1, 2},
		{"write sync refused allowed wait", "", 1, 1},
		{"write sync write refused allowed wait", "its last writes could not be stored", 1, 1},
		{"write sync kill refused allowed wait", "killed", 1, 1},
		{"write sync kill read refused allowed wait", "killed", 1, 1},
		{"write sync kill refused pause allowed open write close wait", "", 1, 1},
		{"append sync append refused allowed wait", "", 0, 0},
	} {
		t.Run(tt.steps, func(t *testing.T) {
			withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
				for name, events := range map[string]fs.EventType{
					"arrive": fs.EventArrive | fs.EventAttrib, "ready": fs.EventArrive | fs.EventReady,
				} {
					on := []fs.Match{{Events: events, Globs: []string{"/file", "/new"}, Not: []string{"/*.part"}, Temporary: 1}}
					b.commit(&fs.PutTrigger{Trigger: fs.Trigger{Name: name, Version: "1", On: on}, Source: []byte("x")})
				}

				p := writerPlay{a, b, a.create("file", "")}
				p.play(tt.steps)

				if got := p.reason(); got != tt.reason {
					t.Errorf("the reason is %q, want %q", got, tt.reason)
				}
				for name, want := range map[string]int{"arrive": tt.arrive, "ready": tt.ready} {
					list, err := b.Meta().Waiting(t.Context(), name, 0, 10, false)
					if len(list) != want || err != nil {
						t.Errorf("%s has %d events, want %d: %v", name, len(list), want, err)
					}
				}
			})
		})
	}
}

// TestFeedReportsEndOfWriting takes each way in which a file can cease to count as being written.
func TestFeedReportsEndOfWriting(t *testing.T) {
	for _, tt := range []struct{ before, last string }{
		{"write flush", "close"},
		{"close open", "close"},
		{"close open", "end"},
		{"close open", "remove"},
		{"write flush", "suspend"},
		{"close open suspend", "end"},
		{"close open suspend", "restart"},
		{"close open restart", "suspend"},
		{"append sync suspend", "complete"},
		{"write sync suspend", "unmark"},
		{"write sync refused", "allowed wait"},
		{"append refused", "allowed wait"},
	} {
		t.Run(tt.before+" "+tt.last, func(t *testing.T) {
			withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				watcher := newRemoteMount(t, a.node, "watcher").Meta()

				p := writerPlay{a, b, a.create("file", "")}
				p.play(tt.before)
				b.seenAsWritten("before", p.h.Ino(), true)
				_, at, err := watcher.Changes(ctx, 0)
				b.must(err)

				p.play(tt.last)
				b.seenAsWritten("afterwards", p.h.Ino(), false)
				changes, _, err := watcher.Changes(ctx, at)
				if !slices.Contains(changes, fs.Change{Ino: p.h.Ino()}) {
					t.Errorf("the feed has %v: %v", changes, err)
				}
			})
		})
	}
}

func TestReleaseRecallsNoLease(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		p := writerPlay{a, b, a.create("file", "data")}
		p.play("flush")
		_, err := b.GetAttr(t.Context(), p.h.Ino())
		b.must(err)
		before := b.gets.Load()

		p.play("close")
		_, err = b.GetAttr(t.Context(), p.h.Ino())
		if more := b.gets.Load() - before; more != 0 || err != nil {
			t.Errorf("the other mount has made %d requests: %v", more, err)
		}
	})
}

func TestOpenNamedRefusesLostName(t *testing.T) {
	for change, op := range map[string]fs.Op{
		"removed":  &fs.Unlink{Parent: fs.RootIno, Name: "file"},
		"moved":    &fs.Rename{Parent: fs.RootIno, Name: "file", NewParent: fs.RootIno, NewName: "done"},
		"replaced": &fs.Rename{Parent: fs.RootIno, Name: "other", NewParent: fs.RootIno, NewName: "file"},
	} {
		for beside, access := range map[string]client.OpenFlags{"reader": client.Read, "writer": client.Write} {
			t.Run(change+" beside a "+beside, func(t *testing.T) {
				withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
					a.close(a.create("other", ""))
					h := a.open(a.close(a.create("file", "data")), access)
					b.commit(op)

					for _, flags := range []client.OpenFlags{client.Write, client.Write | client.Truncate} {
						_, _, err := a.OpenNamed(t.Context(), testcluster.Root, fs.RootIno, "file", h.Ino(), flags)
						if !errors.Is(err, fs.KindNotFound) {
							t.Errorf("an open with flags %d: %v", flags, err)
						}
					}

					a.reads(h, "data")
					b.seenAsWritten("after the refusals", a.close(h), false)
				})
			})
		}
	}
}
