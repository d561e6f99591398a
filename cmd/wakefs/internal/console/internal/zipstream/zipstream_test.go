package zipstream

import (
	"archive/zip"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestZip64 has archive/zip read more entries than 16 bits count, at offsets beyond 32 bits.
func TestZip64(t *testing.T) {
	testkit.Slow(t)
	const entries, hole = 70_000, 1<<32 - 1000
	dir, modified := t.TempDir(), time.Unix(1_700_000_001, 0)
	f, err := os.Create(dir + "/zip")
	check(t, err)
	defer f.Close()
	newSpool := func() (Spool, error) { return os.Create(dir + "/spool") }
	w := NewWriter(io.NewOffsetWriter(f, hole), newSpool)
	w.out.n = hole
	for i := range entries {
		name := fmt.Sprint("é", i)
		check(t, w.Add(Header{name, 0o100640, modified, int64(len(name))}, strings.NewReader(name)))
	}
	onlyListed := Header{Name: "large", Size: 5 << 30}
	check(t, w.list(&entry{Header: onlyListed, packed: 5<<30 + 1, offset: 6 << 30}))
	if cap(w.pending) > 2*maxPending {
		t.Errorf("%d bytes of the directory are in memory", cap(w.pending))
	}
	check(t, w.Finish())
	check(t, w.Close())

	z, err := zip.NewReader(f, int64(w.out.n))
	check(t, err)
	large := z.File[entries]
	if large.UncompressedSize64 != 5<<30 || large.CompressedSize64 != 5<<30+1 {
		t.Errorf("the large entry is %+v", large.FileHeader)
	}
	for _, i := range []int{0, entries / 2, entries - 1} {
		e := z.File[i]
		content, err := iofs.ReadFile(z, e.Name)
		check(t, err)
		if string(content) != fmt.Sprint("é", i) || e.Mode() != 0o640 || !e.Modified.Equal(modified) {
			t.Errorf("entry %d is %+v with %q", i, e.FileHeader, content)
		}
	}
}
