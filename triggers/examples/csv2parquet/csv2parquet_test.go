package csv2parquet

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// convert returns the Parquet file of a CSV file.
func convert(t *testing.T, csv string) *parquet.File {
	t.Helper()
	w := waketest.New(t, map[string]string{"/inbox/may/a.csv": csv})
	if err := Handle(w.Context, w.Arrive("/inbox/may/a.csv")); err != nil {
		t.Fatal(err)
	}

	data := strings.NewReader(w.Read("/parquet/may/a.parquet"))
	f, err := parquet.OpenFile(data, data.Size())
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// columnsOf returns the name, the type and the values of each column.
func columnsOf(t *testing.T, f *parquet.File) (columns []string) {
	t.Helper()
	for _, field := range f.Schema().Fields() {
		columns = append(columns, fmt.Sprint(field.Name(), " ", field.Type().Kind()))
	}

	r := parquet.NewReader(f)
	for range f.NumRows() {
		rows := make([]parquet.Row, 1)
		if n, err := r.ReadRows(rows); n != 1 || err != nil && err != io.EOF {
			t.Fatal(n, err)
		}
		for i, v := range rows[0] {
			if v.Kind() == parquet.Double {
				columns[i] += fmt.Sprint(" ", v.Double())
			} else {
				columns[i] += " " + v.String()
			}
		}
	}
	return columns
}

func TestHandle(t *testing.T) {
	got := columnsOf(t, convert(t, "name;age;price;note\nÄnne;7;9.50;\n\"Jo; Jr.\";;12.00;\n"))
	want := []string{
		"name BYTE_ARRAY Änne Jo; Jr.", "age INT64 7 <null>", "price DOUBLE 9.5 12", "note BYTE_ARRAY <null> <null>",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTypesLoseNothing(t *testing.T) {
	for cells, want := range map[string]string{ // "" is the same text
		"0 -9223372036854775808": "INT64 0 -9223372036854775808",
		"2 0.30000000000000004":  "DOUBLE 2 0.30000000000000004",
		"2.0 -2.25":              "DOUBLE 2 -2.25",
		"1 007":                  "",
		"1 +49":                  "",
		"1 1,5":                  "",
		"1 12E3":                 "",
		"1.5 NaN":                "",
		"1.1 1.10":               "",
		"1 12345678901234567890": "",
		"1 10000000000000000000": "",
		"0.5 9007199254740993":   "",
		"0.12345678901234567890": "",
	} {
		if want == "" {
			want = "BYTE_ARRAY " + cells
		}
		csv := "value;other\n" + strings.ReplaceAll(cells, " ", ";1\n") + ";1\n"
		if got := columnsOf(t, convert(t, csv))[0]; got != "value "+want {
			t.Errorf("%s: got %s, want %s", cells, got, want)
		}
	}
}

func TestOnlyAHeader(t *testing.T) {
	if got := columnsOf(t, convert(t, "b,a\n")); !slices.Equal(got, []string{"b BYTE_ARRAY", "a BYTE_ARRAY"}) {
		t.Errorf("got %q", got)
	}
}

func TestLargeFileHasSeveralRowGroups(t *testing.T) {
	const rows = groupBytes/1000 + 100
	f := convert(t, "id,text\n"+strings.Repeat("1,"+strings.Repeat("x", 1000)+"\n", rows))
	if f.NumRows() != rows || len(f.RowGroups()) != 2 {
		t.Errorf("%d rows in %d groups", f.NumRows(), len(f.RowGroups()))
	}
}

func TestErrorFileUntilFixed(t *testing.T) {
	const good, wide = "a,b\n1,2\n", maxColumns + 1
	w := waketest.New(t, nil)
	for _, csv := range []string{"", good, good + "1,2,3\n4,5\n", good, "b" + strings.Repeat(",a", wide) + "\n"} {
		if err := w.WriteFile("/inbox/a.csv", []byte(csv)); err != nil {
			t.Fatal(err)
		}
		if err := Handle(w.Context, w.Arrive("/inbox/a.csv")); err != nil {
			t.Fatal(err)
		}

		converted, refused := w.Exists("/parquet/a.parquet"), w.Exists("/parquet/a.parquet.error")
		if converted != (csv == good) || refused == converted || refused != (len(w.Host.Rejected) == 1) {
			t.Errorf("%.20q: converted %t, refused %t, rejected %q", csv, converted, refused, w.Host.Rejected)
		}
		clear(w.Host.Rejected)
	}
}
