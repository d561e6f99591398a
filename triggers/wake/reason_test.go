package wake_test

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestReasonIsForTheSender(t *testing.T) {
	w := waketest.New(t, map[string]string{"/f": "a,b\n1,2,3\n"})
	err := w.Context.EachCSV("/f", func(map[string]string) error { return nil })

	const want = "record on line 2: wrong number of fields; the header has only 2"
	if got := wake.ReasonOf(err); got != want {
		t.Errorf("%v becomes %q, want %q", err, got, want)
	}
}
