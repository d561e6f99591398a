package tabular

import (
	"bytes"
	"encoding/csv"
	"strings"
)

// BareQuote reports whether err is about a quote inside an unquoted value of a single-line record.
// SplitLine can parse such a record.
func BareQuote(err error) bool {
	parse, ok := err.(*csv.ParseError)
	return ok && parse.Err == csv.ErrBareQuote && parse.StartLine == parse.Line
}

// SplitLine splits a line that has quotes inside unquoted values, as in 5" pipe,2. It returns nil
// if the line is malformed in another way.
func SplitLine(text []byte, comma rune, trim bool) (fields []string) {
	for rest, more := strings.TrimRight(string(text), "\r\n"), true; more; {
		if trim {
			rest = strings.TrimLeft(rest, " \t")
		}
		value := ""
		if quoted, ok := strings.CutPrefix(rest, `"`); ok {
			end := 0
			for end < len(quoted) && (quoted[end] != '"' || strings.HasPrefix(quoted[end:], `""`)) {
				if quoted[end] == '"' {
					end++
				}
				end++
			}
			if end == len(quoted) {
				return nil
			}
			value, rest = strings.ReplaceAll(quoted[:end], `""`, `"`), quoted[end+1:]
			if rest != "" && !strings.HasPrefix(rest, string(comma)) {
				return nil
			}
			_, rest, more = strings.Cut(rest, string(comma))
		} else {
			value, rest, more = strings.Cut(rest, string(comma))
		}
		fields = append(fields, value)
	}
	return fields
}

// sampleRows reads the first records of a sample, stopping at a malformed one. skipped is the
// number of lines above the sample.
func sampleRows(sample []byte, comma rune, whole bool, skipped int) []Row {
	in := csv.NewReader(bytes.NewReader(sample))
	in.Comma, in.FieldsPerRecord, in.TrimLeadingSpace = comma, -1, spaced(sample, comma)
	var rows []Row
	gap := false
	for len(rows) < SampledRows {
		if rest := bytes.TrimPrefix(sample[in.InputOffset():], []byte("\r")); bytes.HasPrefix(rest, []byte("\n")) {
			gap = true
		}
		start := in.InputOffset()
		fields, err := in.Read()
		line := 0
		if BareQuote(err) {
			fields = SplitLine(bytes.TrimLeft(sample[start:in.InputOffset()], "\r\n"), comma,
				in.TrimLeadingSpace)
			if fields != nil {
				line, err = err.(*csv.ParseError).Line, nil
			}
		} else if err == nil {
			line, _ = in.FieldPos(0)
		}
		// the last record may be truncated
		if err != nil || !whole && in.InputOffset() == int64(len(sample)) {
			break
		}
		if len(fields) > 1 && Filled(fields) == 0 {
			gap = true
			continue
		}
		rows = append(rows, Row{fields, line + skipped, gap})
		gap = false
	}
	return rows
}
