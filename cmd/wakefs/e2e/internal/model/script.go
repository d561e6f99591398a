package model

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/wakefs/wakefs/fs/testkit"
)

// script returns steps as lines that bash can run, as root in the root of the project.
func script(steps []step) string {
	var b strings.Builder
	b.WriteString(". cmd/wakefs/e2e/internal/model/testdata/shell.sh\n")
	for _, s := range steps {
		b.WriteString(s.text + "\n")
	}
	return b.String()
}

// CheckScript runs a seed, and then its printed steps in bash, which starts a node of its own. Both
// must lead to the same tree. project is the root of the project, and env has further variables
// for shell.sh.
func (m *Model) CheckScript(seed uint64, project string, env ...string) error {
	w := m.newWorld(seed, testkit.Patience)
	failure := w.run(m.randomSteps(seed))
	if failure != nil {
		return errors.New(failure.String())
	}
	result := filepath.Join(m.Scratch, w.name+"-script")
	text := script(w.taken) + sh("cp -a $M1/$W %s\n", result)
	cmd := exec.Command("bash", "-c", text)
	cmd.Dir = project
	cmd.Env = append(os.Environ(), env...)
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("the script of seed %d fails: %w\n%s\n%s", seed, err, text, output)
	}
	got, err := scan(result, nil)
	if err != nil {
		return err
	}
	diff := difference(got, w.tree)
	if diff != "" {
		return fmt.Errorf("the script of seed %d makes another tree: %s\n%s\n%s", seed, diff, text, output)
	}
	return nil
}
