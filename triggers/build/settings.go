package build

import (
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"strings"
)

// tagsDirective begins a line of go.mod that names build tags. They are part of the source, so that
// every command and every machine builds the same code.
const tagsDirective = "//wake:tags"

// tagsOf returns the build tags in the text of a go.mod, separated by commas.
func tagsOf(module string) string {
	var tags []string
	for line := range strings.Lines(module) {
		if words := strings.Fields(line); len(words) > 0 && words[0] == tagsDirective {
			tags = append(tags, words[1:]...)
		}
	}
	return strings.Join(tags, ",")
}

// warnOfWorkspace warns if `go build` would obey a go.work in the function's folder, if it has one.
func (c *compiler) warnOfWorkspace(folder string) error {
	if folder == "" {
		return nil
	}

	cmd := exec.CommandContext(c.ctx, "go", "env", "GOWORK")
	cmd.Dir, cmd.Env = folder, append(os.Environ(), "GOTOOLCHAIN=local")
	out, err := cmd.CombinedOutput()
	work := strings.TrimSpace(string(out))
	if err != nil {
		return fmt.Errorf("go env: %w: %s", err, work)
	}
	if strings.HasSuffix(work, ".work") {
		fmt.Fprintf(c.log, "warning: %s is ignored; a function is built with the versions in its own go.mod\n", work)
	}
	return nil
}

// warnOfToolchain warns if the text of a go.mod asks for a later Go than the one that was used.
func (c *compiler) warnOfToolchain(module, used string) {
	for line := range strings.Lines(module) {
		words := strings.Fields(line)
		if len(words) > 1 && words[0] == "toolchain" && version.Compare(words[1], used) > 0 {
			fmt.Fprintf(c.log, "warning: the toolchain in go.mod is ignored, and %s was used; "+
				"to change that, set GOTOOLCHAIN=%s\n", used, words[1])
		}
	}
}
