package wake_test

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestTableColumns(t *testing.T) {
	for _, tt := range []struct {
		text    string
		options wake.TableOptions
		want    []string
	}{
		{"z,a,,a\n1,2,3,4\n", wake.TableOptions{}, []string{"z", "a", "column3", "a_2"}},
		{"title\nb;a\n", wake.TableOptions{HeaderLine: 2}, []string{"b", "a"}},
		{"1,2\n", wake.TableOptions{NoHeader: true}, []string{"column1", "column2"}},
		{"", wake.TableOptions{}, nil},
	} {
		w := waketest.New(t, map[string]string{"/a.csv": tt.text})
		if got, err := w.TableColumns("/a.csv", tt.options); err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%q: %q, %v; want %q", tt.text, got, err, tt.want)
		}
	}
}
