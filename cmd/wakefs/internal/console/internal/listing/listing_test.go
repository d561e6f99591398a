package listing

import (
	"fmt"
	"strings"
	"testing"
)

func TestGo(t *testing.T) {
	got := fmt.Sprint(Go("//wake:on arrive /a\nvar s = `x\ny` // z\n"))
	const want = "[[{directive //wake:on arrive /a}] [{keyword var} {  s = } {string `x}] [{string y`} {  } {comment // z}]]"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// FuzzGo checks that the spans have all of the text.
func FuzzGo(f *testing.F) {
	for _, src := range []string{"", "package a\r\n\r\n/* b\r\n*/", "x := \"open\n'\xff /* open", "\ufefffunc\n\n"} {
		f.Add(src)
	}
	f.Fuzz(func(t *testing.T, src string) {
		var got strings.Builder
		for _, line := range Go(src) {
			for _, span := range line {
				got.WriteString(span.Text)
			}
			got.WriteByte('\n')
		}
		want := strings.ReplaceAll(src, "\r", "")
		if got.String() != want && got.String() != want+"\n" {
			t.Errorf("%q became %q", src, got.String())
		}
	})
}
