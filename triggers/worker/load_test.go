package worker

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
)

// TestLoad checks that a script that fails to load reports why, with the line, and that one that
// loads is ready for events.
func TestLoad(t *testing.T) {
	const head = "//wake:on arrive /**\n//wake:budget cpu=300ms\npackage main\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n"
	const handle = "func Handle(c *wake.Context, e wake.Event) error { c.Log(n); return nil }\n"
	pool := newPool(t)
	for _, tt := range []struct {
		name, src string
		result    Result
		reason    string
	}{
		{"good", "var n = 1\n" + handle, Succeeded, ""},
		{
			"panic", "var n = f(nil)\n" + handle + "func f(m map[int]int) int {\n\tm[1] = 2\n\treturn 1\n}\n", Broken,
			"test.go:8: panic: assignment to entry in nil map\n\ttest.go:8: in f\n",
		},
		{"endless", "var n = f()\n" + handle + "func f() int { for {} }\n", Exceeded, "cpu budget of 300ms exceeded"},
	} {
		out, err := pool.Load(t.Context(), compile(t, head+tt.src))
		if err != nil || out.Result != tt.result || !strings.HasPrefix(out.Reason, tt.reason) {
			t.Errorf("%s: %v, %+v; want %v, %q", tt.name, err, out, tt.result, tt.reason)
		}
	}
	prog := compile(t, head+"var n = 1\n"+handle)
	if out, err := pool.Invoke(t.Context(), prog, fileEvent, 1, prog.Spec.Budget, testhost.New(nil)); err != nil ||
		out.Output != "1\n" {
		t.Errorf("%v, %+v", err, out)
	}
}
