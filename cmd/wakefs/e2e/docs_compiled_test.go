//go:build libraries

package e2e

import (
	"strings"
	"testing"
)

// These tests follow the parts of the manual that download a library.

func TestFunctionsDocCompiled(t *testing.T) {
	blocks := map[string]string{}
	for _, b := range blocksOf(t, repoRoot+"/docs/FUNCTIONS.md") {
		blocks[b.note] = b.text
	}
	n := startNode(t, "--allow-run-files")
	saveFiles(t, n.dir, map[string]string{"settings/settings.go": blocks["settings/settings.go"]})
	produce(t, n.dir, "sh", "-ec", `wakefs() { "$WAKEFS_BIN" "$@"; }`+"\n"+blocks["deploy settings"])
	n.ok("function", "wait")

	n.write("settings/a.toml", "[shop]\nopen = true\n")
	n.expect("settings/a.toml.json", `{"shop":{"open":true}}`)
	n.stop()
}

func TestReadmeCompiled(t *testing.T) {
	u := newReadmeUser(t)
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOPROXY", "GOSUMDB"} {
		u.env = append(u.env, name+"="+strings.TrimSpace(produce(t, ".", "go", "env", name)))
	}
	_, section, _ := strings.Cut(readme(t), compiledSection)
	u.run("make run")
	out := u.follow(section)
	if !strings.HasSuffix(out, "9.5") {
		t.Errorf("the function has written %q", out)
	}
}
