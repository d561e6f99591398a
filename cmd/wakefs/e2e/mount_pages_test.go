package e2e

import (
	"bytes"
	"errors"
	"os"
	"sync"
	"testing"
)

// openOnTwoMounts creates a file, and opens it for writing on one mount and for reading on another.
func openOnTwoMounts(t *testing.T, content []byte) (w, r *os.File) {
	n := startNode(t)
	m := n.mount()
	n.write("f", string(content))
	w, err := os.OpenFile(n.path("f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	r, err = os.Open(m.path("f"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return w, r
}

// TestReadersSeeChangeWhileKernelDropsPages: after another mount has appended to a file, several
// threads read its end together. The first makes the kernel drop the file's pages, which takes a
// while. The others must not get the old last page, with zeros up to the new size.
func TestReadersSeeChangeWhileKernelDropsPages(t *testing.T) {
	content := bytes.Repeat([]byte{'x'}, 16<<20)
	w, r := openOnTwoMounts(t, content)
	tail := int64(len(content))
	var want []byte
	for round := range 20 {
		if _, err := r.ReadAt(content, 0); err != nil { // fills the page cache
			t.Fatal(err)
		}
		want = append(want, 'a'+byte(round))
		_, err := w.WriteAt(want, tail)
		if err = errors.Join(err, w.Sync()); err != nil {
			t.Fatal(err)
		}
		var readers sync.WaitGroup
		for range 4 {
			readers.Go(func() {
				got := make([]byte, len(want))
				if _, err := r.ReadAt(got, tail); err != nil || !bytes.Equal(got, want) {
					t.Errorf("round %d: read %q, want %q: %v", round, got, want, err)
				}
			})
		}
		readers.Wait()
	}
}

// TestReaderSeesChangeAfterItsOwnChmod: the kernel learns of another mount's write from the reply
// to a chmod, for which it drops no pages.
func TestReaderSeesChangeAfterItsOwnChmod(t *testing.T) {
	w, r := openOnTwoMounts(t, []byte("old"))
	got := make([]byte, 3)
	if _, err := r.ReadAt(got, 0); err != nil {
		t.Fatal(err)
	}
	_, err := w.WriteAt([]byte("new"), 0)
	if err = errors.Join(err, w.Sync(), r.Chmod(0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := r.ReadAt(got, 0); err != nil || string(got) != "new" {
		t.Errorf("read %q, want \"new\": %v", got, err)
	}
}
