package textract

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// fromPDF returns the text that a PDF's content streams display, and a reason to doubt it, or "".
func fromPDF(pdf []byte) (text, doubt string) {
	if encrypted.Match(pdf) {
		return "", "the document is encrypted"
	}
	all := objects(pdf)
	f := &fonts{objects: map[string]object{}, known: map[string]*font{}}
	for _, o := range all {
		f.objects[o.number] = o
	}
	common := map[string]*font{} // for pages that inherit their resources
	pages := map[string][]byte{} // by the object numbers of their content streams
	for _, o := range all {
		f.in(o.value, common, 2)
		for _, ref := range number.FindAllSubmatch(contents.Find(o.value), -1) {
			pages[string(ref[1])] = o.value
		}
	}
	var out strings.Builder
	bare := 0 // pages that only place pictures or forms, less the forms with text
	for _, o := range all {
		if o.stream == nil || (notContent.Match(o.value) && !form.Match(o.value)) {
			continue
		}
		if out.Len() > maxText {
			doubt = "the document is too long"
			break
		}
		content := o.content()
		if bytes.Contains(content, []byte("EI")) {
			content = inline.ReplaceAllLiteral(content, []byte("Do"))
		}
		if page := pages[o.number] != nil; page && content == nil {
			doubt = "a page is damaged, or is not compressed with Flate"
		} else if page && !bytes.Contains(content, []byte("Tf")) && bytes.Contains(content, []byte("Do")) {
			bare++
		} else if form.Match(o.value) && bytes.Contains(content, []byte("Tf")) {
			bare--
		}
		if !bytes.Contains(content, []byte("BT")) {
			continue // no text in this stream
		}
		names := map[string]*font{}
		for name, font := range common {
			names[name] = font
		}
		f.in(pages[o.number], names, 0)
		f.in(o.value, names, 0)
		if show(&out, string(content), names) {
			doubt = "a font does not say which letters it has"
		}
	}
	switch {
	case doubt != "":
	case bare > 0:
		doubt = "a page has only pictures or drawings, and a scan needs OCR"
	case runOn.MatchString(out.String()):
		doubt = "the spaces between words are missing"
	}
	return out.String(), doubt
}

// show writes the text of a content stream, with a newline wherever the baseline changes. It
// reports whether it had to guess the letters of a font.
func show(out *strings.Builder, content string, names map[string]*font) (guessed bool) {
	// Some programs place each letter by itself, spaces too. A step to the right then ends no word.
	byLetter := 2*len(letter.FindAllStringIndex(content, -1)) > strings.Count(content, "Tj")+strings.Count(content, "TJ")
	var current *font
	var y float64
	// baseline of the last text; whether the position has moved since
	line, moved := math.Inf(1), false
	for _, s := range shown.FindAllString(kerned.ReplaceAllLiteralString(content, ""), -1) {
		end := strings.LastIndexAny(s, ")>")
		switch {
		case s[0] == '(' || s[0] == '<':
			text := ""
			if s[0] == '(' {
				text = current.decode(escape.ReplaceAllStringFunc(s[1:end], unescape))
			} else {
				text = current.decode(unhex(s[:end]))
			}
			text = strings.ReplaceAll(text, "\t", " ") // Qt maps the glyph of a space to a tab
			if y != line {
				newLine(out)
			} else if before := out.String(); moved && !strings.HasPrefix(text, " ") && !strings.HasSuffix(before, " ") &&
				!strings.HasSuffix(before, "\n") {
				out.WriteString(" ")
			}
			line, moved, guessed = y, false, guessed || (current != nil && current.guessed)
			out.WriteString(text)
			if end < len(s)-1 {
				out.WriteString(" ")
			}
		case s == "BT":
			y, moved = 0, true
		case s == "T*" || s == "'":
			newLine(out)
		case s[0] == '/':
			current = names[strings.Fields(s)[0][1:]]
		default: // a number and a positioning operator
			n, _ := strconv.ParseFloat(strings.Fields(s)[0], 64) // an invalid number counts as 0
			if strings.HasSuffix(s, "Tm") {
				y = 0
			}
			y += n
			moved = moved || !byLetter || n != 0 || strings.HasSuffix(s, "Tm")
		}
	}
	newLine(out)
	return guessed
}

func newLine(out *strings.Builder) {
	if !strings.HasSuffix(out.String(), "\n") {
		out.WriteString("\n")
	}
}

// unescape decodes one escape sequence of a literal string.
func unescape(s string) string {
	if n, err := strconv.ParseUint(s[1:], 8, 8); err == nil {
		return string([]byte{byte(n)})
	}
	switch s[1] {
	case 'n':
		return "\n"
	case 't':
		return "\t"
	case 'r':
		return "\r"
	case 'b':
		return "\b"
	case 'f':
		return "\f"
	case '\r', '\n':
		return ""
	}
	return s[1:]
}

func unhex(s string) string {
	var out []byte
	digits := strings.Join(strings.Fields(strings.Trim(s, "<>")), "")
	if len(digits)%2 == 1 {
		digits += "0"
	}
	for i := 0; i+1 < len(digits); i += 2 {
		n, err := strconv.ParseUint(digits[i:i+2], 16, 8)
		if err == nil {
			out = append(out, byte(n))
		}
	}
	return string(out)
}

// latin1 converts Latin-1 to UTF-8 and drops unprintable characters.
func latin1(s string) string {
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		if b := s[i]; (b >= ' ' && (b < 0x7f || b >= 0xa0)) || b == '\n' || b == '\t' {
			out.WriteRune(rune(b))
		}
	}
	return out.String()
}
