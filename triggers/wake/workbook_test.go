package wake_test

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// sheetText returns the rows of a sheet, one per line, and the error without its prefix.
func sheetText(t *testing.T, file, sheet string) string {
	t.Helper()
	w := waketest.New(t, map[string]string{"/f": file})
	return rowsText(t, func(each func(map[string]string) error) error { return w.EachSheetRow("/f", sheet, each) })
}

// sparseSheetText is sheetText for a sheet that may end with sparse rows below empty ones.
func sparseSheetText(t *testing.T, file string) string {
	t.Helper()
	w := waketest.New(t, map[string]string{"/f": file})
	options := wake.TableOptions{NoFooter: true}
	return rowsText(t, func(each func(map[string]string) error) error { return w.EachRow("/f", options, each) })
}

func rowsText(t *testing.T, read func(each func(map[string]string) error) error) string {
	t.Helper()
	var out strings.Builder
	err := read(func(row map[string]string) error {
		for name, v := range row {
			if v == "" {
				delete(row, name)
			}
		}
		fmt.Fprintln(&out, strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(row), "map["), "]"))
		return nil
	})
	if err != nil && !errors.Is(err, wake.ErrFormat) {
		t.Errorf("%v is not ErrFormat", err)
	}
	if err != nil {
		out.WriteString(strings.TrimPrefix(err.Error(), "read /f: not in the expected format: "))
	}
	return out.String()
}

// TestWorkbooksOfPrograms reads workbooks as three programs wrote them. All but the last have a
// hidden sheet first, a title, empty rows and a formatted cell far outside the table.
func TestWorkbooksOfPrograms(t *testing.T) {
	const orders = "at:2026-01-31T14:30:05 day:2026-01-31 name:José & <Sons> paid:TRUE price:0.3 share:0.15 " +
		"time:08:15:00 took:36:00:00 zip:01234\nname:山田\nsecond line paid:FALSE price:1234567890123\n"
	for name, want := range map[string]string{
		"libreoffice":   orders + "name:sum price:1234567890123.3 share:#DIV/0! zip:sum!\n",
		"openpyxl":      orders + "cell F8 has a formula that was never calculated; save the file with a spreadsheet program",
		"openpyxl-1904": orders,
		"xlsxwriter":    "a:x bold y b:ctl\x01 _x0041_ c:1900-02-01\n",
	} {
		data, err := os.ReadFile("testdata/workbooks/" + name + ".xlsx")
		if err != nil {
			t.Fatal(err)
		}
		if got := sparseSheetText(t, string(data)); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, want)
		}
		if name != "libreoffice" {
			continue
		}
		w := waketest.New(t, map[string]string{"/f": string(data)})
		if sheets, err := w.Sheets("/f"); err != nil || fmt.Sprint(sheets) != "[notes Orders Other]" {
			t.Error(sheets, err)
		}
		if n, err := w.TableToJSON("/f", "/j", wake.TableOptions{NoFooter: true}); err != nil || n != 3 ||
			!strings.Contains(w.Read("/j"), `{"name": "sum", "day": "", `) {
			t.Error(n, err, w.Read("/j"))
		}
		if err := w.EachCSV("/f", func(map[string]string) error { return fs.SkipAll }); err != nil {
			t.Error(err)
		}
		if logs := fmt.Sprint(w.Logs()); !strings.Contains(logs, `the sheet "Orders"; to read one of ["Other"]`) {
			t.Errorf("the log does not name the other sheet: %s", logs)
		}
		n, err := w.TableToJSON("/f", "/j", wake.TableOptions{Sheet: "Other", HeaderLine: 2, NoHeader: true})
		if err != nil || n != 1 || !strings.Contains(w.Read("/j"), `{"column1": "a", `) {
			t.Error(n, err, w.Read("/j"))
		}
		if got := sheetText(t, string(data), "Other") + sheetText(t, string(data), "other"); got !=
			"k:a v:0.0000001\n"+`it has no sheet "other", only ["notes" "Orders" "Other"]` {
			t.Error(got)
		}
		for _, size := range []int{4, len(data) / 2} {
			if got := sheetText(t, string(data[:size]), ""); got != "zip: not a valid zip file" {
				t.Errorf("the first %d bytes: %s", size, got)
			}
		}
	}
}

// workbook returns an .xlsx file whose sheet has the header a, b and then the given rows. Style 1
// has the given number format.
func workbook(t *testing.T, rows, shared, format string) string {
	return workbookOf(t, `<row><c t="str"><v>a</v></c><c t="str"><v>b</v></c></row>`+rows, shared, format)
}

