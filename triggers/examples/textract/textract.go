// Extracts the text of the documents below In into Out, where tools like grep can search it. It
// reads PDF, .docx and .odt files, and text files inside .zip archives. Removing a document removes
// its text, and making it private does the same to its text.
//
// In a PDF it reads uncompressed and Flate-compressed streams, and maps character codes with each
// font's ToUnicode table, or else as Latin-1. That covers most output of office suites, browsers
// and TeX, but not scanned or encrypted documents. Where it has reason to doubt its result, it says
// so in the log and in the last line of the text. The sample preview reads such files with poppler.
//
//wake:on ready,remove,rename ${In}/**/*.{pdf,zip,docx,odt,PDF,ZIP,DOCX,ODT}
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=120s wall=300s memory=256MiB read=256MiB write=64MiB ops=10000
package textract

import (
	"archive/zip"
	"bytes"
	"compress/zlib"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the documents arrive.
	//
	//wake:param folder
	In = "/documents"
	// Where their text goes.
	//
	//wake:param folder
	Out = "/text"
)

const (
	maxDocument = 100 << 20 // maximum document size, in bytes
	maxText     = 32 << 20  // maximum bytes to decompress: a small file can expand to terabytes
)

// Handle updates a document's text to match the document's current state.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}

	document, result := e.Path, resultOf(e.Path)
	if !strings.HasPrefix(document, strings.TrimSuffix(In, "/")+"/") {
		return nil
	}
	text, doubt, err := extract(c, document)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c.RemoveAll(result)
	case errors.Is(err, errNoText):
		c.Logf("%s: %v", document, err) // a retry would not help
		why := strings.TrimPrefix(err.Error(), errNoText.Error()+": ")
		return errors.Join(c.RemoveAll(result), c.Reject(e, "its text cannot be read: "+why))
	case err != nil:
		return err
	case !strings.ContainsFunc(text, readable):
		c.Logf("no text found in %s", document)
		return errors.Join(c.RemoveAll(result), c.Reject(e, "no text was found in it; it may have only pictures"))
	case doubt != "":
		c.Logf("%s: %s", document, doubt)
		text += "[textract: " + doubt + "]\n"
	}
	return c.WriteFileFrom(result, []byte(text), document)
}

func resultsOf(source string) ([]string, error) {
	return []string{resultOf(source)}, nil
}

func resultOf(document string) string { return path.Join(Out, strings.TrimPrefix(document, In)+".txt") }

var errNoText = errors.New("no text")

