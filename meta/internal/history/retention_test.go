package history

import (
	"slices"
	"testing"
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
		expired := expiredSnapshots(list, int64(now), every)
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
	newest := list[len(list)-1].Num
	now += 100 * day
	if expire(); len(list) != 1 || list[0].Num != newest {
		t.Errorf("after a long time without changes, %d snapshots are left", len(list))
	}
}
