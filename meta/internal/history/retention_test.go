package history

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/state"
)

// TestRetention takes a snapshot every 15 minutes for a month, and expires them as it goes.
func TestRetention(t *testing.T) {
	const every = 15 * time.Minute
	var list []state.Hold
	now := time.Duration(0)
	expire := func() {
		expired := expiredSnapshots(list, ages{now: int64(now)}, every)
		list = slices.DeleteFunc(list, func(h state.Hold) bool { return slices.Contains(expired, h.Num) })
	}
	for ; now < 30*day; now += every {
		list = append(list, state.Hold{Num: fs.TxNum(now), Time: int64(now)})
		expire()
	}
	for i := 1; i < len(list); i++ {
		age, gap := now-time.Duration(list[i].Time), time.Duration(list[i].Time-list[i-1].Time)
		if gap > day || age < keepHourly-time.Hour && gap > time.Hour || age < keepAll && gap > every {
			t.Errorf("%v ago there is a gap of %v", age, gap)
		}
	}
	if oldest := now - time.Duration(list[0].Time); oldest < keepDaily || oldest > keepDaily+day || len(list) > 24+48+14 {
		t.Errorf("%d snapshots reach back %v", len(list), oldest)
	}
	for _, wrong := range []time.Duration{-30 * maxAge, now + 2*maxAge} {
		if expired := expiredSnapshots(list, ages{now: int64(wrong)}, every); len(expired) > 0 {
			t.Errorf("with a clock that is off by %v, %d snapshots expire", wrong-now, len(expired))
		}
	}
	newest := list[len(list)-1].Num
	now += 100 * day
	expire()
	if len(list) != 1 || list[0].Num != newest {
		t.Errorf("after a long time without changes, %d snapshots are left", len(list))
	}
}

// TestWatch checks that a hold with an absurd time is kept for one to two weeks.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w watch
		for today := range fs.TxNum(30) { // one hold a day
			a := ages{time.Now().UnixNano(), w.advance(today + 1)}
			for made := range today + 1 {
				_, expires := a.of(&state.Hold{Num: made + 1})
				if days := today - made; expires && days < 7 || !expires && days >= 14 {
					t.Fatalf("on day %d, the hold of day %d expires: %v", today, made, expires)
				}
			}
			time.Sleep(day)
		}
	})
}
