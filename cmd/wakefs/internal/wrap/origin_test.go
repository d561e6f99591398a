package wrap

import (
	"os/exec"
	"slices"
	"testing"
)

func TestOriginNoticesEdits(t *testing.T) {
	for _, tt := range []struct {
		edit          string
		scripts, data []string
		repeats       bool
	}{
		{edit: "touch a.sh; rm n.txt", repeats: true},
		{edit: "echo >>a.sh; echo >>n.txt", scripts: []string{"a.sh"}, data: []string{"n.txt"}, repeats: true},
		{edit: "echo >>a.sh; cp a.sh f", repeats: true},
		{edit: "chmod 666 f/.origin"},
		{edit: "mv f g; cp -a g f"},
	} {
		project(t, map[string]string{"a.sh": "cat n.txt", "n.txt": "1"})
		if _, err := compiled(t, options("sh", "a.sh", "{file}")).Write(); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("sh", "-ec", tt.edit).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}

		origin := ReadOrigin("f")
		scripts, data := origin.Changed()
		err := origin.Repeat(func(Options) error { return nil })
		if !slices.Equal(scripts, tt.scripts) || !slices.Equal(data, tt.data) || (err == nil) != tt.repeats {
			t.Errorf("after %s: %q, %q, %v", tt.edit, scripts, data, err)
		}
	}
}
