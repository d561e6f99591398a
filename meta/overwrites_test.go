package meta

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestMoveBeneathSpeculation moves the inline data of a file that a speculation has written to.
func TestMoveBeneathSpeculation(t *testing.T) {
	const stored = "aaaabbbbcccc"
	inline := func(off int64, data string) []fs.Extent {
		return []fs.Extent{{Off: off, Len: int64(len(data)), Inline: []byte(data)}}
	}
	for name, c := range map[string]struct {
		write    func(fs.Ino) fs.Op
		want     string
		relocate bool
		extents  int // after the move
	}{
		"append": {want: stored + "X", extents: 1, write: func(ino fs.Ino) fs.Op {
			return &fs.Commit{Ino: ino, Append: true, Extents: inline(0, "X")}
		}},
		"overwrite": {want: "aXaabbbbcccc", extents: 3, write: func(ino fs.Ino) fs.Op {
			return &fs.Commit{Ino: ino, Extents: inline(1, "X")}
		}},
		"punch": {want: "a.aabbbbcccc", extents: 3, write: func(ino fs.Ino) fs.Op {
			return &fs.Punch{Ino: ino, Off: 1, Len: 1}
		}},
		"clone": {want: "acaabbbbcccc", extents: 3, write: func(ino fs.Ino) fs.Op {
			return &fs.Clone{Src: ino, SrcOff: 8, Dst: ino, DstOff: 1, Len: 1}
		}},
		"compaction": {want: "aXaabbbbcccc", relocate: true, extents: 3, write: func(ino fs.Ino) fs.Op {
			return &fs.Commit{Ino: ino, Extents: inline(1, "X")}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, n := t.Context(), memory(t, Options{})
			m := openSession(t, n, "test")
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			propose := func(m fs.Meta, ops ...fs.Op) error {
				_, err := m.Propose(ctx, &fs.Tx{Ops: ops}, fs.Committed)
				return err
			}
			ino, id, err := m.Alloc(ctx)
			must(err)
			check := func(m fs.Meta) {
				t.Helper()
				a, extents, err := m.Extents(ctx, ino, 0, 100)
				must(err)
				got := []byte("............."[:a.Size])
				for _, e := range extents {
					if e.Inline == nil {
						e.Inline = []byte(stored[e.StripeOff:][:e.Len])
					}
					copy(got[e.Off:], e.Inline)
				}
				if string(got) != c.want {
					t.Errorf("the file has %q, want %q", got, c.want)
				}
			}

			must(propose(m, &fs.Create{Parent: fs.RootIno, Name: "f", Ino: ino, Mode: fs.ModeRegular | 0o644}))
			stripes := []fs.Stripe{{ID: id, PG: 1, Len: uint32(len(stored))}}
			move := &fs.Move{To: id, Stripes: stripes}
			for off := int64(0); off < 12; off += 4 {
				must(propose(m, &fs.Commit{Ino: ino, Extents: inline(off, stored[off:][:4])}))
				record := fs.InlineRecord{InlineKey: fs.InlineKey{Ino: ino, Off: off}, Data: []byte(stored[off:][:4])}
				move.Inline = append(move.Inline, record.CopiedTo(uint32(off)))
			}

			s := m.Speculate(fs.SpeculateOptions{Time: 1})
			before, err := s.GetAttr(ctx, ino)
			must(err)
			must(propose(s, c.write(ino)))
			if c.relocate {
				whole := []fs.Extent{{Len: 12, PG: 1, Stripe: id, StripeLen: 12}}
				err := propose(m, &fs.Relocate{Ino: ino, IfData: before.DataVersion, Extents: whole, Stripes: stripes})
				if fs.KindOf(err) != fs.KindConflict {
					t.Errorf("got %v, want a conflict", err)
				}
			} else {
				must(propose(m, move))
			}
			if _, list, err := m.Extents(ctx, ino, 0, 100); err != nil || len(list) != c.extents {
				t.Errorf("%d extents, want %d: %v", len(list), c.extents, err)
			}
			check(s)

			_, err = m.Propose(ctx, s.Tx(), fs.Committed)
			must(err)
			check(m)
			must(s.Close(ctx))
			n.proposer.Lock()
			defer n.proposer.Unlock()
			if n.isOverwrittenLocked(ino) {
				t.Error("a closed speculation still keeps the file's extents apart")
			}
		})
	}
}
