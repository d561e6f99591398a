package host

import "testing"

func TestRepeatedLine(t *testing.T) {
	for text, want := range map[string]string{
		"a\nb\n":     "b\n",
		"a\r\nb\r\n": "b\r\n",
		"a\nb":       "\nb",
		"a":          "\na",
		"a\nb\n\n":   "b\n\n",
		"\n":         "\n",
	} {
		if got := string(repeatedLine([]byte(text))); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
