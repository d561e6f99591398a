package chain

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestExtend(t *testing.T) {
	for calls, stoppedAfter := range map[string]int{
		"aaaaaaaaaaaa":               8,
		"abababababab":               8,
		"abcdeabcdeabcdeabcde":       16,
		"abcdefghijjjjj":             13,
		"aabcdefghiij":               0, // the first and the last but one take two steps
		"abcdefghbijb":               0,
		"abcdefghijklmnopqrstuvwxyz": 0,
		"abbbcdefghijkl":             0,
	} {
		var stored []string
		all, got := strings.Split(calls, ""), 0
		for i, name := range all {
			stored = Extend(Names(stored), name)
			if !slices.Equal(Names(stored), all[:i+1]) || stored[len(stored)-1] != name {
				t.Fatalf("%s: after %d calls the chain is %q", calls, i+1, stored)
			}
			if len(stored) >= fs.MaxChain {
				got = i + 1
				break
			}
		}
		if got != stoppedAfter {
			t.Errorf("%s: stopped after %d calls, want %d", calls, got, stoppedAfter)
		}
	}
}
