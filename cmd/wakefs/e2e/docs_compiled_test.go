//go:build libraries

package e2e

import (
	"strings"
	"testing"
)

// TestFunctionsDocCompiled follows the part of the manual that downloads a library, with each of
// its ways to deploy.
func TestFunctionsDocCompiled(t *testing.T) {
	for _, way := range []string{"install settings", "deploy settings"} {
		t.Run(way, func(t *testing.T) { followCompiled(t, way) })
	}
}

func followCompiled(t *testing.T, way string) {
	blocks := map[string]string{}
	for _, b := range guideBlocks(t, "FUNCTIONS.md") {
		blocks[b.note] = b.text
	}

	u := newReadmeUser(t)
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOPROXY", "GOSUMDB"} {
		u.env = append(u.env, name+"="+strings.TrimSpace(produce(t, ".", "go", "env", name)))
	}
	u.run("make run")
	u.paste("bin/wakefs function new settings --compiled\n")
	saveFiles(t, u.path("."), map[string]string{"settings/settings.go": blocks["settings/settings.go"]})

	out := u.paste("PATH=$PWD/bin:$PATH\n" + blocks[way] + `
mkdir mnt/settings && printf '[shop]\nopen = true\n' > mnt/settings/a.toml
wakefs function wait
cat mnt/settings/a.toml.json
`)
	if !strings.HasSuffix(out, `{"shop":{"open":true}}`) {
		t.Errorf("the function has written %q", out)
	}
}
