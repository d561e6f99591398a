package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestSeveralMounts(t *testing.T) {
	for _, c := range []struct {
		names []string
		want  bool
	}{
		{nil, false},
		{[]string{"mount box:/mnt", "functions", "janitor", "copy box"}, false},
		{[]string{"mount box:/mnt", "mount box:/other"}, true},
		// two machines from one image
		{[]string{"mount box:/mnt", "functions", "mount box:/mnt"}, true},
	} {
		var list []fs.SessionInfo
		for _, n := range c.names {
			list = append(list, fs.SessionInfo{Name: n})
		}
		if got := severalMounts(list, "mount box:/mnt"); got != c.want {
			t.Errorf("%q: %v", c.names, got)
		}
	}
}
