package egress

import "testing"

func TestANameStaysOneArgument(t *testing.T) {
	for name, want := range map[string]string{"a.b-c": "a.b-c", "a --yes": "'a --yes'", "--yes": "-- --yes", "a';b": `'a'\'';b'`} {
		if got := AllowCommand(name); got != "wakefs function allow "+want {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
