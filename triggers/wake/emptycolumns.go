package wake

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// table opens a CSV file or a sheet of a workbook, and calls read with it. If workbook is set, the
// file must be one.
func (c *Context) table(name string, o TableOptions, workbook bool, read func(*table) error) error {
	logf := func(format string, args ...any) { c.Logf("%s: %s", name, fmt.Sprintf(format, args...)) }

	var empty []int
	scanned := false
	err := c.openTable(name, o, workbook, logf, func(t *table) (err error) {
		if !o.OmitEmptyColumns || len(t.unnamed) == 0 {
			return read(t)
		}
		t.logf = discardLog
		scanned = true
		empty, err = t.emptyColumns()
		return err
	})
	if err != nil || !scanned {
		return err
	}

	// The log already has the remarks about the header.
	return c.openTable(name, o, workbook, discardLog, func(t *table) error {
		t.logf = logf
		t.omitted = empty
		t.columns = without(t.columns, empty)
		return read(t)
	})
}

func discardLog(string, ...any) {}

// emptyColumns reads the rows, and returns the positions of the unnamed columns without a value.
func (t *table) emptyColumns() ([]int, error) {
	empty := t.unnamed
	err := t.eachRecord(func(row []string) error {
		empty = slices.DeleteFunc(empty, func(i int) bool { return !isBlank(row[i]) })
		if len(empty) == 0 {
			return fs.SkipAll
		}
		return nil
	})
	// After a format error, the second reading ends at the same place.
	if err == fs.SkipAll || errors.As(err, new(*badRecord)) {
		err = nil
	}
	return empty, err
}

func isBlank(value string) bool { return strings.TrimSpace(value) == "" }

func blankPositions(values []string) (positions []int) {
	for i, value := range values {
		if isBlank(value) {
			positions = append(positions, i)
		}
	}
	return positions
}

// without deletes the values at the given positions, which are sorted.
func without(values []string, positions []int) []string {
	for _, i := range slices.Backward(positions) {
		values = slices.Delete(values, i, i+1)
	}
	return values
}
