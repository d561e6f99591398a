package state

import (
	"strings"
	"testing"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestGlobs checks that expanded lists of names match the same paths as the original patterns.
func TestGlobs(t *testing.T) {
	testkit.Slow(t)
	r := testkit.Rand(t)
	of := func(n int, parts ...string) string {
		var b strings.Builder
		for range 1 + r.IntN(n) {
			b.WriteString(parts[r.IntN(len(parts))])
		}
		return b.String()
	}
	matched := 0
	for range 100_000 {
		var names []string
		for range 1 + r.IntN(4) {
			names = append(names, of(4, "a", "b", "*a", "?", "[a-b]", "[,]", `\,`, `\{`, "{a,b}", "{,a}b",
				"{a,{b,aa}}b")+of(1, "", "", "/**", "/a", "/**/b"))
		}
		pattern := "/**/{" + strings.Join(names, ",") + "}" + of(1, "", "", "/**")
		path := strings.ReplaceAll("/"+of(6, "a", "b", "/a", "/b", ",", "{"), "//", "/")
		want := doublestar.MatchUnvalidated(pattern, path)
		if want {
			matched++
		}
		if got := anyMatches(globs([]string{pattern}), path); got != want {
			t.Fatalf("%q matches %q: %v as %q, %v as it is", pattern, path, got, alternatives(pattern), want)
		}
	}
	if matched < 1000 {
		t.Errorf("only %d matches", matched)
	}
}
