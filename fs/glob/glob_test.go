package glob

import (
	"strings"
	"testing"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestSetAgreesWithDoublestar(t *testing.T) {
	r := testkit.Rand(t)
	of := func(n int, parts ...string) string {
		var b strings.Builder
		for range 1 + r.IntN(n) {
			b.WriteString(parts[r.IntN(len(parts))])
		}
		return b.String()
	}

	matched := 0
	for range 30_000 {
		name := of(4, "a", "b", ".", "é", "*a", "b*.", "?", "[a-b]", "[aB]", "[!a/]", "[a-]", "[*]", `\*`, "{a,b.}")
		pattern := "/**/" + name + of(1, "", "", "/**", "/a", "/**/b")
		if r.IntN(8) == 0 {
			pattern = "/**/{" + strings.Repeat("x,", r.IntN(100)) + name + ",*a.}" + of(1, "", "/**")
		}
		path := "/" + of(5, "a", "b", "B", ".", "-", "*", "é", "a/a", "b/b")

		want := doublestar.MatchUnvalidated(pattern, path)
		if want {
			matched++
		}
		if got := Compile(pattern).Matches(path); got != want {
			t.Fatalf("%q matches %q: %v, want %v", pattern, path, got, want)
		}
	}
	if matched < 300 {
		t.Errorf("only %d matches", matched)
	}
}
