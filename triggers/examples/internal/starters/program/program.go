// Runs a program for each file: this one compresses it.
//
//wake:on ready /inbox/**
//wake:allow run gzip
package program

import (
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Handle runs the program, which sees only the files that its arguments name.
func Handle(c *wake.Context, e wake.Event) error {
	// The result keeps the file's subfolder, and is as private as the file.
	result, err := c.Create(path.Join("/outbox", strings.TrimPrefix(e.Path, "/inbox")+".gz"))
	if err != nil {
		return err
	}

	cmd := c.Command("gzip", "--stdout", e.Path)
	cmd.Stdout = result
	return errors.Join(cmd.Run(), result.Close())
}
