package segment

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// TestTimeReadOnARealDisk checks the alignment that the kernel asks of direct reads.
func TestTimeReadOnARealDisk(t *testing.T) {
	d, err := disk.OpenReal(t.TempDir())
	check(t, err)
	defer d.Close()
	s := openStore(t, d, small)
	defer func() { check(t, s.Close()) }()

	f, err := d.OpenFile(formatFile, disk.Direct)
	if fs.KindOf(err) == fs.KindInvalid {
		t.Skip("the file system of the temporary folder has no O_DIRECT")
	}
	check(t, err)
	check(t, f.Close())

	for i := range readStride + 2 {
		put(t, s, i, 100)
	}
	var next fs.ShardAddr
	for _, want := range []fs.ShardAddr{at(readStride - 1), at(readStride + 1), at(0)} {
		_, next, err = s.TimeRead(ctx, next)
		check(t, err)
		if next != want {
			t.Fatalf("it has read %v, want %v", next, want)
		}
	}
}
