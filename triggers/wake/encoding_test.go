package wake_test

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// readers returns what each helper for text makes of the file /f, or its error.
func readers(c *wake.Context) map[string]string {
	results := map[string]string{}
	note := func(name string, value any, err error) {
		results[name] += fmt.Sprint(value)
		if errors.Is(err, wake.ErrFormat) {
			results[name] = err.Error()
		}
	}
	add := func(name string, value any) error {
		note(name, value, nil)
		return nil
	}

	text, err := c.ReadText("/f")
	note("ReadText", text, err)
	data, _ := c.ReadFile("/f") // ReadText has found it
	text, err = c.DecodeText(data)
	note("DecodeText", text, err)
	words, err := c.Words("/f")
	note("Words", words, err)
	note("EachLine", "", c.EachLine("/f", func(line string) error { return add("EachLine", line) }))
	note("Grep", "", c.Grep("/f", ".", func(m wake.Match) error { return add("Grep", m.Text) }))
	note("EachLogLine", "", c.EachLogLine("/f", func(l wake.LogLine) error { return add("EachLogLine", l.Text) }))
	note("EachCSV", "", c.EachCSV("/f", func(row map[string]string) error { return add("EachCSV", row) }))
	return results
}

// TestEncodings checks that all readers refuse a file until its encoding is named, and that a byte
// order mark overrides that name.
func TestEncodings(t *testing.T) {
	for _, tt := range []struct {
		name, file, word string
		line             int
	}{
		{"windows-1252", "a\nk\xf6ln\n", "köln", 2},
		{"CP1250", "a\r\n\xe8esk\xe1\r\n", "česká", 2},
		{"windows-1254", "a\rb\ry\xfdlmaz\r", "yılmaz", 3},
		{"koi8-r", "a\n\xc4\xc1", "да", 2},
		{"macintosh", "a\njos\x8e\n", "josé", 2},
		{"Shift_JIS", "a\n\x93\x8c\x8b\x9e\n", "東京", 2},
		{"cp932", "a\n\x93\x8c\x8b\x9e\n", "東京", 2},
		{"shift_jis", "a\n\x82\xc6\x82\xc8\x82\xe8\n", "となり", 2},
		{"cp850", "a\nk\x94ln\n", "köln", 2},
		{"Latin-1", "a\nk\xf6ln\n", "köln", 2},
		{"windows-1250", "a\nSP\xd3\xa3KA\n" + strings.Repeat("bonn\n", 2000) + "\xb3\xf3d\x9f\n", "łódź", 2003},
		{"utf-16le", inUTF16("a\nb\nulm\n", true), "ulm", 1},
		{"latin1", "a\n" + strings.Repeat("bonn\n", 1000) + "k\xf6ln\n", "köln", 1002},
	} {
		w := waketest.New(t, map[string]string{"/f": tt.file})
		want := fmt.Sprintf("line %d is not UTF-8 text", tt.line)
		const advice = "; save the file as UTF-8, or set the function's Encoding (Context.SetEncoding)"
		for reader, got := range readers(w.Context) {
			if reader == "EachLogLine" && tt.name != "utf-16le" { // see TestLogWithAStrayByte
				continue
			}
			if !strings.Contains(got, want) || !strings.HasSuffix(got, advice) {
				t.Errorf("%s of %s: %.200s", reader, tt.name, got)
			}
		}

		text := "a\n" + tt.word + "\n"
		for _, file := range []string{tt.file, "\ufeff" + text, inUTF16("\ufeff"+text, true), inUTF16("\ufeff"+text, false)} {
			w = waketest.New(t, map[string]string{"/f": file})
			if err := w.SetEncoding(tt.name); err != nil {
				t.Fatal(err)
			}
			for reader, got := range readers(w.Context) {
				if !strings.Contains(got, tt.word) {
					t.Errorf("%s of %.40q as %s: %.200s", reader, file, tt.name, got)
				}
			}
		}
	}
}

