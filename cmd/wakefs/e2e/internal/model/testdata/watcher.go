// The function that logs the arrivals in each world. Its rule has rename, so that a content
// that it has logged arrives again.
//
//wake:on arrive,rename,folder /w*/** /flush/*
//wake:order trigger
//wake:history off
package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	if e.Type == wake.Rename {
		return nil
	}
	world := strings.Split(e.Path, "/")[1]
	if world == "flush" {
		world, _, _ = strings.Cut(e.Name, ".")
	}
	log, err := c.Append("/events/" + world)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(log, e.Ino, e.Path)
	return errors.Join(err, log.Close())
}
