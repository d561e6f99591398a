package history

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

var keepDaily = defaultRetention.Snapshots

// TestRetention takes a snapshot every 15 minutes for a month, and expires them as it goes.
func TestRetention(t *testing.T) {
	const every = 15 * time.Minute
	var list []state.Hold
	now := time.Duration(0)
	var hours []fs.TxNum
	expire := func() {
		for time.Duration(len(hours)+1)*time.Hour <= now {
			hours = append(hours, list[len(list)-1].Num)
		}
		expired := expiredSnapshots(list, ages{int64(now), hours}, every, keepDaily)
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
	for _, wrong := range []time.Duration{-10000 * day, now + 20*day, now + 1000*day} {
		if expired := expiredSnapshots(list, ages{int64(wrong), hours}, every, keepDaily); len(expired) > 0 {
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

// memoryHost is a state that always leads.
type memoryHost struct {
	Host
	v *kv.Mem
}

func (h memoryHost) Read(f func(kv.Reader) error) error { return f(h.v) }

func (h memoryHost) Commit(_ context.Context, tx *fs.Tx) (fs.Result, error) {
	res, _, err := state.NewMachine().Apply(h.v, tx)
	return res, err
}

// TestHoursAreCounted makes a hold with an absurd date each day, and each under another leader.
func TestHoursAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memoryHost{v: kv.NewMem()}
		err := state.Format(host.v, 1)
		for today := range fs.TxNum(30) {
			k := NewKeeper(host, Config{Clock: func() int64 { return time.Now().UnixNano() }})
			k.term.hourBegan = time.Now()
			var a ages
			for i := 0; i < 48 && err == nil; i++ {
				time.Sleep(30 * time.Minute)
				a, err = k.countHours(t.Context(), today+1, defaultRetention)
			}
			if err != nil {
				t.Fatal(err)
			}
			for made := range today + 1 {
				want := min(time.Duration(today+1-made)*day-time.Hour, keepDaily)
				for _, date := range []int64{0, math.MaxInt64} {
					if age := a.of(&state.Hold{Num: made + 1, Time: date}); age != want {
						t.Fatalf("after day %d, the hold of day %d has the age %v", today, made, age)
					}
				}
			}
		}
	})
}
