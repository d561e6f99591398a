package meta

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/idalloc"
)

// TestSpeculationCopiesBuffers checks that a caller may reuse its buffers after Propose.
func TestSpeculationCopiesBuffers(t *testing.T) {
	m := openSession(t, memory(t, Options{}), "test")
	s := m.Speculate(fs.SpeculateOptions{Time: 1})
	ino, _, err := s.Alloc(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	data := []byte("before")
	_, err = s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{
		&fs.Create{Parent: fs.RootIno, Name: "f", Ino: ino, Mode: fs.ModeRegular | 0o644},
		&fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: int64(len(data)), Inline: data}}},
	}}, fs.Accepted)
	if err != nil {
		t.Fatal(err)
	}
	copy(data, "after!")
	if _, err := m.Propose(t.Context(), s.Tx(), fs.Committed); err != nil {
		t.Fatal(err)
	}
	_, extents, err := m.Extents(t.Context(), ino, 0, 100)
	if err != nil || len(extents) != 1 || !bytes.Equal(extents[0].Inline, []byte("before")) {
		t.Fatalf("%v, %v", extents, err)
	}
}

// TestSpeculationOfManyFiles allocates more inode numbers in one speculation than one block has.
func TestSpeculationOfManyFiles(t *testing.T) {
	m := openSession(t, memory(t, Options{}), "test")
	s := m.Speculate(fs.SpeculateOptions{Time: 1})
	for i := range idalloc.BlockSize + 10 {
		ino, _, err := s.Alloc(t.Context())
		// Creating all of them would take too long.
		if err == nil && (i < 10 || i > idalloc.BlockSize) {
			_, err = s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.Create{
				Parent: fs.RootIno, Name: fmt.Sprint(i), Ino: ino, Mode: fs.ModeRegular | 0o644,
			}}}, fs.Accepted)
		}
		if err != nil {
			t.Fatalf("file %d: %v", i, err)
		}
	}
	if _, err := m.Propose(t.Context(), s.Tx(), fs.Committed); err != nil {
		t.Fatal(err)
	}
}
