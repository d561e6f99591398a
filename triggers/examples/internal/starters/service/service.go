// Sends each file to a web service. Put its address in both places.
//
//wake:on ready /inbox/**
//wake:allow http https://example.com/files
package service

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Handle posts one file. A request may be repeated, and then has the same key.
func Handle(c *wake.Context, e wake.Event) error {
	data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}

	header := map[string]string{"Idempotency-Key": c.Key()}
	res, err := c.HTTP(wake.Request{Method: "POST", URL: "https://example.com/files", Header: header, Body: data})
	if err != nil {
		return err
	}
	if res.Status/100 != 2 {
		return fmt.Errorf("the service says %d: %.200s", res.Status, res.Body)
	}
	return nil
}
