package wake_test

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestReasonIsForTheSender(t *testing.T) {
	for table, want := range map[string]string{
		"a,b\n1,2,3\n": "record on line 2: wrong number of fields; the header has only 2",
		"1,2.5\n2,3.5\n": `line 1: "1,2.5" looks like data, not like column names; add a header, ` +
			"or set NoHeader=true, or HeaderLine=1 if it is the header",
	} {
		w := waketest.New(t, map[string]string{"/f": table})
		err := w.Context.EachCSV("/f", func(map[string]string) error { return nil })
		if got := wake.ReasonOf(err); got != want {
			t.Errorf("%v becomes %q, want %q", err, got, want)
		}
	}
}
