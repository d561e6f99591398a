package wake_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// inUTF16 encodes s as UTF-16, little-endian if low is set.
func inUTF16(s string, low bool) string {
	var out []byte
	for _, u := range utf16.Encode([]rune(s)) {
		if low {
			out = append(out, byte(u), byte(u>>8))
		} else {
			out = append(out, byte(u>>8), byte(u))
		}
	}
	return string(out)
}

// people is a plain CSV file. The tests read the same table in other dialects and encodings.
const people = "name,city,price\nJosé,\"Ulm, Söflingen\",2.50\nAnn,Bonn,10\n"

func TestCSVDialects(t *testing.T) {
	const want = "[map[city:Ulm, Söflingen name:José price:2.50] map[city:Bonn name:Ann price:10]]"
	semicolons := "name;city;price\nJosé;Ulm, Söflingen;2.50\nAnn;Bonn;10\n"
	tabs := strings.ReplaceAll(semicolons, ";", "\t")
	for name, content := range map[string]string{
		"as it is":              people,
		"byte order mark":       "\ufeff" + people,
		"Windows line ends":     strings.ReplaceAll(people, "\n", "\r\n"),
		"old Mac line ends":     strings.ReplaceAll(people, "\n", "\r"),
		"no line end":           strings.TrimSuffix(people, "\n"),
		"semicolons":            semicolons,
		"tabs":                  tabs,
		"bars":                  strings.ReplaceAll(semicolons, ";", "|"),
		"UTF-16":                inUTF16("\ufeff"+tabs, true),
		"UTF-16, high first":    inUTF16("\ufeff"+tabs, false),
		"sep line":              "sep=;\r\n" + semicolons,
		"sep line, quoted":      "\"SEP=,\"\n" + people,
		"sep line of a tab":     "sep=\t\n" + tabs,
		"title":                 "Customers in May\n" + people,
		"title and empty line":  "Customers\n\n" + people,
		"title in a row":        "Customers,,\n" + people,
		"title, empty row":      "Customers;;\n;;\n" + semicolons,
		"details above":         "by,Ada\non,2026-05-01\n\n" + people,
		"empty rows":            strings.Replace(people, "Ann", ",,\n\nAnn", 1) + ",,\n,,\n",
		"separators at the end": strings.Replace(people, "2.50\n", "2.50,,\n", 1),
		"spaces in the header":  strings.Replace(people, "name,city", " name , city", 1),
	} {
		if got, err := rows(t, content); err != nil || got != want {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

// streamingHost makes a Context read a small file in pieces, as it does a large one.
type streamingHost struct{ *waketest.Host }

func (streamingHost) ReadWhole(string) ([]byte, bool, error) { return nil, false, nil }

// rows reads a table both streaming and in one request, and checks that the results agree.
func rows(t *testing.T, content string) (string, error) {
	t.Helper()
	w := waketest.New(t, map[string]string{"/f": content})
	read := func(c *wake.Context) (string, error) {
		got := []map[string]string{}
		err := c.EachCSV("/f", func(row map[string]string) error {
			got = append(got, row)
			return nil
		})
		return fmt.Sprint(got), err
	}
	got, err := read(wake.NewContext(streamingHost{w.Host}, wake.Invocation{}))
	whole, werr := read(w.Context)
	if whole != got || fmt.Sprint(werr) != fmt.Sprint(err) {
		t.Errorf("%q: %s, %v in one request, but %s, %v when streamed", content, whole, werr, got, err)
	}
	return got, err
}

func TestUnusualCSV(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"name;price\nJosé;2,50\nAnn;3,75\n", "[map[name:José price:2,50] map[name:Ann price:3,75]]"},
		{"Prices\n\nname;price\nJosé;2,50\nAnn;3,75\n", "[map[name:José price:2,50] map[name:Ann price:3,75]]"},
		{"Last, First;City\nDoe, Ann;Ulm\n", "[map[City:Ulm Last, First:Doe, Ann]]"},
		{"id,note,note\n1,first,second\n", "[map[id:1 note:first note_2:second]]"},
		{"a,a,a_2,\n1,2,3,4\n", "[map[a:1 a_2:3 a_3:2 column4:4]]"},
		{",name,city\nx,Ada,Ulm\ny,Bob,Bonn\n", "[map[city:Ulm column1:x name:Ada] map[city:Bonn column1:y name:Bob]]"},
		{"name, city\n\"Doe, Ann\", \"Ulm\"\n  \nBob, Bonn\n", "[map[city:Ulm name:Doe, Ann] map[city:Bonn name:Bob]]"},
		{"a, b\nx,\"y, z\"\nu, v\n", "[map[a:x b:y, z] map[a:u b:v]]"},
		{"word\nhello\n", "[map[word:hello]]"},
		{"sep=;\n", "[]"},
		{"a;b\n", "[]"},
		{"x\n\"“CAFÉ”\"\n", "[map[x:“CAFÉ”]]"},
	} {
		if got, err := rows(t, tt.text); err != nil || got != tt.want {
			t.Errorf("%q: %s, %v", tt.text, got, err)
		}
	}
}

// where ends the errors that name an option.
const where = " (in wake.TableOptions, or as the function's parameter)"

// TestAmbiguousCSV checks that ambiguous files are rejected, and that the error gives the line, the
// problem and the fix.
func TestAmbiguousCSV(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"a,b;c\n1,2;3\n", `line 1: "a,b;c" could be separated by ',' or by ';'; add a line such as sep=; above it, or set Separator` + where},
		{
			"name\nAda,Ulm\nBob,Bonn\n",
			`the table could begin in line 1 or in line 2; remove the lines above it, or set HeaderLine` + where,
		},
		{
			"Statement,Ann Lee,EUR\n\nDate,Payee,Amount\n2026-01-02,Bob,3\n2026-01-03,Dan,4\n",
			`the table could begin in line 1 or in line 3; remove the lines above it, or set HeaderLine` + where,
		},
		{
			"Members,2026\n\nName,City\nAda,Ulm\nBob,Bonn\n",
			`the table could begin in line 1 or in line 3; remove the lines above it, or set HeaderLine` + where,
		},
		{
			"Account,Name,Currency\n123,Ann,EUR\n\nDate,Payee,Amount\n2026-01-02,Bob,3\n2026-01-03,Dan,4\n",
			`line 4 begins a second table, below that of line 1; keep one table in a file, or set HeaderLine to one of the two` + where,
		},
		{
			"Details,,,Values\nname,city,day,price\nJosé,Ulm,2026-01-02,2\n",
			`line 1: "Details,,,Values" lacks column names, but line 2 has them; remove one of the two lines, or set HeaderLine=2` + where,
		},
		{"a;b\n1;2,5\n2;3,5;x\n", "record on line 3: wrong number of fields"},
		{
			"a\n1,2\n3,4\n", "record on line 2: wrong number of fields (the first of 2 skipped records); " +
				"the header has only 1; if that is a mistake, set Separator, HeaderLine, NoHeader or FooterRows" + where,
		},
		{"sep=;\na;b\n1\n", "record on line 3: wrong number of fields"},
	} {
		got, err := rows(t, tt.text)
		if err == nil || !errors.Is(err, wake.ErrFormat) || err.Error() != "read /f: not in the expected format: "+tt.want {
			t.Errorf("%q: %s, %v", tt.text, got, err)
		}
	}
}

