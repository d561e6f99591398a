package wrap

import "testing"

func TestComputedNamesComeAlong(t *testing.T) {
	for _, tt := range []struct {
		text, name string
		comes      bool
	}{
		{`shelve.open('catalog')`, "catalog.db", true},
		{`tie %h, 'SDBM_File', "$FindBin::Bin/counts"`, "counts.pag", true},
		{`f'sales-{date.today():%Y}.xlsx'`, "sales-2026.xlsx", true},
		{`'sales-' + str(year) + '.csv'`, "sales-2026.csv", true},
		{`cat "$HERE/sales-$(date +%Y).csv"`, "sales-2026.csv", true},
		{`cat "$2/sales-$year.csv" $name.csv`, "sales-2026.csv", false},
		{`row['salaries']`, "salaries.xlsx", false},
		{`cat host-$n.key`, "host-1.key", false},
	} {
		f := wrapped(t, "a.sh", map[string]string{"a.sh": tt.text, tt.name: "data"})
		if _, came := f.Files[tt.name]; came != tt.comes {
			t.Errorf("%s brings %s: %t", tt.text, tt.name, came)
		}
	}
}

func TestInputsOfATrialStayBehind(t *testing.T) {
	f := wrapped(t, "a.sh", map[string]string{"a.sh": `echo "$1" >> done.csv`, "done.csv": "trial.txt\n", "trial.txt": "data"})
	if _, came := f.Files["trial.txt"]; came {
		t.Error("a file comes along because a table lists it")
	}
}