// TestUnmarkedUTF8WithAnotherEncoding checks that such a file is refused, and that no wrong letter
// is delivered before that.
func TestUnmarkedUTF8WithAnotherEncoding(t *testing.T) {
	for _, name := range []string{"windows-1250", "shift_jis", "utf-16le"} {
		for _, file := range []string{
			"Müller", "a\nMüller\n", "a\nMüller\nK\xc3", strings.Repeat("bonn\n", 60_000) + "Müller\n",
			"a\n" + strings.Repeat("€", 30_000), "a\nMüller\nK\xf6ln\n", "K\xf6ln\nČeská pošta\n", "東京都\xff千代田区\n",
		} {
			host := waketest.NewHost(map[string]string{"/f": file}, nil)
			for _, host := range []wake.Host{host, streamingHost{host}} {
				c := wake.NewContext(host, wake.Invocation{})
				if err := c.SetEncoding(name); err != nil {
					t.Fatal(err)
				}
				err := c.EachLine("/f", func(line string) error {
					if !strings.Contains(file, line+"\n") {
						return fmt.Errorf("%.40q is delivered", line)
					}
					return nil
				})
				if !errors.Is(err, wake.ErrFormat) || !strings.Contains(wake.ReasonOf(err), "with a byte order mark") {
					t.Errorf("%.40q as %s: %v", file, name, err)
				}
			}
		}

		w := waketest.New(t, map[string]string{"/f": "a\nMüller\n", "/ascii": "a\n"})
		if err := w.SetEncoding(name); err != nil {
			t.Fatal(err)
		}
		for reader, got := range readers(w.Context) {
			if !strings.Contains(got, "it reads as UTF-8") {
				t.Errorf("%s as %s: %s", reader, name, got)
			}
		}
		if got, err := w.ReadText("/ascii"); (got == "a\n") == (name == "utf-16le") || (got == "") == (err == nil) {
			t.Errorf("ASCII as %s: %q, %v", name, got, err)
		}
	}
}

func TestBytesThatAnEncodingLacks(t *testing.T) {
	for _, tt := range []struct{ name, file, want string }{
		{"", "\ufeffa\n\xe9\n", "line 2 is not UTF-8 text"},
		{"utf-8-sig", "a\n\xe9\n", "line 2 is not UTF-8 text"},
		{"UTF-8", "a\nb\n\xc3", "line 3 is not UTF-8 text"},
		{"shift_jis", "a\n\x93\n", "line 2 is not shift_jis text"},
		{"windows-1253", "a\nb\n\xff\n", "line 3 is not windows-1253 text"},
		{"windows-1252", inUTF16("a\nb\n", false), "line 1 is not windows-1252 text, because it has a zero byte"},
	} {
		w := waketest.New(t, map[string]string{"/f": tt.file})
		if err := errors.Join(w.SetEncoding("koi8-r"), w.SetEncoding(tt.name)); err != nil {
			t.Fatal(err)
		}
		for reader, got := range readers(w.Context) {
			if reader != "EachLogLine" && !strings.Contains(got, tt.want) {
				t.Errorf("%s of %q as %s: %s", reader, tt.file, tt.name, got)
			}
		}
	}

	for _, name := range []string{"ansi", "iso-2022-kr", "replacement", "utf-7", "windows1252"} {
		err := waketest.New(t, nil).SetEncoding(name)
		if !errors.Is(err, fs.ErrInvalid) || !errors.As(err, new(*wake.PermanentError)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLineEndings(t *testing.T) {
	crashed := strings.Repeat("a\n", 200) + "\x00\x00b\n"
	for file, want := range map[string]string{
		"a\rb\r": "a\nb\n", "a\r\nb\r\n": "a\nb\n", "a\r\"b\r\nc\nd\"\r\r": "a\n\"b\nc\nd\"\n\n",
		"1%\r2%\na\n": "1%\r2%\na\n", "a\r\n1%\r2%\r\n": "a\n1%\r2%\n", crashed: crashed,
		"5\" pipe\n1%\r2%\n": "5\" pipe\n1%\r2%\n", "\"Hi\n1%\r2%\n": "\"Hi\n1%\r2%\n",
		"5\" pipe\r\"b\nc\"\r": "5\" pipe\n\"b\nc\"\n", "\"a\"\"\nb\"\rc": "\"a\"\"\nb\"\nc",
	} {
		if got, err := wake.DecodeText([]byte(file)); got != want || err != nil {
			t.Errorf("%.40q: %.40q, %v", file, got, err)
		}
	}
}

func TestEncodingOfJSON(t *testing.T) {
	w := waketest.New(t, map[string]string{"/f": "[{\"a\":1},\n{\"a\":\"\xfc\"}\n]", "/g": "[{\"a\":1}\n\xfc"})
	for _, name := range []string{"/f", "/g"} {
		_, err := w.JSONToCSV(name, "/out")
		if !errors.Is(err, wake.ErrFormat) || !strings.Contains(err.Error(), "line 2 is not UTF-8") {
			t.Error(name, err)
		}
	}

	if err := w.SetEncoding("windows-1252"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.JSONToCSV("/f", "/out"); err != nil || w.Read("/out") != "a\n1\nü\n" {
		t.Error(w.Read("/out"), err)
	}
}
