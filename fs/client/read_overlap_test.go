package client

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestReadOfAnExtentWithinAnother(t *testing.T) {
	extents := []fs.Extent{
		{Off: 0, Len: 6, Inline: []byte("theirs")}, {Off: 2, Len: 3, Inline: []byte("own")}, {Off: 5, Len: 4, Inline: []byte("next")},
	}
	dst := make([]byte, 9)
	if err := readExtents(t.Context(), nil, extents, dst, 0); err != nil || string(dst) != "theirsext" {
		t.Errorf("%q, %v", dst, err)
	}
}
