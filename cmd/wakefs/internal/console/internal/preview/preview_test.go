package preview

import (
	"fmt"
	"strings"
	"testing"
)

func tableOf(content string, whole bool) *Table {
	text, ok := Text([]byte(content), whole)
	if !ok {
		return nil
	}
	table, _ := ParseTable(text, whole) // TestRefusedTables checks the errors
	return table
}

func TestTablesAsPeopleSaveThem(t *testing.T) {
	const want = `["name" "price"] [["Käse" "1,50"] ["Ei" "2"]] [false true]`
	utf16 := "\xff\xfe"
	for _, r := range "name\tprice\r\nKäse\t1,50\r\nEi\t2\r\n" {
		utf16 += string([]byte{byte(r), 0})
	}
	for _, content := range []string{
		"name,price\nKäse,\"1,50\"\nEi,2",
		"name, price\nKäse, \"1,50\"\nEi, 2\n",
		"\ufeffname;price\r\nKäse;1,50\r\n;\r\nEi;2\r\n\r\n",
		"name;price\rKäse;1,50\rEi;2\r",
		"sep=:\nname:price\nKäse:1,50\nEi:2\n",
		"Prices, as of May\n\nname|price\nKäse|1,50\nEi|2\n",
		utf16,
	} {
		table := tableOf(content, true)
		if table == nil || fmt.Sprintf("%q %q %v", table.Header, table.Rows, table.Numeric) != want {
			t.Errorf("%q is read as %+v", content, table)
		}
	}
	for _, content := range []string{"", "one\ncolumn\n", "sep=\"\na,b", "PK\x03\x04\x00\x00,\x01"} {
		if table := tableOf(content, true); table != nil && len(table.Rows) > 0 {
			t.Errorf("%q is read as %+v", content, table)
		}
	}
}

func TestCutTable(t *testing.T) {
	content := "size,text\n" + strings.Repeat("größe,\"two\nlines\"\n", 6)
	for end := len(content) - 40; end < len(content); end++ {
		table := tableOf(content[:end], false)
		last := table.Rows[len(table.Rows)-1]
		if !table.MoreRows || last[0]+last[1] != "größetwo\nlines" {
			t.Errorf("%d bytes are read as %+v", end, table)
		}
	}
	wide := tableOf(strings.Repeat("a,", 60)+"\n"+strings.Repeat(strings.Repeat("1,", 60)+"\n", 90), true)
	if !wide.MoreColumns || !wide.MoreRows {
		t.Error("a wide table does not say that it is cut")
	}
}

func TestRefusedTables(t *testing.T) {
	for content, want := range map[string]string{
		"name;price\nK\xe4se;1,50\n":   "line 2 is not UTF-8 text; save the file as UTF-8",
		"1,2\n3,4\n":                   "looks like data",
		"a,b\n1,2\n3,4,5\n6,7\n8,9\n":  "the row on line 3",
		"a,b\n1,\"2\"x\n3,4\n5,\"6\n7": "line 2, column 5",
	} {
		for _, whole := range []bool{true, false} {
			text, _ := Text([]byte(content), whole)
			if table, err := ParseTable(text, whole); table != nil || err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q is read as %+v, %v", content, table, err)
			}
		}
	}
}