func readable(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

// extract returns the text of a document, and why it may be wrong or incomplete, if there is a
// reason.
func extract(c *wake.Context, document string) (text, doubt string, err error) {
	info, err := c.Stat(document)
	if err != nil {
		return "", "", err
	}
	if info.Size() > maxDocument {
		return "", "", fmt.Errorf("%w: too large (%d bytes)", errNoText, info.Size())
	}
	data, err := c.ReadFile(document)
	if err != nil {
		return "", "", err
	}
	if !strings.EqualFold(path.Ext(document), ".pdf") {
		if text, doubt, err = fromZip(data); err != nil {
			err = fmt.Errorf("%w: %w", errNoText, err)
		}
		return text, doubt, err
	}
	text, doubt = fromPDF(data)
	if doubt == "" {
		return text, "", nil
	}
	doubt += "; the sample preview reads more PDFs, with poppler"
	if !strings.ContainsFunc(text, readable) {
		return "", "", fmt.Errorf("%w: %s", errNoText, doubt)
	}
	return text, "this text may be wrong or incomplete: " + doubt, nil
}

// wordParts matches the parts of a .docx file that have text.
var wordParts = regexp.MustCompile(`^word/(document|footnotes|endnotes|comments|header|footer)\d*\.xml$`)

// fromZip returns the text files in a zip archive, or the text of an office document, which is a
// zip archive of XML files.
func fromZip(data []byte) (text, doubt string, err error) {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return "", "", err
	}
	var body, notes strings.Builder
	left := int64(maxText)
	for _, f := range archive.File {
		word, ext := wordParts.MatchString(f.Name), strings.ToLower(path.Ext(f.Name))
		plain := (ext == ".txt" || ext == ".md" || ext == ".csv") && !strings.HasPrefix(f.Name, "__MACOSX/")
		if !word && !plain && f.Name != "content.xml" {
			continue
		}
		if f.UncompressedSize64 > uint64(left) {
			doubt = fmt.Sprintf("%q was left out, because the archive has more than %d MiB of text", f.Name, maxText>>20)
			continue
		}
		left -= int64(f.UncompressedSize64)
		r, err := f.Open()
		if err != nil {
			return "", "", err
		}
		switch {
		case plain:
			if err = fromPlain(&body, f.Name, r); errors.Is(err, wake.ErrFormat) {
				doubt, err = fmt.Sprintf("%q was left out: %v", f.Name, err), nil
			}
		case word && !strings.HasPrefix(f.Name, "word/document"):
			err = fromXML(&notes, r, word)
		default:
			err = fromXML(&body, r, word)
		}
		if err != nil {
			return "", "", fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	if body.Len() == 0 && doubt != "" {
		return "", "", errors.New(doubt)
	}
	if strings.ContainsFunc(notes.String(), readable) {
		body.WriteString(notes.String())
	}
	return body.String(), doubt, nil
}

// fromPlain writes a text file as UTF-8, below its name.
func fromPlain(out *strings.Builder, name string, r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	text, err := wake.DecodeText(data)
	if err == nil {
		fmt.Fprintf(out, "== %s ==\n%s\n", strings.ToValidUTF8(name, "?"), text)
	}
	return err
}

// fromXML writes the text between the tags, with a newline after each paragraph. In a file of Word,
// only the elements t have text; others have positions, field codes or what was deleted.
func fromXML(out *strings.Builder, r io.Reader, word bool) error {
	for d, wanted := xml.NewDecoder(r), !word; ; {
		token, err := d.Token()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.CharData:
			if wanted {
				out.Write(t)
			}
		case xml.StartElement:
			wanted = !word || t.Name.Local == "t"
			switch t.Name.Local {
			case "tab", "s", "note-citation", "note-body": // spaces, and the parts of a footnote
				out.WriteString(" ")
			case "br", "cr", "line-break":
				out.WriteString("\n")
			case "noBreakHyphen":
				out.WriteString("-")
			case "Fallback", "tabs", "tracked-changes": // a copy of a text box, tab stops, deleted text
				if err := d.Skip(); err != nil {
					return err
				}
			}
		case xml.EndElement:
			wanted = !word
			if t.Name.Local == "p" || t.Name.Local == "h" {
				out.WriteString("\n")
			}
		}
	}
}

// An object is a PDF object: a value, often a dictionary, and an optional stream.
type object struct {
	number        string
	value, stream []byte
}

// content returns the object's decompressed stream, or nil if it cannot be read.
func (o object) content() []byte {
	if otherFilter.Match(o.value) {
		return nil
	}
	if !bytes.Contains(o.value, []byte("/FlateDecode")) {
		return o.stream
	}
	r, err := zlib.NewReader(bytes.NewReader(o.stream))
	if err != nil {
		return nil
	}
	// keep the readable part of a corrupt stream
	content, _ := io.ReadAll(io.LimitReader(r, maxText))
	return content
}

// objects returns the objects of a PDF in order, including those in object streams.
func objects(pdf []byte) []object {
	var all []object
	for more := true; more; {
		var before, stream []byte
		before, pdf, more = bytes.Cut(pdf, []byte("stream"))
		for _, part := range bytes.Split(before, []byte("endobj")) {
			head, value, _ := bytes.Cut(part, []byte(" obj"))
			if words := bytes.Fields(head); len(words) >= 2 {
				all = append(all, object{number: string(words[len(words)-2]), value: value})
			} else {
				all = append(all, object{value: part})
			}
		}
		if !more {
			break
		}
		stream, pdf, _ = bytes.Cut(pdf, []byte("endstream"))
		o := &all[len(all)-1]
		o.stream = bytes.TrimPrefix(bytes.TrimPrefix(stream, []byte("\r")), []byte("\n"))
		if first := firstInside.FindSubmatch(o.value); first != nil && bytes.Contains(o.value, []byte("/ObjStm")) {
			all = append(all, unpack(o.content(), string(first[1]))...)
		}
	}
	return all
}

// unpack returns the objects in an object stream. The stream starts with the number and offset of
// each object; first is the position of the first one.
func unpack(content []byte, first string) []object {
	var all []object
	start, err := strconv.Atoi(first)
	if err != nil || start > len(content) {
		return nil
	}
	index := bytes.Fields(content[:start])
	for i := 0; i+1 < len(index); i += 2 {
		from, err := strconv.Atoi(string(index[i+1]))
		to := len(content) - start
		if i+3 < len(index) && err == nil {
			to, err = strconv.Atoi(string(index[i+3]))
		}
		if err != nil || from < 0 || from > to || to > len(content)-start {
			return all
		}
		all = append(all, object{number: string(index[i]), value: content[start+from : start+to]})
	}
	return all
}

var (
	firstInside = regexp.MustCompile(`/First\s+(\d+)`)
	reference   = regexp.MustCompile(`/([^\s/<>\[\]()]+)\s+(\d+)\s+\d+\s+R\b`)
	contents    = regexp.MustCompile(`/Contents\s*(?:\[[^\]]*\]|\d+\s+\d+\s+R)`)
	number      = regexp.MustCompile(`(\d+)\s+\d+\s+R\b`)

	otherFilter = regexp.MustCompile(`/(?:ASCII85|ASCIIHex|LZW|RunLength)Decode`)
	encrypted   = regexp.MustCompile(`/Encrypt\s*(?:<<|\d+\s+\d+\s+R)`)
	// notContent matches the dictionary of a picture, font, profile or other stream that draws
	// nothing.
	notContent = regexp.MustCompile(`/(?:Type|Subtype|Length1|N|FunctionType|ShadingType)\b`)
	form       = regexp.MustCompile(`/Subtype\s*/Form\b`)
	inline     = regexp.MustCompile(`(?s)\bBI\s.*?\sID\s.*?\sEI\b`) // a picture in a content stream
	letter     = regexp.MustCompile(`(?:<[0-9A-Fa-f]{2,4}>|\(\\?.\))\s*Tj`)
	ownCodes   = regexp.MustCompile(`/Encoding\s*(?:\d|<<|/(?:MacRoman|[\w-]+-[HV]\b))|/Type3\b`)
	runOn      = regexp.MustCompile(`[A-Za-z]{40}`)

	mapped = regexp.MustCompile(`(?s)beginbf(char|range)(.*?)endbf`)
	code   = regexp.MustCompile(`<[0-9A-Fa-f\s]*>|\[|\]`)

	// shown matches literal and hexadecimal strings, each with the following gap if it is as wide
	// as a space, and the operators that set the font or position.
	shown = regexp.MustCompile(`(?s)(?:\((?:\\.|[^\\()]|\((?:\\.|[^\\()])*\))*\)|<[0-9A-Fa-f\s]+>)(?:\s*-(?:[2-9]\d\d|\d{4,})\b)?` +
		`|/[^\s/<>\[\]()]+\s+[-+.\d]+\s+Tf\b|[-+.\d]+\s+T[dDm]\b|\bBT\b|T\*|'`)
	// kerned matches a small gap between two hexadecimal strings. Office suites write one string
	// per letter.
	kerned = regexp.MustCompile(`>\s*(?:-?1?\d?\d(?:\.\d+)?\s*)?<`)
	escape = regexp.MustCompile(`(?s)\\(?:[0-7]{1,3}|\r\n|.)`)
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
		if o.stream == nil || notContent.Match(o.value) && !form.Match(o.value) {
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
			line, moved, guessed = y, false, guessed || current != nil && current.guessed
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
		if b := s[i]; b >= ' ' && (b < 0x7f || b >= 0xa0) || b == '\n' || b == '\t' {
			out.WriteRune(rune(b))
		}
	}
	return out.String()
}
