package cli

import (
	"errors"
	"fmt"
	"go/token"
	iofs "io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/trial"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/script"
)

func newTriggerNew() *cobra.Command {
	var like string
	cmd := &cobra.Command{
		Use:     "new NAME [--like SAMPLE]",
		Aliases: []string{"add"},
		Short:   "Create a starter script and its test in this directory",
		Long: `Create a starter script and its test in this directory: NAME.go and NAME_test.go.
With --like the script is a copy of a sample. No node is needed, and nothing is deployed.`,
		Example: "  wakefs function new invoices --like csv2json\n  wakefs function test invoices.go --file orders.csv",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			name := a[0]
			if !token.IsIdentifier(name) {
				return usagef("invalid script name %q: use letters, digits and _, such as resize_photos", name)
			}
			src, python, err := scaffold(name, like)
			if err != nil {
				return err
			}
			test, err := scaffoldTest(name, src)
			if err != nil {
				return err
			}
			if err := create(name+".go", src); err != nil {
				return err
			}
			if err := create(name+"_test.go", test); err != nil {
				return err
			}
			files := []string{name + ".go"}
			if python != "" {
				if err := create(name+".py", python); err != nil {
					return err
				}
				files = []string{name + ".py", name + ".go"}
			}
			fmt.Fprintf(cmd.OutOrStdout(),
				"wrote %s and %s_test.go\n\ntry it:      wakefs function test %s.go --file SAMPLE\n"+
					"test it:     %s\ndeploy it:   cp %s MOUNT/triggers/\n",
				strings.Join(files, ", "), name, name, howToTest(name), strings.Join(files, " "))
			if spec, err := script.Parse(name, map[string]string{name + ".go": src}); err == nil && len(spec.Run) > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "allow it:    wakefs up --allow-run %s\n", strings.Join(spec.Run, " --allow-run "))
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&like, "like", "", "start from a sample: "+strings.Join(sampleNames(), ", "))
	completeFlag(cmd, "like", sampleNames())
	return cmd
}

// howToTest returns the commands that run a new script's test. If the directory holds another
// script, which is another package, they first move the new one into its own directory.
func howToTest(name string) string {
	var steps []string
	if scripts, _ := filepath.Glob("*.go"); len(scripts) > 2 {
		steps = append(steps, fmt.Sprintf("mkdir %s && mv %[1]s.go %[1]s_test.go %[1]s && cd %[1]s", name))
	}
	mod, ok := goMod()
	if !ok {
		steps = append(steps, "go mod init "+name)
	}
	if !strings.Contains(mod, "github.com/wakefs/wakefs") {
		steps = append(steps, "go get github.com/wakefs/wakefs/triggers/wake")
	}
	return strings.Join(append(steps, "go test"), " && ")
}

// goMod returns the go.mod of the module that contains the working directory, if any.
func goMod() (text string, ok bool) {
	dir, err := os.Getwd()
	for err == nil {
		if b, err := os.ReadFile(filepath.Join(dir, "go.mod")); err == nil {
			return string(b), true
		}
		if dir == filepath.Dir(dir) {
			break
		}
		dir = filepath.Dir(dir)
	}
	return "", false
}

func sampleNames() []string {
	var names []string
	for _, s := range examples.Library() {
		names = append(names, s.Name)
	}
	return names
}

// create writes a new file, and fails if it exists.
func create(name, content string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, iofs.ErrExist) {
		return fmt.Errorf("%s already exists: choose another name, or remove it", name)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, f.Close())
}

// scaffold returns the source of a new script, and that of the Python script that it runs, if any.
func scaffold(name, like string) (src, python string, err error) {
	if like == "" {
		return examples.Starter(name), "", nil
	}
	for _, s := range examples.Library() {
		if s.Name == like {
			return s.Adapt(name, nil), string(s.Python), nil
		}
	}
	return "", "", usagef("--like %s: there is no such sample%s; there are %s",
		like, script.DidYouMean(like, sampleNames()), strings.Join(sampleNames(), ", "))
}

// scaffoldTest returns a skeleton test for a script.
func scaffoldTest(name, src string) (string, error) {
	prog, err := script.Compile(name, map[string]string{name + ".go": src})
	if err != nil {
		return "", err
	}
	file, event, files := "", `w.Arrive("FILE")`, `map[string]string{"FILE": "hello\n"}`
	if len(prog.Spec.Rules) == 0 {
		event, files = `wake.Event{Type: wake.Every, Time: waketest.Time}`, "nil"
	} else {
		typ := prog.Spec.Rules[0].Events[0]
		file = trial.PlaceFor(prog, typ, "sample")
		if typ != "arrive" {
			event = fmt.Sprintf("w.Event(%q, %q)", typ, "FILE")
		}
	}
	if prog.Spec.Batch > 0 {
		event = "[]wake.Event{" + event + "}"
	}
	programs := ""
	if len(prog.Spec.Run) > 0 {
		programs = newTestPrograms
	}
	text := strings.NewReplacer("HANDLER", prog.Spec.Handler(), "EVENT", event, "FILES", files, "PROGRAMS", programs).
		Replace(newTest)
	if !strings.Contains(text, "wake.Event") && programs == "" {
		text = strings.Replace(text, "\t\"github.com/wakefs/wakefs/triggers/wake\"\n", "", 1)
	}
	return strings.NewReplacer("FILE", file, "NAME", name).Replace(text), nil
}

const newTestPrograms = `
	w.Host.Run = func(cmd *wake.Cmd) int {
		t.Log("runs", cmd) // write the program's results here, with w.Write or to cmd.Stdout
		return 0
	}`

const newTest = `package NAME

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHANDLER(t *testing.T) {
	w := waketest.New(t, FILES)PROGRAMS
	if err := HANDLER(w.Context, EVENT); err != nil {
		t.Fatal(err)
	}
	for name, content := range w.Files() {
		t.Logf("%s: %q", name, content) // replace this with assertions
	}
}
`
