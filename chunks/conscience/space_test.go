package conscience

import "testing"

func TestUsable(t *testing.T) {
	const gb = 1 << 30
	for _, tt := range []struct {
		room  []uint64
		hosts int
		want  uint64
		why   string
	}{
		{nil, 0, 0, "no disk"},
		{[]uint64{5 * gb}, 1, 5 * gb, "one disk has no copy"},
		{[]uint64{5 * gb, 3 * gb}, 1, 3 * gb, "two disks mirror"},
		{[]uint64{6 * gb, 6 * gb, 6 * gb}, 1, 12 * gb, "2+1"},
		{[]uint64{1 * gb, 2 * gb, 4 * gb}, 1, 3 * gb, "2+1 while all have room, then 1+1"},
		{[]uint64{0, 0, 4 * gb}, 1, 0, "the last disk with room has no redundancy"},
		{[]uint64{0, 2 * gb, 4 * gb}, 1, 2 * gb, "two of three"},
		{[]uint64{4 * gb, 4 * gb, 4 * gb, 4 * gb}, 1, 32 * gb / 3, "four disks, three at a time"},
	} {
		if got := Usable(tt.room, tt.hosts); got/(1<<20) != tt.want/(1<<20) {
			t.Errorf("%s: %v hold %.2f GiB, want %.2f", tt.why, tt.room, float64(got)/gb, float64(tt.want)/gb)
		}
	}
}
