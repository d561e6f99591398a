package trial

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestProgramOfTheFileSystem(t *testing.T) {
	testkit.Slow(t)
	local := filepath.Join(t.TempDir(), "job")
	if err := os.WriteFile(local, []byte("#!/bin/sh\nprintf ran >/tmp/x; cat /tmp/x\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	const source = `//wake:on arrive /in/*
//wake:allow run /tools/job
//wake:allow tcp db.test:5432
//wake:budget scratch=1MiB
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	out, err := c.Command("/tools/job").Output()
	if err != nil {
		return err
	}
	return c.WriteFile("/out", out)
}
`
	o := Options{File: local}
	if _, err := try(t, o, source); err == nil || !strings.Contains(err.Error(), "--allow-run /tools/job=FILE") {
		t.Errorf("without the program: %v", err)
	}
	o.Programs = &Programs{AllowRun: []string{"/tools/job=" + local}}
	if calls, err := try(t, o, source); err != nil || !slices.Equal(calls, []string{"arrive /in/job done /out=ran"}) {
		t.Errorf("%q, %v", calls, err)
	}
}
