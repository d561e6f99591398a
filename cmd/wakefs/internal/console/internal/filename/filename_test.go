package filename

import "testing"

func TestOrder(t *testing.T) {
	list := []string{
		".hidden", "0", "2", "010", "99999999999999999999999", "a", "Ärger", "b2x", "B10", "日本",
	}
	for i := 1; i < len(list); i++ {
		if Key(list[i-1]) >= Key(list[i]) {
			t.Errorf("%q does not come before %q", list[i-1], list[i])
		}
	}
}

func TestMatcher(t *testing.T) {
	const name = "Re\u0301sume\u0301 [2026].PDF" // as macOS stores it
	for query, want := range map[string]bool{
		"résumé": true, "2026 resume": true, "[2026]": true, "*.pdf": true, "r*20*f": true,
		"resume 2025": false, "*.pd": false, "sum*": false, "*pdf*pdf": false, "?": false,
	} {
		if got := Matcher(query)(name); got != want {
			t.Errorf("%q matches: %v", query, got)
		}
	}
}