// TestMalformedCSVRecords reads files that are truncated or have a stray quote. All other rows are
// delivered, and the error names the line.
func TestMalformedCSVRecords(t *testing.T) {
	const quote = `extraneous or missing " in quoted-field`
	for _, tt := range []struct{ text, want, json, err string }{
		{"t,v\n1,2\n3,4\n5", "[map[t:1 v:2] map[t:3 v:4]]", "2", "record on line 4: wrong number of fields"},
		{"t,v\n1,2\n3,\"4", "[map[t:1 v:2]]", "1", "parse error on line 3, column 5: " + quote},
		{"t,v\n1,\"2\" x\n3,4\n5,6\n", "[map[t:3 v:4] map[t:5 v:6]]", "2", "parse error on line 2, column 5: " + quote},
		{
			"t,v\n1\n3,4\n5\n", "[map[t:3 v:4]]", "1",
			"record on line 2: wrong number of fields (the first of 2 skipped records)",
		},
		{
			"t,v\n1,2\n" + strings.Repeat("1\n", 200) + "3,4\n", "[map[t:1 v:2]]", "1",
			"record on line 3: wrong number of fields (the first of 100 skipped records, and the rest of the file)",
		},
		{"t,v\n1,5\" pipe\n3,4\n", "[map[t:1 v:5\" pipe] map[t:3 v:4]]", "2", ""},
		{"t;v;w\n\"a;\"\"b\"\"\";5\" x 3\";\"\"\r\n", "[map[t:a;\"b\" v:5\" x 3\" w:]]", "1", ""},
		{"For 5\" pipes\n\nt,v\n1,2\n3,4\n", "[map[t:1 v:2] map[t:3 v:4]]", "2", ""},
		{
			"t,v\n1,5\" pipe,\"x\n3,4\n", "[map[t:3 v:4]]", "1",
			"parse error on line 2, column 4: bare \" in non-quoted-field",
		},
	} {
		got, err := rows(t, tt.text)
		if tt.err != "" {
			tt.err = "read /f: not in the expected format: " + tt.err
		}
		if got != tt.want || err != nil && err.Error() != tt.err || (err == nil) != (tt.err == "") {
			t.Errorf("%.40q: %s, %v", tt.text, got, err)
		}
		w := waketest.New(t, map[string]string{"/f": tt.text})
		n, err := w.CSVToJSON("/f", "/g")
		if !json.Valid([]byte(w.Read("/g"))) || fmt.Sprint(n) != tt.json || err != nil && err.Error() != tt.err ||
			(err == nil) != (tt.err == "") {
			t.Errorf("%.40q as JSON: %d, %v, %s", tt.text, n, err, w.Read("/g"))
		}
	}
}

