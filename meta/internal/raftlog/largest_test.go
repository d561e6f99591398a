//go:build stress

package raftlog

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestLargestEntryOnSlowLink sends 256 MiB to two followers over 16 Mbit/s.
func TestLargestEntryOnSlowLink(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := startTrio(t)
		c.limitRate(2_000_000, c.followers...)
		began := time.Now()
		c.commit(256 << 20)
		c.await(c.followers...)
		if took := time.Since(began); took > 300*time.Second {
			t.Errorf("it took %v, and the link needs 269 s", took)
		}
	})
}
