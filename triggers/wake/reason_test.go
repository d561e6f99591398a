package wake_test

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestReasonIsForTheSender(t *testing.T) {
	for table, want := range map[string]string{
		"a,b\n1,2,3\n":          "the row on line 2: it has too many or too few columns; the header has only 2",
		"a,b\n1,\"2\n3,4\n":     "the row on line 2, up to line 3, column 5: a quotation mark is missing, or is one too many",
		"\x89PNG\r\n\x1a\n\x00": "line 1 is not UTF-8 text; save the file as UTF-8, or set the function's Encoding (Context.SetEncoding)",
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
