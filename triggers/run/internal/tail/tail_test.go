package tail

import (
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	long := strings.Repeat("x", Max)
	for text, want := range map[string]string{
		"":                       "",
		"unfinished":             "",
		"one\ntwo\n":             "two",
		"one\r\ntwo\r\n \n\nthr": "two",
		"frame=1\rframe=2\r":     "frame=2",
		"\r 1%\r 2%":             " 1%",
		"bad \xff\n":             "bad \uFFFD",
		long + "\n":              long,
		long + long + "\n":       long + cutMark,
		long + long + "\nnext\n": "next",
	} {
		var whole, bytewise Line
		whole.Add([]byte(text))
		for i := range len(text) {
			bytewise.Add([]byte{text[i]})
		}
		if whole.String() != want || bytewise.String() != want {
			t.Errorf("%q: %q, and byte by byte %q", text, whole.String(), bytewise.String())
		}
	}
}
