package diagnosis

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestRemarks(t *testing.T) {
	for _, c := range []struct {
		name  string
		set   func(*Facts)
		kinds string
		text  string // part of the first remark
	}{
		{"the default", func(*Facts) {}, "", ""},
		{"a shared device", func(f *Facts) { f.SharedDevices = [][]string{{"/a", "/b"}} }, "shared-device", "/a, /b"},
		{"a little unusable space", func(f *Facts) { f.Data.Unusable = map[string]uint64{"id1": 10} }, "", ""},
		{"much unusable space", func(f *Facts) {
			f.Data.Unusable = map[string]uint64{"id0": 1, "id1": 50}
		}, "unusable-space", "most of it on node vm (10.0.0.1:7400)"},
		{"two failures of three nodes", func(f *Facts) {
			f.Data.Setting.Failures, f.Data.Target = 2, fs.Tolerance{Disks: 2, Nodes: 2}
		}, "capped", "it takes 5 nodes that can vote"},
		{"no zones", func(f *Facts) {
			f.Data.Setting.Against = fs.ZoneDomain
		}, "capped capped no-zone no-zone no-zone", "it takes 2 zones"},
	} {
		f := cluster("leads votes votes")
		f.Data.Raw = 100
		c.set(&f)
		var kinds []string
		remarks := Remarks(f)
		for _, r := range remarks {
			kinds = append(kinds, r.Kind)
		}
		if got := strings.Join(kinds, " "); got != c.kinds || got != "" && !strings.Contains(remarks[0].String(), c.text) {
			t.Errorf("%s: got %q", c.name, remarks)
		}
		if problems := Problems(f); len(problems) > 0 {
			t.Errorf("%s: not healthy: %q", c.name, problems)
		}
	}
}
