package mounts

import (
	"errors"
	"os"
	"strings"
	"time"
)

// Archiver is the function that must be deployed if all nodes run the current release.
const Archiver = `//wake:on ready /work/scans/*
//wake:settle 1s
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	archive, err := c.Append("/work/archive/" + e.Name)
	if err != nil {
		return err
	}
	_, err = archive.Write(data)
	return errors.Join(err, archive.Close(), c.Remove(e.Path))
}
`

// scanner writes a first page and closes the file. It opens it again at once, and adds pages for
// longer than Archiver waits.
var scanner = workload{
	name: "settle", pace: 5 * time.Second, holds: true, judge: judgeScans,
	start: func(w *worker) (step, error) { return w.scan, nil },
}

func (r record) page() string { return strings.Repeat(r.token(), 20) }

func (w *worker) scan(r *record) error {
	r.File = "scans/" + r.token()
	if err := os.WriteFile(w.path(r.File), []byte(r.page()), 0o644); err != nil {
		return err
	}
	r.Pages = 1
	f, err := os.OpenFile(w.path(r.File), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(w.addPages(r, f), f.Close())
}

func (w *worker) addPages(r *record, f *os.File) error {
	for range 4 {
		if _, err := f.WriteString(r.page()); err != nil {
			return err
		}
		r.Pages++
		w.hold()
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}

// AwaitArchives waits for the function to take all scans. The judge reports those that it leaves.
func (a *Agent) AwaitArchives(None, *None) error {
	for began := time.Now(); time.Since(began) < a.config.Patience; time.Sleep(250 * time.Millisecond) {
		left, err := os.ReadDir(a.path("scans"))
		if err != nil || len(left) == 0 {
			return err
		}
	}
	return nil
}

func judgeScans(t *trial, records []record) {
	for _, r := range records {
		if !r.acknowledged() {
			continue
		}
		if exists(t.Final(r.File)) {
			t.broken("each scan is archived", "%v was left", r)
			continue
		}
		want := strings.Repeat(r.page(), r.Pages)
		if got := t.content("archive/" + r.token()); got != want {
			t.broken("archives are whole", "%v wrote %d bytes, and its archive has %d", r, len(want), len(got))
		}
	}
}
