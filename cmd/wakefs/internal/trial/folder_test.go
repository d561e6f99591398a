package trial

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestFolderIsOneDelivery(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.Mkdir("run", 0o755), os.WriteFile("run/1", nil, 0o644), os.WriteFile("run/2", nil, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	const lists = `
//wake:settle 10m
package main

import (
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	names, _ := c.Glob(e.Path + "/*")
	return c.WriteFile("/seen", []byte(strings.Join(names, " ")))
}
`
	for _, c := range []struct{ glob, file, want string }{
		{"/in/*/", "run/", "arrive /in/run done /seen=/in/run/1 /in/run/2"},
		{"/in/**/*.d/", "run", "arrive /in/run.d done /seen=/in/run.d/1 /in/run.d/2"},
		{"/in/*/", "run/1", "give a folder as the sample"},
	} {
		calls, err := try(t, Options{File: c.file}, "//wake:on ready "+c.glob+lists)
		if err != nil {
			calls = append(calls, err.Error())
		}
		if len(calls) != 1 || !strings.HasSuffix(calls[0], c.want) {
			t.Errorf("%s with %s: got %q", c.glob, c.file, calls)
		}
	}
}
