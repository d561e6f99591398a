package funcapi

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"Größe\t日本\r\n\uFFFD\n": "Größe\t日本\r\n\uFFFD\n",
		"\x1b[2J\a\b\rx\r":      `\x1b[2J\x07\x08\x0dx\x0d`,
		"\x9b2J\u009b2J\x7f":    `\x9b2J\u009b2J\u007f`,
		"a\u202etxt.exe":        `a\u202etxt.exe`,
	} {
		if got := string(AppendPrintable(nil, []byte(text))); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
		encoded, err := json.Marshal(text)
		if err != nil {
			t.Fatal(err)
		}
		var plain, escaped string
		if err := errors.Join(json.Unmarshal(encoded, &plain), json.Unmarshal(AppendPrintable(nil, encoded), &escaped)); err != nil {
			t.Fatal(err)
		}
		if plain != escaped {
			t.Errorf("as JSON %q becomes %q", plain, escaped)
		}
	}
	e := Entry{Trigger: "a\x1b\nb", Invocation: 1, Path: "\x1b", Node: "\x1b", Error: "\x1b", Output: "\x1b"}
	if text := string(e.AppendText(nil)); strings.Contains(text, "\x1b") || strings.Count(text, "\n") != 3 {
		t.Errorf("an entry is %q", text)
	}
}
