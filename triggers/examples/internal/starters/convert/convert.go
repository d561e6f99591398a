// Converts each text file: this one writes it in capitals.
//
//wake:on ready /inbox/**/*.txt
package convert

import (
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Handle converts one file.
func Handle(c *wake.Context, e wake.Event) error {
	text, err := c.ReadText(e.Path)
	if err != nil {
		return err
	}
	if strings.TrimSpace(text) == "" {
		return c.Reject(e, "it has no text; send it again")
	}

	// The result keeps the file's subfolder, and is as private as the file.
	result := path.Join("/outbox", strings.TrimPrefix(e.Path, "/inbox"))
	return c.WriteFile(result, []byte(strings.ToUpper(text)))
}
