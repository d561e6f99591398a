package wake_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestNumbersInJSONArriveWhole(t *testing.T) {
	for number, want := range map[string]any{
		"0": 0.0, "0.0": 0.0, "-12": -12.0, "9007199254740991": 9007199254740991.0, "0.1": 0.1, "2.50": 2.5, "1E22": 1e22,
		"0.10000000000000001": 0.1, "0.30000000000000004": 0.30000000000000004, "5e-324": 5e-324, "-0.00120e3": -1.2,

		// nil stands for a json.Number.
		"9007199254740992": nil, "9007199254740993": nil, "-1234567890123456789": nil, "1234567890123456789.0": nil,
		"12345678901234567.89": nil, "0.1234567890123456789": nil, "1e999": nil, "1e-999": nil,
	} {
		if want == nil {
			want = json.Number(number)
		}
		w := waketest.New(t, map[string]string{"/f": fmt.Sprintf(`{"a": %s, "b": [{"c": %[1]s}]}`, number)})
		var got map[string]any
		err := w.EachJSON("/f", func(record map[string]any) error {
			got = record
			return nil
		})
		if err != nil || !reflect.DeepEqual(got, map[string]any{"a": want, "b": []any{map[string]any{"c": want}}}) {
			t.Errorf("%s: %#v, %v", number, got, err)
		}
	}
}