// TestLongTables reads characters that span chunk boundaries, and checks that memory use does not
// grow with the file.
func TestLongTables(t *testing.T) {
	held := map[int]uint64{}
	for _, n := range []int{20_000, 200_000} {
		for name, row := range map[string]string{"UTF-8": "é€𝄞,1\n", "Windows-1252": "\xe9 \x80,1\n"} {
			w := waketest.New(t, map[string]string{"/f": "a,b\n" + strings.Repeat(row, n)})
			want := map[string]string{"UTF-8": "é€𝄞", "Windows-1252": "é €"}[name]
			if err := w.SetEncoding(name); err != nil {
				t.Fatal(err)
			}
			count, limit := 0, uint64(0)
			var before, now runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&before)
			err := w.EachCSV("/f", func(r map[string]string) error {
				count++
				if r["a"] != want {
					return fmt.Errorf("row %d: %q", count, r["a"])
				}
				if count%(n/4) == 0 {
					runtime.GC()
					runtime.ReadMemStats(&now)
					limit = max(limit, now.HeapAlloc-min(now.HeapAlloc, before.HeapAlloc))
				}
				return nil
			})
			if err != nil || count != n {
				t.Errorf("%s: %d of %d rows, %v", name, count, n, err)
			}
			held[n] = max(held[n], limit)
		}
	}
	if held[200_000] > 4<<20 {
		t.Errorf("bytes held by the number of rows: %v", held)
	}
}

func TestTextEncodings(t *testing.T) {
	for name, content := range map[string]string{
		"UTF-16": inUTF16("\ufeffGärten\r\nund Häuser", true),
		"UTF-8":  "Gärten\nund Häuser\n",
	} {
		w := waketest.New(t, map[string]string{"/f": content})
		words, err := w.Words("/f")
		if err != nil || fmt.Sprint(words) != "map[gärten:1 häuser:1 und:1]" {
			t.Errorf("%s: %v, %v", name, words, err)
		}
		if text, err := w.ReadText("/f"); err != nil || strings.TrimSuffix(text, "\n") != "Gärten\nund Häuser" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
		n := 0
		if err := w.Grep("/f", "^(Gärten|und Häuser)$", func(wake.Match) error { n++; return nil }); err != nil || n != 2 {
			t.Errorf("%s: %d lines found, %v", name, n, err)
		}
	}
	records := 0
	w := waketest.New(t, map[string]string{"/f": inUTF16("\ufeff[{\"a\":\"ü\"}]", true)})
	err := w.EachJSON("/f", func(r map[string]any) error {
		if r["a"] == "ü" {
			records++
		}
		return nil
	})
	if err != nil || records != 1 {
		t.Error(records, err)
	}
}

func TestWordsWithMarks(t *testing.T) {
	w := waketest.New(t, map[string]string{"/f": "Re\u0301sume\u0301, résumé; हिन्दी a ..."})
	words, err := w.Words("/f")
	if err != nil || fmt.Sprint(words) != "map[résumé:2 हिन्दी:1]" {
		t.Errorf("%v, %v", words, err)
	}
}
