package meta

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/history"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// TestRetentionIsASetting keeps history that is 20 days old, until the retention is shortened.
func TestRetentionIsASetting(t *testing.T) {
	const day = 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, 10000*time.Hour)
		h.must(h.SetRetention(t.Context(), Retention{Records: 30 * day, Snapshots: 30 * day}))
		// Release 0.10.0 stored this note with such a retention. It must not stop the expiry.
		h.propose(&fs.PutNote{Name: history.FrozenNote, Value: []byte("for releases without a setting for the retention")})
		h.must(h.SetHistory(t.Context(), fs.HistoryOn, 0))
		h.write("f")
		for _, op := range []fs.Op{&fs.Snapshot{}, &fs.Unlink{Parent: fs.RootIno, Name: "f"}, &fs.Snapshot{}} {
			_, err := h.m.Propose(t.Context(), &fs.Tx{Time: time.Now().Add(-20 * day).UnixNano(), Ops: []fs.Op{op}}, fs.Committed)
			h.must(err)
		}
		synctest.Wait()
		c, err := readApplied(h.Node, state.GetCounters)
		h.must(err)
		h.propose(&fs.PutNote{Name: history.HoursNote, Value: bytes.Repeat(fs.AppendUint(nil, c.History.TxNum), 20*24)})

		expect := func(records uint64, snapshots int) {
			t.Helper()
			time.Sleep(time.Hour + 2*time.Minute) // the leader notes another hour
			if r := h.report(); r.Records != records || len(r.Snapshots) != snapshots {
				t.Fatalf("%+v", r)
			}
		}
		expect(1, 2)

		for keep, want := range map[Retention]Expiry{
			{Records: 21 * day, Snapshots: 21 * day}: {},
			{Records: 19 * day, Snapshots: 21 * day}: {Records: 1},
			{Records: 21 * day, Snapshots: 19 * day}: {Snapshots: 1},
		} {
			if got, err := h.Expiring(t.Context(), keep); got != want || err != nil {
				t.Errorf("%+v would delete %+v, want %+v: %v", keep, got, want, err)
			}
		}
		if err := h.SetRetention(t.Context(), Retention{Records: time.Minute, Snapshots: day}); fs.KindOf(err) != fs.KindInvalid {
			t.Errorf("a retention of a minute: %v", err)
		}

		h.must(h.SetRetention(t.Context(), Retention{Records: 19 * day, Snapshots: 21 * day}))
		expect(0, 2)
		h.must(h.SetRetention(t.Context(), Retention{Records: day, Snapshots: day}))
		expect(0, 1)
	})
}
