package client_test

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/client/internal/testcluster"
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
