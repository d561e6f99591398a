package wrap

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

// TestBudgetWithADecimalComma passes --budget cpu=1m,memory=1,5GiB as the flag splits it.
func TestBudgetWithADecimalComma(t *testing.T) {
	t.Chdir(t.TempDir())
	f, err := New(Options{
		Name: "job", In: "/in", Out: "/out", Match: "*", Command: []string{"ls", "{file}"},
		Budget: []string{"cpu=1m", "memory=1", "5GiB"},
	})
	if err != nil {
		t.Fatal(err)
	}
	spec, err := script.Parse("job", f.Files)
	if err != nil || spec.Budget.Memory != 3<<29 || spec.Budget.CPU != time.Minute {
		t.Errorf("%+v, %v", spec, err)
	}
}
