package wrap

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

func TestGitGetsNoPrivateName(t *testing.T) {
	t.Chdir(project(t, map[string]string{
		"job/a.sh": `mv "$1" archive`, "job/archive/secret": "x", "job/secret.txt": "x", "secret.xlsx": "x", "secrets/archive/a": "x",
	}) + "/job")
	f := compiled(t, options("bash", "a.sh", "{file}"))
	if _, err := f.Write(); err != nil {
		t.Fatal(err)
	}

	out, err := exec.Command("sh", "-c", "cd f && git init -q && git add . && git grep --cached ''").CombinedOutput()
	if err != nil || strings.Contains(string(out), "secret") || !strings.Contains(string(out), `folder "./archive"`) {
		t.Errorf("%v\n%s", err, out)
	}

	delete(f.Files, namesFile("f"))
	if _, err := script.Compile("f", f.Files); err != nil {
		t.Errorf("without the names: %v", err)
	}
}
