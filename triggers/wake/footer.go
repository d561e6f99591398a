package wake

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake/internal/tabular"
)

// maxHeld is the number of records that are held back because they may be a footer.
const maxHeld = 100

// take returns the next record that is neither empty nor part of a footer. Only the end of the file
// shows what is a footer, so it reads ahead.
func (t *table) take() (tabular.Row, error) {
	for gap := false; len(t.ahead) <= t.footerRows || t.mayBeInFooter(); {
		row, err := t.read()
		if err == io.EOF && len(t.ahead) > t.footerRows && !t.dropFooter() {
			break
		}
		if err != nil && !isMalformed(err) {
			return row, err
		}

		row.Gap = row.Gap || gap
		mayBeEmpty := max(len(row.Fields), t.width) > 1 || t.footerRows > 0 // otherwise "" is a value
		gap = err == nil && mayBeEmpty && tabular.Filled(row.Fields) == 0
		if !gap {
			t.ahead = append(t.ahead, record{row, err})
		}
	}

	next := t.ahead[0]
	t.ahead = slices.Delete(t.ahead, 0, 1)
	return next.Row, next.err
}

// mayBeInFooter reports whether the records that were read ahead follow an empty row, and end with
// one that could belong to a footer.
func (t *table) mayBeInFooter() bool {
	if t.footerRows > 0 || !t.ahead[0].Gap || len(t.ahead) > maxHeld {
		return false
	}
	last := t.ahead[len(t.ahead)-1]
	return last.err == nil && (tabular.Filled(last.Fields) <= 2 || t.isUnlikeRows(last.Fields) || tabular.IsComment(last.Fields))
}

// isUnlikeRows reports whether a record is a total, has one or two values where most rows have
// more, or has a text in the first column, where the rows have none.
func (t *table) isUnlikeRows(fields []string) bool {
	values := tabular.Filled(fields)
	if t.rows == 0 {
		return values < min(t.width, 2) && tabular.StartsWithText(fields)
	}
	isLabel := !t.labeled && tabular.StartsWithText(fields[:1])
	return tabular.IsTotal(cmp.Or(fields...)) || values < min(t.filled.Usual(), 3) || isLabel
}

// dropFooter reports whether the records that were read ahead, which end the file, are not
// delivered. Remarks that are too short to be rows are skipped. Those that a spreadsheet has filled
// up with empty cells cannot be told from rows, and are an error.
func (t *table) dropFooter() bool {
	remarks, padded := 0, 0
	for _, r := range t.ahead {
		isSparse := tabular.Filled(r.Fields) < cmp.Or(t.filled.Usual(), t.width)
		switch fits := tabular.Fits(r.Fields, t.width); {
		case fits && t.isUnlikeRows(r.Fields):
			padded++
		case !fits && (isSparse && tabular.IsRemark(r.Fields, t.width) || tabular.IsComment(r.Fields)):
			remarks++
		}
	}

	lines, first := len(t.ahead), t.ahead[0].Line
	mayBeList := t.width == 2 && lines >= t.rows || t.rows == 0 && lines > 1 // below its labels
	switch {
	case remarks == lines && lines <= tabular.MaxFooter && !t.spaced && !mayBeList:
		t.logf("the footer from line %d on is skipped", first)
	case 2*padded >= lines:
		t.reject(fmt.Errorf("line %d could be a row or begin a footer; remove the footer, or else the empty row above it", first),
			"if all files have such a footer, "+tabular.Set("FooterRows"))
	default:
		return false
	}
	t.ahead = nil
	return true
}
