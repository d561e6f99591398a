package offsite

import (
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

var origin = time.Date(2026, 1, 1, 0, 7, 0, 0, time.UTC)

func pointAt(after time.Duration) repo.PointInfo {
	return repo.PointInfo{Number: 1 + uint64(after/time.Minute), Taken: origin.Add(after), Stored: origin.Add(after)}
}

// TestThinning checks the gaps that the manual allows, after each day of three months.
func TestThinning(t *testing.T) {
	var points []repo.PointInfo
	for now := time.Duration(0); now < 90*day; now += DefaultEvery {
		points = append(points, pointAt(now))
		if now%day != 5*time.Hour {
			continue
		}
		points, _ = thin(points, DefaultEvery, DefaultKeep)
		ageOf := func(i int) time.Duration { return origin.Add(now).Sub(points[i].Taken) }
		if ageOf(len(points)-1) != 0 || ageOf(0) < min(now, DefaultKeep) || len(points) > 24+48+30 {
			t.Fatalf("after %v, there are %d points, up to %v old", now, len(points), ageOf(0))
		}
		for i := 1; i < len(points); i++ {
			allowed := day
			if ageOf(i) < 6*time.Hour {
				allowed = DefaultEvery
			} else if ageOf(i) < 47*time.Hour {
				allowed = time.Hour
			}
			if gap := ageOf(i-1) - ageOf(i); gap > allowed {
				t.Fatalf("after %v, there is a gap of %v before the age %v", now, gap, ageOf(i))
			}
		}
	}
}

func TestThinningKeepsStateBeforePause(t *testing.T) {
	friday := pointAt(17 * time.Hour)
	points := []repo.PointInfo{pointAt(9 * time.Hour), friday, pointAt(3 * day), pointAt(6 * day)}
	if kept, _ := thin(points, DefaultEvery, DefaultKeep); !slices.Contains(kept, friday) {
		t.Errorf("only %v are kept", kept)
	}
}

func TestOneWrongClockExpiresNothing(t *testing.T) {
	for _, jump := range []time.Duration{-3650 * day, 3650 * day} {
		byNode, byBucket := pointAt(3*time.Hour), pointAt(3*time.Hour)
		byNode.Taken, byBucket.Stored = byNode.Taken.Add(jump), byBucket.Stored.Add(jump)
		for _, last := range []repo.PointInfo{byNode, byBucket} {
			points := []repo.PointInfo{pointAt(0), pointAt(time.Minute), pointAt(time.Hour), last}
			if _, expired := thin(points, DefaultEvery, DefaultKeep); expired != nil {
				t.Errorf("%+v expires %v", last, expired)
			}
		}
	}
}

func TestGraceOfPacks(t *testing.T) {
	var list []unusedPacks
	for _, step := range []struct {
		newest        time.Duration
		unneeded, due []fs.PackID
	}{
		{0, []fs.PackID{1, 2}, nil},
		{30 * day, []fs.PackID{1, 2}, nil}, // they may have been needed until just now
		{31 * day, []fs.PackID{1}, nil},    // a late point needs one
		{36 * day, []fs.PackID{1, 2}, nil},
		{37 * day, []fs.PackID{1, 2}, []fs.PackID{1}},
		{38 * day, []fs.PackID{1, 2}, []fs.PackID{1}}, // the deletion was refused
		{44 * day, []fs.PackID{2}, []fs.PackID{2}},
		{45 * day, nil, nil},
	} {
		var unneeded repo.PackSet
		for _, id := range step.unneeded {
			unneeded.Add(id)
		}
		var due []unusedPacks
		list, due = ageUnused(list, unneeded, pointAt(step.newest), 0)
		var got []fs.PackID
		for _, u := range due {
			got = slices.AppendSeq(got, u.Packs.All)
		}
		if !slices.Equal(got, step.due) {
			t.Errorf("on day %d, %v are due, want %v", step.newest/day, got, step.due)
		}
	}
	if list != nil {
		t.Errorf("%v remain", list)
	}
}
