package textract

import (
	"archive/zip"
	"bytes"
	"compress/zlib"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// archive returns a zip file with the given names and contents.
func archive(t *testing.T, files ...string) string {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		w, err := z.Create(files[i])
		if err == nil {
			_, err = w.Write([]byte(files[i+1]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func flate(s string) string {
	var b bytes.Buffer
	w := zlib.NewWriter(&b)
	_, _ = w.Write([]byte(s)) // cannot fail: it writes to memory
	_ = w.Close()
	return b.String()
}

func TestHandle(t *testing.T) {
	sample, err := os.ReadFile("testdata/letter.pdf")
	if err != nil {
		t.Fatal(err)
	}
	packed := flate("BT /F1 12 Tf 72 700 Td [(Ker)-20(ned \\(well\\))] TJ T* (\\304rger) Tj ET")
	w := waketest.New(t, map[string]string{
		"/documents/letter.pdf":     string(sample),
		"/documents/sub/packed.pdf": fmt.Sprintf("%%PDF-1.4\n1 0 obj <</Length %d /Filter /FlateDecode>>\nstream\n%s\nendstream endobj", len(packed), packed),
		"/documents/a.zip":          archive(t, "notes/a.txt", "first", "pic.png", "\x89PNG", "../b.md", "second"),
		"/documents/b.docx": archive(t, "word/document.xml",
			`<w:document xmlns:w="x"><w:p><w:r><w:t>Dear Ada,</w:t></w:r></w:p><w:p><w:t>hello &amp; bye</w:t></w:p></w:document>`),
		"/documents/bad.zip":    "not a zip",
		"/documents/bad.pdf":    "<</FlateDecode>>\nstream\nnot zlib\nendstream",
		"/documents/blank.pdf":  "1 0 obj <<>>\nstream\nBT 7 7 Td ( ) Tj ET\nendstream endobj",
		"/documents/office.pdf": office("/FlateDecode", flate),
	})
	for name, want := range map[string]string{
		"letter.pdf":     "\nDear Mr. Babbage,\nthe engine works.\n",
		"sub/packed.pdf": "\nKerned (well)\nÄrger\n",
		"a.zip":          "== notes/a.txt ==\nfirst\n== ../b.md ==\nsecond\n",
		"b.docx":         "Dear Ada,\nhello & bye\n",
		"office.pdf":     "\nŽlutý кот “fluffy”\nfin\n",
	} {
		if err := Handle(w.Context, w.Arrive("/documents/"+name)); err != nil {
			t.Fatal(err)
		}
		if got := w.Read("/text/" + name + ".txt"); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	for i, name := range []string{"bad.zip", "bad.pdf", "blank.pdf"} {
		w.Write("/text/"+name+".txt", "of an earlier version")
		if err := Handle(w.Context, w.Arrive("/documents/"+name)); err != nil || len(w.Logs()) != i+1 ||
			w.Exists("/text/"+name+".txt") {
			t.Error(err, w.Logs())
		}
	}
	if got := w.Logs()[2]; got != "no text found in /documents/blank.pdf" {
		t.Error(got)
	}
}

// office returns a PDF as office suites write it: its fonts have their own codes, two pages use the
// same name for different fonts, and some objects are in an object stream.
func office(filter string, pack func(string) string) string {
	stream := func(number int, dict, content string) string {
		packed := pack(content)
		return fmt.Sprintf("%d 0 obj\n<</Length %d/Filter%s%s>>\nstream\n%s\nendstream\nendobj\n",
			number, len(packed), filter, dict, packed)
	}
	packed := []string{"<</Font 9 0 R>>", "<</F1 7 0 R>>"}
	return "%PDF-1.7\n" +
		stream(1, "",
			"BT 56.8 775.8 Td /F1 10 Tf[<01>2<02>-7<03>2<0405>]TJ ET BT 90 775.8 Td /F1 10 Tf[(\\006\\007\\b)-333<090A02030A0b0c0D>]TJ ET") +
		stream(2, "", "BT 1 0 0 1 56.8 700 Tm /F1 10 Tf <00010003> Tj ET") +
		stream(3, "",
			"1 begincodespacerange <00> <FF> endcodespacerange 11 beginbfchar <01> <017D> <02> <006C> <03> <0075> <04> <0074> <05> <00FD>"+
				"<06> <043A> <07> <043E> <08> <0442> <09> <201C> <0D> <201D> endbfchar 1 beginbfrange <0A> <0c> [<0066> <0066> <0079>] endbfrange") +
		stream(4, "", "2 beginbfrange <0001> <0002> <00660069> <0003> <0004> <006E> endbfrange") +
		"5 0 obj <</Type/Page/Resources 8 0 R/Contents 1 0 R>> endobj 6 0 obj <</Type/Page/Resources<</Font<</F1 10 0 R>>>>/Contents[2 0 R]>> endobj\n" +
		"7 0 obj <</Type/Font/ToUnicode 3 0 R>> endobj 10 0 obj <</Type/Font/Encoding/Identity-H/ToUnicode 4 0 R>> endobj\n" +
		stream(11, "/Type/ObjStm/N 2/First 9", fmt.Sprintf("8 0 9 %02d\n", len(packed[0]))+packed[0]+packed[1])
}

// TestTextFollowsDocument changes a private document. Its text must be equally private, and either
// current or absent.
func TestTextFollowsDocument(t *testing.T) {
	const document, text = "/documents/-Brief\n1.DOCX", "/text/-Brief\n1.DOCX.txt"
	w := waketest.New(t, map[string]string{document: ""})
	if err := w.Chmod(document, 0o600); err != nil {
		t.Fatal(err)
	}
	body := `<w:p><w:t>a</w:t><w:tab/><w:t>b</w:t><w:br/><w:t>c</w:t></w:p>`
	for _, tt := range []struct{ content, want string }{
		{"", ""}, // a browser's download placeholder
		{archive(t, "word/document.xml", body), "a b\nc\n"},
		{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1 with a password", ""},
		{archive(t, "word/document.xml", body), "a b\nc\n"},
	} {
		w.Write(document, tt.content)
		if err := Handle(w.Context, w.Arrive(document)); err != nil {
			t.Fatal(err)
		}
		if got := w.Files()[text]; got != tt.want {
			t.Errorf("%q", got)
		}
		if info, err := w.Stat(text); tt.want != "" && (err != nil || info.Mode() != 0o600) {
			t.Error(info, err)
		}
	}
	if err := w.Rename(document, "/elsewhere.docx"); err != nil {
		t.Fatal(err)
	}
	e := w.Event(wake.Rename, "/elsewhere.docx")
	e.OldPath = document
	if err := Handle(w.Context, e); err != nil || w.Exists(text) {
		t.Error(err, w.Files())
	}
}

// TestCorruptPDFs checks that corrupt PDFs cause no panic.
func TestCorruptPDFs(t *testing.T) {
	whole := office("[]", func(s string) string { return s })
	if text, _ := fromPDF([]byte(whole)); !strings.Contains(text, "fluffy") {
		t.Fatal("the test is vacuous")
	}
	seed := int64(1)
	if s := os.Getenv("WAKEFS_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseInt(s, 10, 64); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("WAKEFS_SEED=%d", seed)
	rng := rand.New(rand.NewSource(seed))
	for range 3000 {
		b := []byte(whole)
		for range 1 + rng.Intn(20) {
			at, from := rng.Intn(len(b)), rng.Intn(len(b))
			if n := rng.Intn(12); rng.Intn(2) == 0 {
				copy(b[at:], b[from:min(from+n, len(b))])
			} else {
				b = append(b[:at], b[min(at+n, len(b)-1):]...)
			}
		}
		fromPDF(b)
	}
}

// page returns a PDF with one page, the font F and further objects.
func page(content, font, more string) string {
	return "1 0 obj <</Type/Page/Contents 2 0 R/Resources<</Font<</F 3 0 R>>>>>> endobj\n" +
		"2 0 obj <<>>\nstream\n" + content + "\nendstream endobj\n3 0 obj <</Type/Font" + font + ">> endobj\n" + more
}

// TestDoubts checks that text is either right, or comes with a warning.
func TestDoubts(t *testing.T) {
	letters := func(text string) (out string) {
		for _, c := range []byte(text) {
			out += fmt.Sprintf("<%02x> Tj 7.2 0 Td\n", c)
		}
		return "BT /F 12 Tf 72 720 Td\n" + out + "ET\n"
	}
	const hello = "BT /F 12 Tf 72 720 Td (a) Tj 9 0 Td (small) Tj 40 0 Td (cat) Tj ET"
	const picture = "4 0 obj <</Subtype/Image>>\nstream\nBT (pixels) Tj ET\nendstream endobj"
	run := strings.Repeat("nospaces", 5)
	for _, tt := range []struct{ name, content, text, doubt string }{
		{"letters.pdf", page(letters("Invoice for\tMarch")+letters("cell"), "", ""), "Invoice for March cell", ""},
		{"words.pdf", page(hello+" BI /W 1 ID (pixels) EI", "", picture), "a small cat", ""},
		{"form.pdf", page("/X Do", "", "4 0 obj <</Type/XObject/Subtype/Form>>\nstream\n"+hello+"\nendstream"), "a small cat", ""},
		{"scan.pdf", page("/P Do", "", picture), "", "a scan needs OCR; the sample preview"},
		{"run.pdf", page(letters(run), "", ""), run, "spaces between words are missing; the sample preview"},
		{"codes.pdf", page(hello, "/Encoding 5 0 R", ""), "a small cat", "a font does not say"},
		{"glyphs.pdf", page(hello, "/Encoding/Identity-H", ""), "", "a font does not say"},
		{"locked.pdf", page(hello, "", "trailer <</Encrypt 9 0 R>>"), "", "encrypted"},
		{"filter.pdf", strings.Replace(page(hello, "", ""), "<<>>", "<</Filter/LZWDecode>>", 1), "", "not compressed with Flate"},
		{"notes.docx", archive(t, "word/footnotes.xml", "<p><t>without tax</t></p>", "word/document.xml",
			"<p><posOffset>914400</posOffset><t>250 euros</t><delText>300</delText><Fallback><t>again</t></Fallback></p>",
		), "250 euros\nwithout tax", ""},
		{"windows.zip", archive(t, "a.txt", "Köln\r\n5 €", "b.txt", "\xff\xfe\xfc\x00", "__MACOSX/._a.txt", "\x00\x05"),
			"== a.txt ==\nKöln\n5 €\n== b.txt ==\nü", ""},
		{"russian.zip", archive(t, "a.txt", "ok", "b.txt", "\xcc\xee\xf1\xea\xe2\xe0"), "== a.txt ==\nok", `"b.txt" was left out`},
	} {
		w := waketest.New(t, map[string]string{"/documents/" + tt.name: tt.content})
		if err := Handle(w.Context, w.Arrive("/documents/"+tt.name)); err != nil {
			t.Fatal(err)
		}
		text, note, _ := strings.Cut(w.Files()["/text/"+tt.name+".txt"], "[textract: ")
		logs := strings.Join(w.Logs(), "\n")
		if strings.TrimSpace(text) != tt.text || !strings.Contains(logs, tt.doubt) || tt.doubt == "" && logs+note != "" ||
			text != "" && !strings.Contains(note, tt.doubt) {
			t.Errorf("%s: text %q, note %q, log %q", tt.name, text, note, logs)
		}
	}
}

func TestEncodingInArchive(t *testing.T) {
	Encoding = "windows-1252"
	defer func() { Encoding = "utf-8" }()
	w := waketest.New(t, map[string]string{"/documents/a.zip": archive(t, "a.txt", "K\xf6ln\r\n5 \x80")})
	err := Handle(w.Context, w.Arrive("/documents/a.zip"))
	if got := w.Read("/text/a.zip.txt"); err != nil || got != "== a.txt ==\nKöln\n5 €\n" {
		t.Errorf("%q, %v", got, err)
	}
}
