package wake_test

import (
	"fmt"
	"io/fs"
	"slices"
	"testing"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/wake"
)

// listingHost has one folder, and counts the entries that it returns.
type listingHost struct {
	wake.Host
	names  []string // sorted
	listed int
}

func (h *listingHost) Stat(string, bool) (wake.Attr, error) { return wake.Attr{Mode: fs.ModeDir}, nil }

func (h *listingHost) ReadDir(_, after string, limit int) (page []wake.Attr, _ error) {
	for _, name := range h.names {
		if name > after && len(page) < limit {
			page = append(page, wake.Attr{Name: name})
		}
	}
	h.listed += len(page)
	return page, nil
}

func TestGlobListsOnlyItsPrefix(t *testing.T) {
	h := &listingHost{names: []string{"\x01", "1", "1*", "1\xff\xff", "2", "2\xe9", "é", "éa"}}
	for i := range 20_000 {
		h.names = append(h.names, fmt.Sprintf("%05d", i))
	}
	slices.Sort(h.names)

	for pattern, maxListed := range map[string]int{
		"0001*": 1000, "1234?": 1000, "12*": 2000, "2*": 1000, "é*": 1000, "\x01*": 1000, "x*": 1000, "2\xe9*": 1000,
		"0700{1,2}*": 2000, "123[0-4]*": 1000, "1*": 11_000, `1\**`: 11_000, "*7": len(h.names),
	} {
		var want []string
		for _, name := range h.names {
			if doublestar.MatchUnvalidated(pattern, name) {
				want = append(want, "/in/"+name)
			}
		}
		h.listed = 0
		got, err := wake.NewContext(h, wake.Invocation{}).Glob("/in/" + pattern)
		if err != nil || !slices.Equal(got, want) || h.listed > maxListed {
			t.Errorf("Glob(%q) has %d of %d paths, and has listed %d entries: %v", pattern, len(got), len(want), h.listed, err)
		}
	}
}
