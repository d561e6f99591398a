package trust

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
)

// TestSealOnAFullDisk checks that only the first Seal needs space, to save the key.
func TestSealOnAFullDisk(t *testing.T) {
	dir := disk.NewFaulty(disk.NewMem())
	for i, step := range []struct{ full, works bool }{{true, false}, {false, true}, {true, true}} {
		dir.Heal()
		if step.full {
			dir.FullAfter(0)
		}
		a, err := Open(dir, "node", []byte("key"), time.Now)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := a.Seal("keys", nil); (err == nil) != step.works {
			t.Errorf("step %d, %+v: %v", i, step, err)
		}
	}
}
