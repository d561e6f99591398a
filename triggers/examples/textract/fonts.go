package textract

import (
	"bytes"
	"strings"
	"unicode/utf16"
)

// A font maps character codes to text.
type font struct {
	guessed bool // it has its own codes, but no table
	width   int  // bytes per code
	text    map[string]string
}

// decode converts a string in this font to text. A nil font decodes as Latin-1.
func (f *font) decode(s string) string {
	if f == nil {
		return latin1(s)
	}
	var out strings.Builder
	for ; len(s) >= f.width; s = s[f.width:] {
		text, ok := f.text[s[:f.width]]
		if !ok && f.width == 1 {
			text = latin1(s[:1])
		}
		out.WriteString(text)
	}
	return out.String()
}

// readFont parses a ToUnicode table.
func readFont(table []byte) *font {
	f := &font{width: 2, text: map[string]string{}}
	for _, section := range mapped.FindAllSubmatch(table, -1) {
		codes := code.FindAllString(string(section[2]), -1)
		for len(codes) >= 2 {
			from, to := unhex(codes[0]), unhex(codes[0])
			codes = codes[1:]
			if string(section[1]) == "range" {
				to = unhex(codes[0])
				codes = codes[1:]
			}
			if len(codes) == 0 || len(from) < 1 || len(from) > 2 || len(to) != len(from) {
				break
			}
			f.width = len(from)
			list := codes[0] == "["
			if list {
				codes = codes[1:]
			}
			var text []rune
			if len(codes) > 0 {
				text = utf16be(unhex(codes[0]))
			}
			for c := value(from); c <= value(to) && len(codes) > 0 && codes[0] != "]"; c++ {
				key := string([]byte{byte(c >> 8), byte(c)})
				f.text[key[2-f.width:]] = string(text)
				if !list && len(text) > 0 {
					text[len(text)-1]++
				}
				if list {
					codes = codes[1:]
					if len(codes) > 0 {
						text = utf16be(unhex(codes[0]))
					}
				}
			}
			if len(codes) > 0 {
				codes = codes[1:]
			}
		}
	}
	return f
}

func value(code string) int {
	n := 0
	for i := 0; i < len(code); i++ {
		n = n<<8 | int(code[i])
	}
	return n
}

func utf16be(s string) []rune {
	var units []uint16
	for ; len(s) >= 2; s = s[2:] {
		units = append(units, uint16(s[0])<<8|uint16(s[1]))
	}
	return utf16.Decode(units)
}

// fonts looks up and caches the fonts of a PDF.
type fonts struct {
	objects map[string]object // by object number
	known   map[string]*font  // by object number; nil if it is not a font with a table
}

func (f *fonts) at(number string) *font {
	known, ok := f.known[number]
	if ok {
		return known
	}
	value := f.objects[number].value
	if bytes.Contains(value, []byte("/Font")) {
		for _, ref := range reference.FindAllSubmatch(value, -1) {
			if string(ref[1]) == "ToUnicode" {
				known = readFont(f.objects[string(ref[2])].content())
			}
		}
		if known == nil && bytes.Contains(value, []byte("/Identity-H")) {
			known = &font{width: 2, guessed: true} // its codes are glyph IDs, which cannot be decoded
		} else if known == nil && ownCodes.Match(value) {
			known = &font{width: 1, guessed: true}
		}
	}
	f.known[number] = known
	return known
}

// in adds to names the fonts that a dictionary refers to, directly or through its resources.
func (f *fonts) in(value []byte, names map[string]*font, depth int) {
	for _, ref := range reference.FindAllSubmatch(value, -1) {
		name, number := string(ref[1]), string(ref[2])
		if name == "Resources" || name == "Font" {
			if depth < 2 {
				f.in(f.objects[number].value, names, depth+1)
			}
		} else if font := f.at(number); font != nil {
			names[name] = font
		}
	}
}
