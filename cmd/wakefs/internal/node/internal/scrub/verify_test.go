package scrub

import (
	"testing"
)

func TestTrustedDigest(t *testing.T) {
	for _, c := range []struct {
		digests  []string // the leader's first
		want     string
		majority bool
	}{
		{[]string{"a"}, "a", true},
		{[]string{"a", "a", "b"}, "a", true},
		{[]string{"a", "b", "b"}, "b", true},
		{[]string{"a", "b"}, "a", false},
		{[]string{"a", "b", "c"}, "a", false},
		{[]string{"a", "", ""}, "a", true},
		{[]string{"a", "", "b"}, "a", false},
		{[]string{"a", "b", "b", "a"}, "a", false},
	} {
		var replicas []*replica
		for _, d := range c.digests {
			replicas = append(replicas, &replica{digest: d})
		}
		if got, majority := trustedDigest(replicas); got != c.want || majority != c.majority {
			t.Errorf("digests %q: got %q (majority %v), want %q (%v)", c.digests, got, majority, c.want, c.majority)
		}
	}
}
