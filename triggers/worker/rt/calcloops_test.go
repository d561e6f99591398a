package rt

import "testing"

func TestBackoff(t *testing.T) {
	for _, tt := range []struct {
		name              string
		completed, undone int64
		want              int
	}{
		{"a long loop", 100_000, 10, 0},
		{"short runs that pay", 300, 10, 0},
		{"a short loop", 20, 3, maxWait},
		{"every fifth long iteration is repeated", 20_000, 5000, maxWait},
		{"every fiftieth is", 250_000, 5000, 0},
	} {
		for _, before := range []int64{0, maxWait} {
			var b backoff
			b.wait.Store(before)

			wait := 0
			for range 20 {
				wait = b.next(tt.completed, tt.undone)
			}
			if wait != tt.want {
				t.Errorf("%s: from %d on, it waits for %d iterations, want %d", tt.name, before, wait, tt.want)
			}
		}
	}
}
