package plain

import (
	"iter"
	"slices"
	"strings"
	"testing"
)

func TestBatchesHaveThePiecesOfTheIterators(t *testing.T) {
	for name, c := range map[string]struct {
		batches  func(s, sep string) ([]string, string, string, int)
		iterator func(s, sep string) iter.Seq[string]
	}{
		"SplitSeq":      {SplitSeq, strings.SplitSeq},
		"SplitAfterSeq": {SplitAfterSeq, strings.SplitAfterSeq},
		"Lines":         {Lines, func(s, _ string) iter.Seq[string] { return strings.Lines(s) }},
		"FieldsSeq":     {FieldsSeq, func(s, _ string) iter.Seq[string] { return strings.FieldsSeq(s) }},
	} {
		for _, unit := range []string{"a", " ", "é\u2003", "\x80", "aaa\n\xff", "a line of some length\n"} {
			for _, n := range []int{0, 1, batchPieces - 1, batchPieces, batchPieces + 1, 2 * batchPieces, batchBytes + 1} {
				for _, sep := range []string{"", "\n", "aa"} {
					text := strings.Repeat(unit, n)

					got, rest, _, _ := c.batches(text, sep)
					for rest != "" {
						var batch []string
						batch, rest, _, _ = c.batches(rest, sep)
						got = append(got, batch...)
					}

					if want := slices.Collect(c.iterator(text, sep)); !slices.Equal(got, want) {
						t.Errorf("%s(%d times %q, %q) has %d pieces, want %d", name, n, unit, sep, len(got), len(want))
					}
				}
			}
		}
	}
}
