package tabular

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"
)

// separators lists the candidate separators, most common first.
const separators = ",;\t|"

// Declared returns the separator that a first line such as sep=; gives, or 0.
func Declared(sample []byte) (rune, error) {
	first, _, _ := bytes.Cut(sample, []byte("\n"))
	first = bytes.Trim(first, "\"\r")
	if len(first) <= 4 || !strings.EqualFold(string(first[:4]), "sep=") {
		return 0, nil
	}

	// A spreadsheet may have padded the line to the width of the table.
	r, _ := utf8.DecodeRune(first[4:])
	if len(bytes.Trim(first[4:], string(r))) > 0 || !IsSeparator(r) {
		return 0, fmt.Errorf("line 1: %.80q is not a valid separator", first[4:])
	}
	return r, nil
}

// IsSeparator reports whether a character can separate fields.
func IsSeparator(r rune) bool { return !strings.ContainsRune("\x00\"\r\n\ufffd", r) }

// FindCSV returns the layout of a CSV file, given a sample that begins after skipped lines. whole
// is set if the sample reaches the end of the file.
func FindCSV(sample []byte, whole bool, skipped int, h Hints) (Layout, error) {
	candidates := separators
	if h.Separator != 0 {
		candidates = string(h.Separator)
	}

	var best, rival *reading
	for _, separator := range candidates {
		h.spaced = spaced(sample, separator)
		r := read(sampleRows(sample, separator, whole, skipped, h.spaced), separator, h)
		switch {
		case len(bytes.Trim(sample, string(separator)+" \r\n")) == 0: // only empty rows
			return r.Layout, nil
		case best == nil, r.rank() > best.rank():
			best, rival = &r, nil
		case r.rank() < best.rank(), r.sure == titled && r.Line > best.Line:
		case r.sure == titled && r.Line < best.Line: // the other reading takes rows for a title
			best, rival = &r, nil
		case r.sure <= irregular && r.Width > best.Width, r.sure > irregular && best.Spaced:
			best, rival = &r, nil
		case r.sure == irregular && r.Width > 1 && best.mayBeProse():
			best, rival = &r, nil
		case r.sure > irregular:
			rival = &r
		}
	}

	if rival != nil {
		return Layout{}, fmt.Errorf("line %d: %.80q could be separated by %q or by %q; add a line such as sep=%c above it, or %s",
			best.Line, strings.Join(best.table[0].Fields, string(best.Separator)), best.Separator, rival.Separator,
			rival.Separator, Set("Separator"))
	}
	return best.Layout, best.doubt
}

// mayBeProse reports whether a table may only be texts that are split at their commas.
func (r *reading) mayBeProse() bool {
	return r.Spaced && r.Width > 1 && (r.doubt != nil || hasSeparator(r.table[0].Fields, r.Separator))
}

// rank orders the readings of a sample. Decimal commas can make a file look regular when it is
// split at them, so it counts first how clean the values are, and only then how regular the rows
// are.
func (r *reading) rank() int { return r.cleanliness()*int(regular+1) + int(r.sure) }

// cleanliness is 2 for a plausible table whose values have no other separator in them, 1 if that
// holds only for its header, and otherwise 0.
func (r *reading) cleanliness() int {
	plausible := r.Width > 1 && (r.sure == regular || 2*misfits(r.table) < len(r.table) && hasNumbersBelow(r.table))
	if !plausible || hasSeparator(r.table[0].Fields, r.Separator) {
		return 0
	}
	for _, row := range r.table {
		if Fits(row.Fields, r.Width) && hasSeparator(row.Fields, r.Separator) {
			return 1
		}
	}
	return 2
}

// hasSeparator reports whether the values of a record hold another separator than own. A comma does
// not count before a space or between digits.
func hasSeparator(record []string, own rune) bool {
	isDigit := func(b byte) bool { return '0' <= b && b <= '9' }
	for _, f := range record {
		for i, c := range f {
			if c == own || !strings.ContainsRune(separators, c) {
				continue
			}
			inside := i > 0 && i+1 < len(f)
			if c != ',' || !inside || f[i+1] != ' ' && !(isDigit(f[i-1]) && isDigit(f[i+1])) {
				return true
			}
		}
	}
	return false
}

// spaced reports whether every separator outside quotes is followed by a space, apart from a few
// before a quote. It is then either punctuation in prose, or the space is part of the separator.
func spaced(sample []byte, comma rune) bool {
	quoted, after := false, false
	spaces, quotes := 0, 0 // after a separator
	for _, c := range string(sample) {
		switch {
		case !after:
		case c == ' ':
			spaces++
		case c == '"':
			quotes++
		default:
			return false
		}
		quoted = quoted != (c == '"')
		after = c == comma && !quoted
	}
	return comma != '\t' && !after && spaces >= 2*quotes
}
