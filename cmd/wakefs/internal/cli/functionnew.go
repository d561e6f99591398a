package cli

import (
	"fmt"
	gobuild "go/build"
	"go/token"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
)

func newTriggerNew() *cobra.Command {
	var like string
	var compiled bool
	var around wrap.Options
	forCommand := commandFlags(&around)
	cmd := &cobra.Command{
		Use:   "new NAME [--like STARTER] [--compiled] [-- COMMAND...]",
		Short: "Create a starter script, or the function around a command",
		Long: `Create a starter script and its test in this directory: NAME.go and NAME_test.go.
No node is needed, and nothing is deployed. --like begins with a sample, or with one of these:

  convert  converts each file          service  sends each file to a web service
  program  runs a program for it       cleanup  removes old files each night
  table    appends a row to a table

With --compiled they are in the folder NAME, for a function that uses libraries or computes much.

With a COMMAND it creates the folder NAME, with a function that runs the command for each file.
Type it where it works in your terminal, with these in place of the paths:

  {file}  the file that has arrived    {name}  its name
  {dir}   its folder                   {stem}  its name without the ending of --match
  {out}   the folder for its results: --out, or the same subfolder of it that the file has in --in

No shell reads the command. It runs in a sandbox, with copies of the scripts and settings that it
names. To change the command, run this again. The manual's PROGRAMS.md has the details.

With --image the command runs in a container instead, as with "docker run --rm --network none".

With --every the command runs once at each time, or for each file if it has a placeholder for one.
A single run gets the time for which it was due in {due} and WAKEFS_DUE, as 2026-01-30T23:00:00Z.

If --match ends in a slash, the command runs once for each such folder, when nothing in it has
changed for the time of --settle. {file} and {dir} are then that folder.`,
		Example: `  wakefs function new shout --like convert
  wakefs function test shout.go --file letter.txt

  wakefs function new convert --in /scans --out /text --match '*.pdf' -- \
      pdftotext {file} {out}/{stem}.txt
  wakefs function test convert --file letter.pdf

  wakefs function new pdf --image mnt/images/pandoc.tar --in /notes --out /pdf \
      --volume {dir}:/data -- {name} -o {out}/{stem}.pdf

  wakefs function new nightly --every '0 3 * * *' --in /logs --match '*.log' -- gzip {file}
  wakefs function new report --every '0 23 * * *' --read /results -- python3 report.py {due} {out}`,
		Args: args(nameAndCommand),
		RunE: func(cmd *cobra.Command, a []string) error {
			name := a[0]
			if err := checkImageFlags(cmd, &around); err != nil {
				return err
			}
			if around.Script != "" || around.Image != "" || len(a) > 1 {
				around.Name, around.Command = wrap.NameFor(name), a[1:]
				return wrapCommand(cmd, around)
			}
			if !token.IsIdentifier(name) || !layout.IsScript(name+".go") || !goBuilds(name+".go") {
				return usagef("invalid script name %q: use letters, digits and _, such as resize_photos, "+
					"without _ at the start, or an ending that means something to Go, such as _test or _windows", name)
			}

			var misplaced error
			forCommand.VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					misplaced = usagef("--%s goes with -- COMMAND or --run; for another function, edit the script that this writes", f.Name)
				}
			})
			if misplaced != nil {
				return misplaced
			}

			files, err := scaffold(name, like)
			if err != nil {
				return err
			}
			if err := addNeeds(name, files, around.Needs, like == ""); err != nil {
				return err
			}
			settles := strings.Contains(files[name+".go"], "\n//wake:settle ")
			if compiled || script.IsCompiled(name, files) {
				err = createCompiled(cmd.OutOrStdout(), name, files)
			} else {
				err = createPlain(cmd.OutOrStdout(), name, files)
			}
			if err != nil {
				return err
			}
			adviseSettle(cmd.OutOrStdout(), around.Needs, settles, "//wake:settle 1m")
			return nil
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&like, "like", "", "begin with one of the starters above, or with a sample: "+
		strings.Join(sampleNames(examples.All()), ", "))
	cmd.Flags().BoolVar(&compiled, "compiled", false, "write a function that is compiled, and can use libraries in pure Go")
	cmd.Flags().StringArrayVar(&around.Needs, "needs", nil, "other files to wait for, as in //wake:needs, such as '{stem}.dbf {stem}.shx'")
	cmd.Flags().StringVar(&around.Script, "run", "", "short for the command SCRIPT {file} {out}, with the script's interpreter")
	for _, group := range commandFlagGroups {
		addFlags(cmd, group.heading, func(set *pflag.FlagSet) {
			for _, name := range strings.Fields(group.flags) {
				set.AddFlag(forCommand.Lookup(name))
			}
		})
	}
	cmd.MarkFlagsMutuallyExclusive("like", "run")
	cmd.MarkFlagsMutuallyExclusive("compiled", "run")
	completeFlag(cmd, "like", likeNames())
	return cmd
}

