//go:build libraries

package e2e

import (
	"errors"
	"testing"
)

// TestFunctionsDocCompiledProgram follows the manual's recipe, which downloads a library.
func TestFunctionsDocCompiledProgram(t *testing.T) {
	blocks := map[string]string{}
	for _, b := range blocksOf(t, functionsDoc) {
		blocks[b.note] = b.text
	}
	n := startNode(t, "--allow-run-files")
	saveFiles(t, n.dir, map[string]string{
		"toml2json/main.go": blocks["toml2json/main.go"], "settings.go": blocks["settings.go"],
	})
	produce(t, n.dir, "sh", "-ec", blocks["build toml2json"])
	n.eventually("the function is deployed", func() error {
		if _, ok := n.triggers()["settings"]; !ok {
			return errors.New("it is not listed")
		}
		return nil
	})
	n.write("settings/a.toml", "[shop]\nopen = true\n")
	n.expect("settings/a.toml.json", `{"shop":{"open":true}}`+"\n")
	n.stop()
}