// workbookOf is like workbook, without the header.
func workbookOf(t *testing.T, rows, shared, format string) string {
	var b strings.Builder
	z := zip.NewWriter(&b)
	for name, content := range map[string]string{
		"xl/workbook.xml": `<x:workbook><x:sheets><x:sheet name="S" r:id="s"/></x:sheets></x:workbook>`,
		"xl/_rels/workbook.xml.rels": `<Relationships><Relationship Id="s" Type="x/worksheet" Target="/xl/S.xml"/>` +
			`<Relationship Type="x/sharedStrings" Target="t.xml"/><Relationship Type="x/styles" Target="f.xml"/></Relationships>`,
		"xl/s.xml": `<worksheet><sheetData>` + rows + `</sheetData></worksheet>`,
		"xl/t.xml": "<sst>" + shared + "</sst>",
		"xl/f.xml": `<styleSheet><numFmts><numFmt numFmtId="164" formatCode='` + format + `'/></numFmts>` +
			`<cellStyleXfs><xf numFmtId="14"/></cellStyleXfs><cellXfs><xf/><xf numFmtId="164"/></cellXfs></styleSheet>`,
	} {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		if err == nil {
			_, err = w.Write([]byte(content))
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

// TestNumberFormats checks that a format says what a number means, but hides no part of it.
func TestNumberFormats(t *testing.T) {
	const stamp = "2026-01-31T18:00:00"
	for _, tt := range []struct {
		formats []string
		want    map[string]string // by the stored number
	}{
		{
			[]string{`General`, `0.00E+00`, `#,##0 "days"`, `0 kms`, `[Red][$$-409]General\d`, `@`},
			map[string]string{"46053.75": "46053.75"},
		},
		{
			[]string{`d/m/yy`, `mmm`, `[$-F800]dddd\,\ mmmm\ dd`, `yyyy"年"m"月";@`},
			map[string]string{"46053": "2026-01-31", "46052.9999999999": "2026-01-31", "46053.75": stamp},
		},
		{
			[]string{`h:mm AM/PM`, `mm:ss.0`},
			map[string]string{
				"0": "00:00:00", "0.75": "18:00:00", "1": "24:00:00", "0.9999999999": "24:00:00", "1.5": "36:00:00",
				"-0.25": "-06:00:00", "46053.75": stamp, "46053": "2026-01-31T00:00:00",
			},
		},
		{[]string{`YYYY-MM-DD HH:MM:SS.000`}, map[string]string{"46053.75": stamp}},
		{
			[]string{`d "d" h:mm`, `dd:hh:mm:ss`, `d\d\ h\h\ m\m`, `d "days"`},
			map[string]string{"2.25": "54:00:00", "0.5": "12:00:00", "-1": "-24:00:00", "46053.75": stamp},
		},
		{[]string{`d`, `dddd`}, map[string]string{"46053": "2026-01-31"}},
		{[]string{`d.m. h:mm`, `h:mm d/m`}, map[string]string{"7306.25": "1920-01-01T06:00:00"}},
		{[]string{`[h]:mm`}, map[string]string{"46053.75": "1105290:00:00"}},
	} {
		for _, format := range tt.formats {
			for stored, want := range tt.want {
				got := sheetText(t, workbook(t, `<row><c s="1"><v>`+stored+`</v></c><c><v>2</v></c></row>`, "", format), "")
				if got != "a:"+want+" b:2\n" {
					t.Errorf("%s as %s: %s, want %s", stored, format, got, want)
				}
			}
		}
	}
}

func TestUnusualWorkbooks(t *testing.T) {
	const one = `<row><c><v>1</v></c></row>`
	long := strings.Repeat("x", 1<<20-100)
	for _, tt := range []struct{ name, rows, shared, want string }{
		{"sparse", `<row r="900000"><c r="B900000"><v>2</v></c></row><row><c/></row>` + one + `<row><c><v>3</v></c><c><v>4</v></c></row>`, "", "b:2\na:1\na:3 b:4\n"},
		{
			"shared", `<row><c t="s"><v>0</v></c><c t="s"><v>300</v></c></row>`,
			`<si><r><t>東</t></r><r><t>京</t></r><rPh><t>トウキョウ</t></rPh></si>` + strings.Repeat("<si/>", 299) + "<si><t>z</t></si>",
			"a:東京 b:z\n",
		},
		{"a missing text", `<row><c t="s"><v>0</v></c></row>` + one, "", "a:1\ncell A2 refers to a text that the workbook lacks"},
		{
			"a late column", strings.Repeat(one, 100) + `<row><c r="AB102"><v>1</v></c></row>`, "",
			strings.Repeat("a:1\n", 100) + "cell AB102 is in a column without a name; give it one in the header",
		},
		{"too wide", one + `<row><c r="ZZZZZZZZZZZZZZZZZ3"><v>1</v></c></row>`, "", "a:1\nrow 3 has more than 4 MiB or 16384 columns"},
		{"unclosed", one + "<row><c>", "", "a:1\nxl/s.xml: unexpected EOF"},
		{"a long cell", `<row><c t="str"><v>` + long + long + "</v></c></row>", "", "xl/s.xml: a cell or tag is longer than 1 MiB"},
		{
			"a long row", "<row>" + strings.Repeat(`<c t="s"><v>0</v></c>`, 5) + "</row>", "<si><t>" + long + "</t></si>",
			"row 2 has more than 4 MiB or 16384 columns",
		},
	} {
		if got := sheetText(t, workbook(t, tt.rows, tt.shared, ""), ""); got != tt.want {
			t.Errorf("%s: %.300q", tt.name, got)
		}
	}
	if got := sheetText(t, "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", ""); !strings.HasPrefix(got, "it is an .xls file, or has a password") {
		t.Error(got)
	}
}

// Package zip reads 4 KiB at a time, and each request counts against the budget.
func TestLargeWorkbookTakesFewRequests(t *testing.T) {
	const want = 3000
	row := `<row><c><v>1</v></c><c t="str"><v>` + strings.Repeat("x", 1000) + `</v></c></row>`
	w := waketest.New(t, map[string]string{"/f": workbook(t, strings.Repeat(row, want), "", "")})

	rows, before := 0, w.Left().Ops
	err := w.EachCSV("/f", func(map[string]string) error {
		rows++
		return nil
	})
	if ops := before - w.Left().Ops; err != nil || rows != want || ops > 30 {
		t.Errorf("%d rows in %d operations: %v", rows, ops, err)
	}
}
