package wrap

import (
	"encoding/base64"
	"os/exec"
	"strings"
	"testing"
)

func inShell(t *testing.T, lines string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", lines).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", lines, err, out)
	}
	return string(out)
}

// Git itself says what it adds.
func TestGitGetsNoPrivateContent(t *testing.T) {
	const private = `word="hunter2.txt"`
	for _, tt := range []struct {
		name, setUp string
		isAdded     bool
	}{
		{name: "db.conf", setUp: "true", isAdded: true},
		{name: "db.conf", setUp: "chmod 600 db.conf; git add db.conf", isAdded: true},
		{name: "db.conf", setUp: "chmod 600 db.conf"},
		{name: "db.conf", setUp: "echo /db.conf >.gitignore"},
		{name: "d [1].conf", setUp: "chmod 640 d*.conf"},
		{name: ".env", setUp: "echo .env >.git/info/exclude"},
		{name: ".env", setUp: "true"},
		{name: ".env", setUp: "git add .env", isAdded: true},
		{name: "db.conf", setUp: "rm -r .git; echo /db.conf >.gitignore"},
		{name: "db.conf", setUp: "rm -r .git; echo /other >.gitignore", isAdded: true},
		{name: "etc/db.conf", setUp: "chmod 700 etc"},
		{name: "lib.sh", setUp: "chmod 700 lib.sh"},
		{name: "db.conf", setUp: "mv db.conf real; ln -s real db.conf; echo real >.gitignore"},
		{name: "db.conf", setUp: "mv db.conf real; ln -s real db.conf; echo /db.conf >.gitignore"},
	} {
		project(t, map[string]string{"a.sh": `. "./` + tt.name + `"`, tt.name: private})
		inShell(t, "chmod -R go+rX .; git init -q; "+tt.setUp)
		for range 2 {
			if _, err := compiled(t, options("sh", "a.sh", "{file}")).Write(); err != nil {
				t.Fatal(err)
			}
		}

		added := inShell(t, "git init -q; git add -A f; git grep --cached '' f")
		hasContent := strings.Contains(added, "hunter2") || strings.Contains(added, base64.StdEncoding.EncodeToString([]byte(private)))
		if hasContent != tt.isAdded || !strings.Contains(added, "f/f.go:") || strings.Contains(added, "f/f.terminal:") != tt.isAdded {
			t.Errorf("after %s, git adds:\n%s", tt.setUp, added)
		}
	}
}

// Git does not ignore a file that it tracks.
func TestTrackedRecordGetsNoPrivateContent(t *testing.T) {
	project(t, map[string]string{"a.sh": ". ./.env"})
	write := func() error {
		_, err := compiled(t, options("sh", "a.sh", "{file}")).Write()
		return err
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	inShell(t, "git init -q; git add -A; echo .env >.gitignore; echo A=1 >.env")

	err := write()
	if err == nil {
		t.Fatal("the record was written")
	}
	_, advice, _ := strings.Cut(err.Error(), "first run: ")
	inShell(t, advice)
	if err := write(); err != nil {
		t.Fatal(err)
	}
	if added := inShell(t, "git add -A; git ls-files f"); strings.Contains(added, "f.terminal") {
		t.Error(added)
	}
}
