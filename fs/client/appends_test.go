package client_test

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestFullBuffersAreCommittedAtRecordEnds appends more than a file may buffer, beside other mounts.
// They append at the committed size, so that must never be within a record.
func TestFullBuffersAreCommittedAtRecordEnds(t *testing.T) {
	const record = 2<<20 + 1000
	for name, first := range map[string]int{"in one write": 0, "in two writes": 2 << 20} {
		t.Run(name, func(t *testing.T) {
			w, ctx := testcluster.New(t), t.Context()
			w.Client = client.New(client.Options{
				Meta: w.Meta, Stripes: w.Stripes, Clock: w.Clock.Load, Shared: func() bool { return true },
			})
			log := w.Create("log")
			data := make([]byte, record)
			var committed int64
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
				a, err := w.Meta.GetAttr(ctx, log.Ino())
				if err != nil || a.Size%record != 0 {
					t.Fatalf("%d bytes of a record are committed: %v", a.Size%record, err)
				}
				committed = a.Size
			}
			for range 18 * fs.MaxStripe / record {
				check(log.AppendStart(ctx, data[:first]))
				check(log.WriteAt(ctx, data[first:], 0, true))
			}
			if committed == 0 {
				t.Error("nothing was committed")
			}
			check(log.Release(ctx))
		})
	}
}

// TestAppendsAskForNoSize appends as a shell's >> does, and as a program that syncs its log. The
// size that each commit returns serves the next append, until another mount changes it.
func TestAppendsAskForNoSize(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		ctx := t.Context()
		log := a.create("log", "a")
		a.must(log.Fsync(ctx))
		reopenAndAppend := func(m *remoteMount, text string) {
			h := m.open(log.Ino(), client.Write|client.Append)
			m.must(h.WriteAt(ctx, []byte(text), 0, true))
			m.must(h.Flush(ctx))
			m.must(h.Release(ctx))
		}

		before := a.gets.Load()
		for range 3 {
			reopenAndAppend(a, "b")
			a.must(log.WriteAt(ctx, []byte("c"), 0, true))
			a.must(log.Fsync(ctx))
		}
		if n := a.gets.Load() - before; n != 0 {
			t.Errorf("6 appends made %d requests besides their Txs", n)
		}

		reopenAndAppend(b, "d")
		if end, err := log.Seek(ctx, 7, true); end != 8 || err != nil {
			t.Errorf("the file ends at %d after another mount's append, want 8: %v", end, err)
		}
		reopenAndAppend(a, "e")
		got := make([]byte, 20)
		n, err := log.ReadAt(ctx, got, 0)
		if want := "abcbcbcde"; string(got[:n]) != want || err != nil {
			t.Errorf("the log has %q, want %q: %v", got[:n], want, err)
		}
		a.must(log.Release(ctx))
	})
}
