package csv2json

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/may/a.csv": "name,age\n\"O'Neil, \"\"Jo\"\"\",7\nÄnne,8\n"})
	if err := Handle(w.Context, w.Arrive("/inbox/may/a.csv")); err != nil {
		t.Fatal(err)
	}
	got := w.Read("/outbox/may/a.json")
	want := `[
  {"name": "O'Neil, \"Jo\"", "age": "7"},
  {"name": "Änne", "age": "8"}
]
`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEmpty(t *testing.T) {
	for _, content := range []string{"", "a,b\n", "\xef\xbb\xbfa,b\n"} {
		w := waketest.New(t, map[string]string{"/inbox/a.csv": content})
		if err := Handle(w.Context, w.Arrive("/inbox/a.csv")); err != nil {
			t.Fatal(err)
		}
		var rows []any
		if err := json.Unmarshal([]byte(w.Read("/outbox/a.json")), &rows); err != nil || len(rows) != 0 {
			t.Errorf("%q: %v, %v", content, rows, err)
		}
	}
}

// TestErrorFileUntilFixed follows a private file that is malformed at first.
func TestErrorFileUntilFixed(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/A b.CSV": "a,b\n1,2\n3\n"})
	if err := w.Chmod("/inbox/A b.CSV", 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ result, gone, content string }{
		{"/outbox/A b.json.error", "/outbox/A b.json", "line 3"},
		{"/outbox/A b.json", "/outbox/A b.json.error", `{"a": "1", "b": "2"}`},
		{"/outbox/A b.json.error", "/outbox/A b.json", "line 3"},
	} {
		if err := Handle(w.Context, w.Arrive("/inbox/A b.CSV")); err != nil {
			t.Fatal(err)
		}
		info, err := w.Stat(tt.result)
		if err != nil || info.Mode() != 0o600 || !strings.Contains(w.Read(tt.result), tt.content) || w.Exists(tt.gone) {
			t.Errorf("%v, %q, %v", info, w.Files(), err)
		}
		if strings.HasSuffix(tt.gone, ".error") {
			w.Write("/inbox/A b.CSV", "a,b\n1,2\n3\n")
		} else {
			w.Write("/inbox/A b.CSV", "a,b\n1,2\n")
		}
	}
}

// TestSpreadsheetDialects converts one table in the forms in which spreadsheets save it.
func TestSpreadsheetDialects(t *testing.T) {
	for name, content := range map[string]string{
		"comma":          "name,place\nJosé,Ulm\n",
		"semicolon":      "name;place\r\nJosé;Ulm\r\n",
		"UTF-16":         "\xff\xfen\x00a\x00m\x00e\x00\t\x00p\x00l\x00a\x00c\x00e\x00\n\x00J\x00o\x00s\x00\xe9\x00\t\x00U\x00l\x00m\x00\n\x00",
		"sep=":           "sep=|\nname|place\nJosé|Ulm\n",
		"title":          "Our friends\n\nname,place\nJosé,Ulm\n,\n",
		"of the old Mac": "name,place\rJosé,Ulm\r",
	} {
		w := waketest.New(t, map[string]string{"/inbox/a.csv": content})
		if err := Handle(w.Context, w.Arrive("/inbox/a.csv")); err != nil {
			t.Fatal(err)
		}
		if got := w.Files()["/outbox/a.json"]; got != "[\n  {\"name\": \"José\", \"place\": \"Ulm\"}\n]\n" {
			t.Errorf("%s: %q", name, w.Files())
		}
	}
}

func TestFileInAnotherEncoding(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/a.csv": "name;place\r\n\xc8esk\xe1;Brno\r\n"})
	err := Handle(w.Context, w.Arrive("/inbox/a.csv"))
	if got := w.Files()["/outbox/a.json.error"]; err != nil || !strings.Contains(got, "the function's Encoding") {
		t.Errorf("%q, %v", got, err)
	}

	Encoding = "windows-1250"
	defer func() { Encoding = "utf-8" }()
	err = Handle(w.Context, w.Arrive("/inbox/a.csv"))
	if got := w.Read("/outbox/a.json"); err != nil || got != "[\n  {\"name\": \"Česká\", \"place\": \"Brno\"}\n]\n" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestFileWithoutHeader(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/a.csv": "1,5\n2,5\nEnd\n"})
	err := Handle(w.Context, w.Arrive("/inbox/a.csv"))
	if got := w.Files()["/outbox/a.json.error"]; err != nil || !strings.Contains(got, "NoHeader=true") {
		t.Errorf("%q, %v", got, err)
	}

	Separator, NoHeader, FooterRows = ";", true, 1
	defer func() { Separator, NoHeader, FooterRows = "", false, 0 }()
	err = Handle(w.Context, w.Arrive("/inbox/a.csv"))
	if got := w.Read("/outbox/a.json"); err != nil || got != "[\n  {\"column1\": \"1,5\"},\n  {\"column1\": \"2,5\"}\n]\n" {
		t.Errorf("%q, %v", got, err)
	}
}

// workbook returns an .xlsx file with the sheets S0, S1 and so on. Each has one column of words.
func workbook(t *testing.T, columns ...string) string {
	var b strings.Builder
	z := zip.NewWriter(&b)
	add := func(name, content string) {
		w, err := z.Create(name)
		if err == nil {
			_, err = w.Write([]byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	var sheets, parts string
	for i, column := range columns {
		name := fmt.Sprint("S", i)
		sheets += fmt.Sprintf(`<sheet name=%q r:id=%[1]q/>`, name)
		parts += fmt.Sprintf(`<Relationship Id=%q Type="x/worksheet" Target=%[1]q/>`, name)

		rows := ""
		for _, word := range strings.Fields(column) {
			rows += `<row><c t="str"><v>` + word + `</v></c></row>`
		}
		add("xl/"+name, "<worksheet><sheetData>"+rows+"</sheetData></worksheet>")
	}
	add("xl/workbook.xml", "<workbook><sheets>"+sheets+"</sheets></workbook>")
	add("xl/_rels/workbook.xml.rels", "<Relationships>"+parts+"</Relationships>")

	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestWorkbooks(t *testing.T) {
	defer func() { Sheet = "" }()
	for _, tt := range []struct{ sheet, book, result, want string }{
		{"", workbook(t, "site north"), "json", `{"site": "north"}`},
		{"", workbook(t, "", "site north", ""), "json", `{"site": "north"}`},
		{"", workbook(t, "Export March", "site north"), "json.error", `["S0" "S1"]`},
		{"S1", workbook(t, "Export March", "site north"), "json", `{"site": "north"}`},
		{"S2", workbook(t, "Export March", "site north"), "json.error", `no sheet "S2"`},
	} {
		Sheet = tt.sheet
		w := waketest.New(t, map[string]string{"/inbox/a.xlsx": tt.book})
		err := Handle(w.Context, w.Arrive("/inbox/a.xlsx"))
		if got := w.Files()["/outbox/a.xlsx."+tt.result]; err != nil || !strings.Contains(got, tt.want) {
			t.Errorf("got %q, want %q: %v", got, tt.want, err)
		}
	}
}