// commandFlagGroups has each of the commandFlags under its heading.
var commandFlagGroups = []struct{ heading, flags string }{
	{"The files of a command", "in match settle every done failed ignore-handled"},
	{"Its results", "out stdout flat expect filter append publish overwrite"},
	{"What else it uses", "with without home env secret without-env read write server without-network loopback"},
	{"Its container", "image volume entrypoint workdir user"},
	{"Its speed and limits", "warm no-warm concurrency budget attempts"},
}

func likeNames() []string { return append(examples.Starters(), sampleNames(examples.All())...) }

// goBuilds reports whether the go command compiles a file of this name.
func goBuilds(file string) bool {
	ctx := gobuild.Default
	ctx.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("package p")), nil }
	ok, err := ctx.MatchFile(".", file)
	return ok && err == nil
}

func createPlain(out io.Writer, name string, files map[string]string) error {
	if err := createAll(files); err != nil {
		return err
	}
	printNextSteps(out, name, files)
	return nil
}

// createCompiled writes a function into a folder of its own, as a compiled one.
func createCompiled(out io.Writer, name string, files map[string]string) error {
	main := name + ".go"
	if !script.IsCompiled(name, files) {
		files[main] = strings.Replace(files[main], "\n//wake:on ", "\n//wake:compiled\n//wake:on ", 1)
	}
	if files[script.ModuleFile] == "" {
		files[script.ModuleFile] = build.ModuleText(name)
	}

	inFolder := map[string]string{}
	for p, text := range files {
		inFolder[filepath.Join(name, p)] = text
	}
	if err := createAll(inFolder); err != nil {
		return err
	}

	fmt.Fprintf(out, "wrote %s; import any library there\n\n", filepath.Join(name, main))
	delete(files, name+"_test.go")
	required := requiredParams(name, files)
	if len(required) > 0 {
		fmt.Fprintf(out, "set it up:   write the lines \"%s: VALUE\" into %s\n",
			strings.Join(required, `: VALUE", "`), filepath.Join(name, script.ParamsFile(name)))
	}
	fmt.Fprintf(out, "try it:      wakefs function test %s --file SAMPLE\n", name)

	values := "" // install ignores those in the folder
	for _, param := range required {
		values += " --set " + param + "=VALUE"
	}
	fmt.Fprintf(out, "deploy it:   wakefs function build %s && wakefs function install ./%[1]s%s --allow\n", name, values)
	return nil
}

