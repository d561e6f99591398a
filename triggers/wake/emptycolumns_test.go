package wake_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
)

func TestOmitEmptyColumns(t *testing.T) {
	omit := wake.TableOptions{OmitEmptyColumns: true}
	for _, tt := range []struct{ file, want string }{
		{",name,city\n,Ada,Ulm\n,Bob,Bonn\n", "name|city\nAda|Ulm\nBob|Bonn"},
		{"name;city;\nAda;Ulm;\nBob;Bonn;\n", "name|city\nAda|Ulm\nBob|Bonn"},
		{"Report,,,\n,,,\n,name,city,\n,Ada,Ulm,\n,Bob,Bonn, \n", "name|city\nAda|Ulm\nBob|Bonn"},
		{",name,city\n,Ada,\n,Bob,\n", "name|city\nAda|\nBob|"},
		{",name,city,\n,Ada,Ulm,\n,Bob,Bonn,late\n", "name|city|column4\nAda|Ulm|\nBob|Bonn|late"},
		{",name,city\n,Ada,Ulm\n,Bob,1\n", "name|city\nAda|Ulm\nBob|1"},
	} {
		got, log, err := readTable(t, tt.file, omit)
		if err != nil || got != tt.want {
			t.Errorf("%q: %v:\n%s", tt.file, err, got)
		}

		// Without the option, a script reads what it always has.
		all, sameLog, err := readTable(t, tt.file, wake.TableOptions{})
		if err != nil || strings.Count(all, "|") <= strings.Count(got, "|") || log != sameLog {
			t.Errorf("%q without the option: %v, logged %q instead of %q:\n%s", tt.file, err, sameLog, log, all)
		}
	}

	got, _, err := readTable(t, ",1,2\n,3,4\n", wake.TableOptions{OmitEmptyColumns: true, NoHeader: true})
	if err != nil || got != "column2|column3\n1|2\n3|4" {
		t.Errorf("without a header: %v:\n%s", err, got)
	}
	if _, _, err := readTable(t, ",a,b\n,x,y\n,x,y,z,z\n,x,y\n", omit); !errors.Is(err, wake.ErrFormat) {
		t.Errorf("a malformed record: %v", err)
	}
}
