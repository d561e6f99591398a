package wake_test

import (
	"errors"
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

var jsonPair = regexp.MustCompile(`"([^"]*)": "([^"]*)"`)

// readTable returns a table's header and rows as lines with | between the values, and the log.
func readTable(t *testing.T, content string, o wake.TableOptions) (table, log string, err error) {
	t.Helper()
	w := waketest.New(t, map[string]string{"/f": content})
	_, err = w.TableToJSON("/f", "/g", o)

	var lines []string
	for line := range strings.Lines(w.Read("/g")) {
		var names, values []string
		for _, pair := range jsonPair.FindAllStringSubmatch(line, -1) {
			names, values = append(names, pair[1]), append(values, pair[2])
		}
		if names != nil && lines == nil {
			lines = append(lines, strings.Join(names, "|"))
		}
		if names != nil {
			lines = append(lines, strings.Join(values, "|"))
		}
	}
	return strings.Join(lines, "\n"), strings.Join(w.Logs(), "\n"), err
}

// TestExports reads files in the manner of banks and instruments, without any option.
func TestExports(t *testing.T) {
	const entries = "Date;Text;Amount;Currency\n02.02.2026;Baker;-3,50;EUR\n03.02.2026;Wages;1.200,00;EUR\n"
	statement := strings.ReplaceAll(strings.TrimSpace(entries), ";", "|")
	const readings, series = "time,temp\n10:00,21.5\n10:01,21.7\n", "time|temp\n10:00|21.5\n10:01|21.7"
	for _, tt := range []struct{ name, file, want, log string }{
		{"labels, saved by a spreadsheet", "Account;DE00 1234;;\nPeriod;February;;\n;;;\n" + entries, statement, "begins in line 4"},
		{"labels without an empty row", "Account;DE00 1234;;\nPeriod;February;;\n" + entries, statement, "begins in line 3"},
		{"a title with a comma", "Statement, February\n" + entries, statement, "begins in line 2"},
		{
			"two blocks of labels, and a footer",
			"Savings Bank\n\n\"Account:\";\"DE00 1234\";\n\"Balance:\";\"1.000,00 EUR\";\n\n" + entries + "\nClosing balance;2.196,50\nEnd\n",
			statement, "line 6; the lines above it are skipped\n/f: the footer from line 10 on",
		},
		{"an account above its entries", "Account;Owner;Currency\n1234;Ada;EUR\n\n" + entries, statement, "begins in line 4"},
		{"signatures", entries + "\nPrepared by;Ada\nChecked by;Bob\n", statement, "footer from line 5"},
		{"a padded footer", readings + "10:02,21.9\n,\nEnd of data,\n", series + "\n10:02|21.9", "footer from line 6"},
		{
			"padded totals", "a,b,c,d,e\nx,u,1,100,k\ny,v,2,200,l\nz,w,9,40.50,m\n,,,,\nTotal,,12,340.50,\n",
			"a|b|c|d|e\nx|u|1|100|k\ny|v|2|200|l\nz|w|9|40.50|m", "footer from line 6",
		},
		{"sparse last rows", "n,a,b\n1,x,1\n2,y,1\n3,z,1\n4,,3\n,w,\n5,,\n", "n|a|b\n1|x|1\n2|y|1\n3|z|1\n4||3\n|w|\n5||", ""},
		{"a code below numbers", "n,a\n1,x\n2,y\nA17,z\n", "n|a\n1|x\n2|y\nA17|z", ""},
		{"a total among the rows", "k,v\nok,9\ntotal,12\nfailed,3\n", "k|v\nok|9\ntotal|12\nfailed|3", ""},
		{"no entries", "Account;DE00 1234\nPeriod;February\n\nDate;Text;Amount;Currency\n", "", "begins in line 4"},
		{"sep= above labels", "sep=;\nAccount;DE00 1234\n\n" + entries, statement, "begins in line 4"},
		{"sep=, padded", "sep=;;;;\n" + entries, statement, ""},
		{"a separator ends the header", strings.Replace(entries, "Currency", "Currency;", 1), statement, ""},
		{"a title with another separator", "Report of May, final\n\nk|v\na|1\n", "k|v\na|1", "begins in line 3"},
		{"comments above", "# Logger 7, firmware 2\n# rate: 1/min\n" + readings, series, "begins in line 3"},
		{"a comment as wide as the table", "# Logger 7, firmware 2\n" + readings, series, "begins in line 2"},
		{"the header is a comment", "# Logger 7\n# " + readings, "# " + series, "begins in line 2"},
		{"comments below", strings.Replace(readings, "10:01", "# paused\n10:01", 1) + "# end\n", series, "line 3 and the last in line 5"},
		{"order numbers", "#,item\n#1001,tea\n#1002,rice\n", "#|item\n#1001|tea\n#1002|rice", ""},
		{"units", "t\tU\ns\tmV\n0,0\t1,5E-3\n0,1\t1,6E-3\n", "t|U\ns|mV\n0,0|1,5E-3\n0,1|1,6E-3", "line 2 looks like units"},
		{
			"sections", "[Header]\nModel,UV-9\nSlit,2\n\n[Data]\nnm,A,B\n400,0.1,0.2\n401,0.3,0.4\n",
			"nm|A|B\n400|0.1|0.2\n401|0.3|0.4", "begins in line 6",
		},
		{"a plate", "Plate 1,,,\n,,,\n,1,2,3\nA,0.5,0.2,0.9\nB,0.4,0.1,0.7\n", "column1|1|2|3\nA|0.5|0.2|0.9\nB|0.4|0.1|0.7", "line 3"},
		{"years", "country,2024,2025\nPeru,33.7,34.0\n", "country|2024|2025\nPeru|33.7|34.0", "taken for column names"},
		{"months", "item,2026-01,2026-02\ntea,3,4\n", "item|2026-01|2026-02\ntea|3|4", ""},
		{
			"a long list with a late remark", "name,town,\n" + strings.Repeat("A,B,\n", 40) + ",,\nIris,Corby,moved\nAnn,Ely,\n",
			"name|town|column3\n" + strings.Repeat("A|B|\n", 40) + "Iris|Corby|moved\nAnn|Ely|", "",
		},
		{"a sparse row between others", "a,b,c\nx,1,2\n,,\ny,,\nz,3,4\n", "a|b|c\nx|1|2\ny||\nz|3|4", ""},
		{"an empty row below the header", "a,b,c\n,,\nx,y,\nz,w,\n", "a|b|c\nx|y|\nz|w|", ""},
		{"no entries, and a footer", "Statement\n\nDate;Text;Amount\n\nEnd of list\n", "", "footer from line 5"},
		{"labels, no entries, and a balance", "Account;12\nPeriod;May\n\nDate;Text;Amount;Currency\n\nBalance;0\n", "", "footer from line 6"},
		{"groups", "name,city\nAda,Ulm\n\nBob,Bonn\nCy,Rome\n", "name|city\nAda|Ulm\nBob|Bonn\nCy|Rome", ""},
	} {
		for _, file := range []string{tt.file, strings.ReplaceAll(tt.file, "\n", "\r\n")} {
			got, log, err := readTable(t, file, wake.TableOptions{})
			if err != nil || got != tt.want || !strings.Contains(log, tt.log) || tt.log == "" && log != "" {
				t.Errorf("%s: %v, logged %q:\n%s", tt.name, err, log, got)
			}
		}
	}
}

// TestExportsThatNeedAnOption checks that the error names the cause and an option that works.
func TestExportsThatNeedAnOption(t *testing.T) {
	const data = "looks like data, not like column names; add a header, or set NoHeader=true"
	none, footer := wake.TableOptions{NoHeader: true}, wake.TableOptions{FooterRows: 1}
	for _, tt := range []struct {
		file, err string
		options   wake.TableOptions
		want      string
	}{
		{"02.02.2026;Baker;-3,50\n03.02.2026;Wages;12,00\n", data, none, "02.02.2026|Baker|-3,50\n03.02.2026|Wages|12,00"},
		{"\"02/02/2026\",\"-3.50\",\"ATM\"\n\"02/03/2026\",\"12\",\"1001\"\n", data, none, "02/02/2026|-3.50|ATM\n02/03/2026|12|1001"},
		{"1,5;2,5\n3,5;4,5\n", data, none, "1,5|2,5\n3,5|4,5"},
		{"Ada,36\nBob,41\n", data, none, "Ada|36\nBob|41"},
		{"Ada,ada@example.com\nBob,b@example.org\n", data, none, "Ada|ada@example.com\nBob|b@example.org"},
		{"21.5\n21.7\n", data, none, "21.5\n21.7"},
		{"1,NA,3\n", data, none, "1|NA|3"},
		{"Account;12;;\n;;;\n1.2.26;Baker;-3;EUR\n2.2.26;Tea;-1;EUR\n", "or in line 3; remove the lines above it, or set HeaderLine, and NoHeader", none, "1.2.26|Baker|-3|EUR\n2.2.26|Tea|-1|EUR"},
		{"# Logger 7\n1,2.5\n2,3.5\n", "line 2: ", none, "1|2.5\n2|3.5"},
		{"sample,400.2,390\nA,0.1,0.2\n", "HeaderLine=1 if it is the header", wake.TableOptions{HeaderLine: 1}, "A|0.1|0.2"},
		{"Unit:,X\nAda,Ulm\n", "looks like a label", wake.TableOptions{HeaderLine: 2, NoHeader: true}, "Ada|Ulm"},
		{"Logger 7\n\ntemp\n21.5\n21.7\n", "in line 1 or in line 3", wake.TableOptions{HeaderLine: 3}, "21.5\n21.7"},
		{"Device,TH-2\nSerial,4711\n\nt,v\n10:00,2\n10:01,3\n", "set HeaderLine", wake.TableOptions{HeaderLine: 4}, "10:00|2\n10:01|3"},
		{"Device,TH-2\nSerial,4711\nt,v\n10:00,2\n10:01,3\n", "set HeaderLine", wake.TableOptions{HeaderLine: 3}, "10:00|2\n10:01|3"},
		{"Full name,\nNora,call\nTom,mail\nIris,\n", "set HeaderLine", wake.TableOptions{HeaderLine: 1}, "Nora|call\nTom|mail\nIris|"},
		{
			"name,town,\nAda,Ulm,\n,,\nIris,Corby,moved\nAnn,Ely,left\n", "set HeaderLine",
			wake.TableOptions{HeaderLine: 1}, "Ada|Ulm|\nIris|Corby|moved\nAnn|Ely|left",
		},
		{"name,town,note\nAda,Ulm,\nBob,Bonn,\n\nIris,Corby\n", "set FooterRows", wake.TableOptions{FooterRows: 1}, "Ada|Ulm|\nBob|Bonn|"},
		{"t,a,b\n1,2,3\n,,\nPrinted today,,\n", "line 4 could be a row or begin a footer", footer, "1|2|3"},
		{"t,a,b\n1,2,3\n,,\nTotal,2,3\n", "set FooterRows", footer, "1|2|3"},
		{"a,b,c,d,e,f\nx,u,12,340.50,k,l\nTotal,,12,340.50,,\n", "set FooterRows=1", footer, "x|u|12|340.50|k|l"},
		{"a;b\nx;-3,50\ny;1.200,00\nz;4\nCelkem;1.200,50\n", "set FooterRows=1", footer, "x|-3,50\ny|1.200,00\nz|4"},
		{"a,b\nx,100\ny,200\nz,300\nTotal,600\nMean,200\n", "set FooterRows=2", wake.TableOptions{FooterRows: 2}, "x|100\ny|200\nz|300"},
		{"a,b\nShell,1\nTotal,2\n", "or NoFooter=true", wake.TableOptions{NoFooter: true}, "Shell|1\nTotal|2"},
		{"n,a,b,c\n1,x,y,z\n,,,\n,u,v,w\n", "or NoFooter=true", wake.TableOptions{NoFooter: true}, "1|x|y|z\n|u|v|w"},
		{"t,a,b\n1,2,3\n,,\n,,3\n", "set FooterRows", footer, "1|2|3"},
		{workbook(t, `<row><c><v>1</v></c><c><v>2</v></c></row><row r="4"><c t="str"><v>Printed today</v></c></row>`, "", ""),
			"set FooterRows", footer, "1|2"},
		{"Statement\n\nDate;Text;Amount\n\nClosing balance;0\nEnd\n", "set FooterRows", wake.TableOptions{FooterRows: 2}, ""},
		{"t,a,b,c\n1,2,3,4\n,,,\nBalance,,3,EUR\n", "set FooterRows", footer, "1|2|3|4"},
		{"Statement;;\n;;\nDate;Text;Amount\n;;\nEnd of list;;\n", "set HeaderLine", wake.TableOptions{HeaderLine: 3, FooterRows: 1}, ""},
		{"Date;Text;Amount\n;;\nEnd of list;;\n", "set FooterRows", footer, ""},
		{"a,b;c\n1,2;3\n", "set Separator", wake.TableOptions{Separator: ";"}, "1,2|3"},
		{"temp\n1,5\n2,5\n", "set Separator", wake.TableOptions{Separator: "tab"}, "1,5\n2,5"},
		{"t,a,b\n1,2,3\nEnd of data\n", "if it is a footer, set FooterRows", wake.TableOptions{FooterRows: 1}, "1|2|3"},
		{
			"t,v\n1,2\n3,4\n\nx,y,z\n5,6,7\n", "line 5 begins a second table, below that of line 1",
			wake.TableOptions{HeaderLine: 5}, "5|6|7",
		},
		{
			"t,a,b\n1,2,3\n\nSum,5\n4,5,6\n", "record on line 4: wrong number of fields",
			wake.TableOptions{FooterRows: 2}, "1|2|3",
		},
		{"\"Report\" of May\nt,v\n1,2\n", "line 1", wake.TableOptions{HeaderLine: 2}, "1|2"},
		{strings.Repeat("key,value\n", 150) + "t,a,b\n1,2,3\n", "record on line 151", wake.TableOptions{HeaderLine: 151}, "1|2|3"},
	} {
		if got, _, err := readTable(t, tt.file, wake.TableOptions{}); !errors.Is(err, wake.ErrFormat) ||
			!strings.Contains(err.Error(), tt.err) {
			t.Errorf("%.60q: %v:\n%.200s", tt.file, err, got)
		}
		got, _, err := readTable(t, tt.file, tt.options)
		if _, rows, _ := strings.Cut(got, "\n"); err != nil || rows != tt.want {
			t.Errorf("%.60q with %+v: %v:\n%s", tt.file, tt.options, err, got)
		}
	}
}

func TestWrongTableOptions(t *testing.T) {
	for _, tt := range []struct {
		options wake.TableOptions
		is      error
		want    string
	}{
		{wake.TableOptions{Separator: "semicolon"}, fs.ErrInvalid, "one character"},
		{wake.TableOptions{HeaderLine: -1}, fs.ErrInvalid, "set NoHeader"},
		{wake.TableOptions{FooterRows: 1001}, fs.ErrInvalid, "0 to 1000"},
		{wake.TableOptions{HeaderLine: 2}, wake.ErrFormat, "line 2 is empty"},
		{wake.TableOptions{HeaderLine: 9}, wake.ErrFormat, "no line 9"},
		{wake.TableOptions{HeaderLine: 3}, wake.ErrFormat, "record on line 5"},
	} {
		_, _, err := readTable(t, "Title\n\na,b\n1,2\n3\n", tt.options)
		if !errors.Is(err, tt.is) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: %v", tt.options, err)
		}
	}
}

func TestHeaderLineBeyondTheEnd(t *testing.T) {
	for _, file := range []string{"", "a,b", "a,b\n1,2\n", "a,b\n1,2\n\n\n\n", "a,b\n1,2\n,\n,\n", workbook(t, "", "", "")} {
		_, _, err := readTable(t, file, wake.TableOptions{HeaderLine: 3})
		if !errors.Is(err, wake.ErrFormat) || !strings.Contains(err.Error(), "no line 3, which HeaderLine names") {
			t.Errorf("%.40q: %v", file, err)
		}
	}
}