// printNextSteps says how to try, test and deploy a new function.
func printNextSteps(out io.Writer, name string, files map[string]string) {
	var written []string
	for p := range files {
		first, _, _ := strings.Cut(p, "/")
		written = append(written, first)
	}
	slices.Sort(written)
	written = slices.Compact(written)
	deployed := name + ".go"
	if _, ok := files[name+".py"]; ok {
		deployed = name + ".py " + deployed
	}
	own := maps.Clone(files)
	delete(own, name+"_test.go")
	fmt.Fprintf(out, "wrote %s\n\n", strings.Join(written, ", "))
	if required := requiredParams(name, own); len(required) > 0 {
		fmt.Fprintf(out, "set it up:   write the lines \"%s: VALUE\" into %s\n",
			strings.Join(required, `: VALUE", "`), script.ParamsFile(name))
		deployed = script.ParamsFile(name) + " " + deployed
	}
	fmt.Fprintf(out, "try it:      wakefs function test %s.go --file SAMPLE\n", name)
	fmt.Fprintf(out, "test it:     %s\n", howToTest(name, written))
	fmt.Fprintf(out, "deploy it:   cp %s MOUNT/triggers/\n", deployed)
	if spec, err := specOfNew(name, files); err == nil && run.UpFlags(spec) != "" {
		fmt.Fprintf(out, "allow it:    wakefs function allow %s    # on a node\n", name)
	}
}

// requiredParams returns the names of a valid script's parameters that have no default.
func requiredParams(name string, files map[string]string) (names []string) {
	params, _ := script.Params(name, files)
	for _, p := range params {
		if p.Required {
			names = append(names, p.Name)
		}
	}
	return names
}

// howToTest returns the commands that run a new script's test. If the directory holds another
// script, which is another package, they first move the new one into its own directory.
func howToTest(name string, written []string) string {
	var steps []string
	if scripts, _ := filepath.Glob("*.go"); len(scripts) > 2 {
		steps = append(steps, fmt.Sprintf("mkdir %s && mv %s %[1]s && cd %[1]s", name, strings.Join(written, " ")))
	}
	mod, ok := goMod()
	if !ok {
		steps = append(steps, "go mod init "+name)
	}

	remark := ""
	if !strings.Contains(mod, ownModule) {
		program, _ := os.Executable() // without it, the user fills in the checkout
		checkout := checkoutOf(program)
		if checkout == "" {
			checkout, remark = "CHECKOUT", "    # CHECKOUT is the folder with the source of wakefs"
		}
		steps = append(steps, "go mod edit -replace "+ownModule+"="+wrap.ShellWord(checkout), "go mod tidy")
	}
	return strings.Join(append(steps, "go test"), " && ") + remark
}

// ownModule is not published, so the go command can take it only from a checkout.
const ownModule = "github.com/wakefs/wakefs"

// checkoutOf returns the checkout in whose bin a program lies, or "".
func checkoutOf(program string) string {
	dir := filepath.Dir(filepath.Dir(program))
	mod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil || !strings.HasPrefix(string(mod), "module "+ownModule+"\n") {
		return ""
	}
	return dir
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

func sampleNames(samples []examples.Sample) []string {
	var names []string
	for _, s := range samples {
		names = append(names, s.Name)
	}
	return names
}

// createAll writes new files. It writes none if one of them is in the way.
func createAll(files map[string]string) error {
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		_, err := os.Lstat(name)
		old, _ := os.ReadFile(name)
		shared := filepath.Dir(name) == "testdata" && string(old) == files[name] // with a copy
		if err == nil && !shared {
			return fmt.Errorf("%s already exists: choose another name or directory, or remove it", name)
		}
	}
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, []byte(files[name]), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// scaffold returns the files of a new function and of its test.
func scaffold(name, like string) (map[string]string, error) {
	if like == "" {
		test := strings.ReplaceAll(starterTest, "NAME", name)
		return map[string]string{name + ".go": examples.Starter(name), name + "_test.go": test}, nil
	}
	if files := examples.CopyStarter(like, name); files != nil {
		return files, nil
	}
	for _, s := range examples.All() {
		if s.Name == like {
			return s.Copy(name)
		}
	}
	known := likeNames()
	return nil, usagef("--like %s: there is no such sample%s; there are %s",
		like, script.DidYouMean(like, known), strings.Join(known, ", "))
}

const starterTest = `package NAME

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/sample": "hello\n"})
	if err := w.Call(Handle, w.Arrive("/inbox/sample")); err != nil {
		t.Fatal(err)
	}
	for name, content := range w.Files() {
		t.Logf("%s: %q", name, content) // replace this with assertions
	}
}
`
