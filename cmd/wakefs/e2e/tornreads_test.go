package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestReadsSeeWholeWrites is why a file that is open for writing has direct I/O. Through the page
// cache, a read can see half of a write.
func TestReadsSeeWholeWrites(t *testing.T) {
	const size, rounds = 64 << 10, 3000
	n := startNode(t)
	n.write("file", string(make([]byte, size)))

	f, err := os.OpenFile(filepath.Join(n.mnt, "file"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}

	written := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < rounds && err == nil; i++ {
			_, err = f.WriteAt(bytes.Repeat([]byte{byte(i)}, size), 0)
		}
		written <- err
	}()

	torn := 0
	for block := make([]byte, size); len(written) == 0; {
		if _, err := f.ReadAt(block, 0); err != nil {
			t.Error(err)
			break
		}
		if bytes.Count(block, block[:1]) != size {
			torn++
		}
	}
	if err := <-written; err != nil || torn > 0 {
		t.Errorf("%d reads have seen half of a write: %v", torn, err)
	}

	if err := f.Close(); err != nil {
		t.Error(err)
	}
	n.stop()
}
