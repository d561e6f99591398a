package funcapi

import (
	"fmt"
	"unicode"
	"unicode/utf8"
)

// AppendPrintable appends text with everything escaped that a terminal could interpret. Control
// characters, bidirectional overrides and bytes that are not UTF-8 become escapes such as \x1b and
// \u009b; tabs and line ends (\n, \r\n) stay. JSON keeps its meaning.
func AppendPrintable(b, text []byte) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '\t' || r == '\n' || r == '\r' && len(text) > 1 && text[1] == '\n':
			b = append(b, text[0])
		case r < ' ' || r == utf8.RuneError && size == 1:
			b = fmt.Appendf(b, `\x%02x`, text[0])
		case unicode.IsControl(r) || r >= '\u202a' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069':
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = append(b, text[:size]...)
		}
		text = text[size:]
	}
	return b
}
