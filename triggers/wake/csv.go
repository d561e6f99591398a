package wake

import (
	"bufio"
	"cmp"
	"io"

	"github.com/wakefs/wakefs/triggers/wake/internal/tabular"
)

// openCSV finds the table in a CSV file, and returns a reader of its rows.
func openCSV(r *bufio.Reader, h tabular.Hints) (_ rowReader, layout tabular.Layout, err error) {
	sample, _, err := sampleOf(r)
	if err != nil {
		return nil, layout, err
	}
	declared, err := tabular.Declared(sample)
	if err != nil && h.Separator == 0 {
		return nil, layout, &badRecord{err}
	}
	h.Separator = cmp.Or(h.Separator, declared)

	above := h.Line - 1
	if declared != 0 {
		above = max(above, 1)
	}
	skipped, err := skipLines(r, above)
	if err != nil {
		return nil, layout, err
	}
	sample, whole, err := sampleOf(r)
	if err != nil {
		return nil, layout, err
	}
	if layout, err = tabular.FindCSV(sample, whole, skipped, h); err != nil {
		return nil, layout, &badRecord{err}
	}

	title, err := skipLines(r, layout.Line-1-skipped)
	return tabular.NewReader(r, skipped+title, layout.Separator, layout.Spaced).Read, layout, err
}

// sampleOf returns the next bytes without consuming them, and whether they reach the end of the
// file.
func sampleOf(r *bufio.Reader) (head []byte, whole bool, err error) {
	head, err = r.Peek(min(sampleSize, r.Size())) // more would hide the end of a small file
	if err == io.EOF {
		return head, true, nil
	}
	return head, false, err
}

// skipLines discards up to n lines, which need not be valid CSV.
func skipLines(r *bufio.Reader, n int) (skipped int, _ error) {
	for skipped < n {
		switch _, err := r.ReadSlice('\n'); err {
		case nil:
			skipped++
		case bufio.ErrBufferFull:
		case io.EOF:
			return skipped, nil
		default:
			return skipped, err
		}
	}
	return skipped, nil
}
