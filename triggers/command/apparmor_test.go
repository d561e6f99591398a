package command

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// writeFiles creates files, by their paths below root.
func writeFiles(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		at := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhenAppArmorIsTheCause(t *testing.T) {
	const setting, profile = "sys/kernel/apparmor_restrict_unprivileged_userns", "self/attr/apparmor/current"
	for name, c := range map[string]struct {
		files map[string]string
		want  bool
	}{
		"Debian":           {map[string]string{profile: "unconfined\n"}, false},
		"Ubuntu":           {map[string]string{setting: "1\n", profile: "unconfined\n"}, true},
		"turned off":       {map[string]string{setting: "0\n", profile: "unconfined\n"}, false},
		"with the profile": {map[string]string{setting: "1\n", profile: "usr.bin.wakefs (unconfined)\n"}, false},
	} {
		proc := t.TempDir()
		writeFiles(t, proc, c.files)
		if got := appArmorRestricts(proc); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAppArmorCommand(t *testing.T) {
	shipped, err := os.ReadFile("../../cmd/wakefs/dist/usr.bin.wakefs")
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(regexp.MustCompile("#.*").ReplaceAllString(string(shipped), ""))

	for binary, want := range map[string]string{
		"/usr/bin/wakefs":       "echo '" + strings.Join(words, " ") + "' | sudo tee /etc/apparmor.d/usr.bin.wakefs && ",
		"/home/jö's {a}/wakefs": " profile home.j___s__a_.wakefs /home/j???s??a?/wakefs flags=",
	} {
		if got := appArmorCommand(binary); !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}
