// Appends a row to a table for each file that arrives. The table is as private as all these files.
//
//wake:on ready /inbox/**
package table

import (
	"encoding/csv"
	"errors"
	"strconv"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Handle appends one row. It appears once, even if the call is repeated.
func Handle(c *wake.Context, e wake.Event) error {
	sum, err := c.SHA256(e.Path)
	if err != nil {
		return err
	}
	out, err := c.Append("/tables/arrivals.csv")
	if err != nil {
		return err
	}

	row := []string{e.Time.UTC().Format(time.DateTime), e.Path, strconv.FormatInt(e.Size, 10), sum}
	return errors.Join(csv.NewWriter(out).WriteAll([][]string{row}), out.Close())
}
