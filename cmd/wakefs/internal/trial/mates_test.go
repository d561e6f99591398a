package trial

import (
	"os"
	"strings"
	"testing"
)

func TestMates(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a.shp", "a.dbf", "b.shp"} {
		if err := os.WriteFile(name, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const lists = `
package main

import (
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	names, _ := c.Glob("/in/*")
	return c.WriteFile("/seen", []byte(strings.Join(names, " ")))
}
`
	const missing = `"b.dbf" is missing, and f would wait for it before it handles "b.shp" (//wake:needs {stem}.dbf); put it there`

	for _, c := range []struct {
		needs string
		o     Options
		want  string
	}{
		{"{stem}.dbf", Options{File: "a.shp", Event: "ready"}, "arrive /in/a.shp done /seen=/in/a.dbf /in/a.shp"},
		{"{stem}.dbf", Options{File: "a.shp", As: "/in/x.shp"}, "arrive /in/x.shp done /seen=/in/x.dbf /in/x.shp"},
		{".", Options{File: "./a.shp", As: "/in/x.shp"}, "arrive /in/x.shp done /seen=/in/a.dbf /in/b.shp /in/x.shp"},
		{"{stem}.dbf", Options{File: "b.shp"}, missing},
		{"{stem}.dbf", Options{File: "."}, missing},
	} {
		calls, err := try(t, c.o, "//wake:on ready /in/*.shp\n//wake:needs "+c.needs+lists)
		if err != nil {
			calls = append(calls, err.Error())
		}
		if got := strings.Join(calls, "\n"); got != c.want {
			t.Errorf("%s with %+v: got %s", c.needs, c.o, got)
		}
	}
}
