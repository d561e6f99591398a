package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/source"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

func newTriggerCheck() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "check DIR", Short: "Compile and load all functions in a local folder, without a node",
		Long: `Compile each function in a folder that is laid out like triggers, and load it in the sandbox. Errors
are printed as FILE:LINE:COLUMN, and the exit code is then 1. A required parameter needs a value
only if its function has a .params file.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			functions, err := readLocal(a[0])
			if err != nil {
				return err
			}
			if len(functions) == 0 {
				return fmt.Errorf("%s has no function", a[0])
			}
			builds := buildLocal(cmd.Context(), functions, []string{runtime.GOARCH}, cmd.ErrOrStderr())
			results := checkLocal(cmd.Context(), functions, builds)
			if !asJSON {
				return printChecked(cmd.OutOrStdout(), results, true)
			}
			return errors.Join(printJSON(cmd.OutOrStdout(), results), printChecked(io.Discard, results, false))
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// A localFunction is a function in a folder of this machine.
type localFunction struct {
	name   string
	script string // its path
	files  map[string]string
	lock   *funcapi.Lock // if it was installed there
	err    error         // why it cannot be read

	private bool // see source.IsPrivate
}

// readLocal reads the functions in a folder.
func readLocal(dir string) ([]localFunction, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("give a folder of functions: %w", err)
	}
	defer root.Close()
	fsys := layout.Local(dir)
	found, err := source.List(fsys)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	functions, scripts := make([]localFunction, len(found)), make(map[string]string)
	for i, f := range found {
		l := &functions[i]
		l.name, l.script, l.lock = f.Name, filepath.Join(dir, f.Paths[0]), install.ReadLock(fsys, f.Paths[0])
		for _, p := range f.Paths { // a proposed change must not make a CI job print its secrets
			if _, err := root.Stat(p); err != nil {
				f.Err = fmt.Errorf("%w; a link must be relative, and stay within %s", err, dir)
			}
		}
		l.private = source.IsPrivate(fsys, f.Paths)
		l.files, l.err = f.Read(fsys)
		if l.err == nil {
			l.err = errors.Join(checkText(l.files), source.RefusePointers(l.files))
		}
		if other, taken := scripts[f.Name]; taken {
			l.err = fmt.Errorf("%s already defines the function %s: give this script another name", other, f.Name)
		}
		scripts[f.Name] = l.script
	}
	return functions, checkNothingSkipped(dir, fsys, found)
}

// checkNothingSkipped returns an error for what package layout passes over, although it may be
// meant to count. A function with misplaced values would get its defaults, and one behind a link
// would be pruned. In fsys, a link to a file is that file.
func checkNothingSkipped(dir string, fsys iofs.FS, functions []layout.Function) error {
	used := make(map[string]bool)
	for _, f := range functions {
		if f.Err != nil { // its paths are incomplete
			used[script.ParamsFile(strings.TrimSuffix(f.Paths[0], ".go"))] = true
		}
		for _, p := range f.Paths {
			used[p] = true
		}
	}
	return iofs.WalkDir(fsys, ".", func(p string, e iofs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && p != "." && (!layout.IsNamespace(e.Name()) || e.Name() == script.VendorDir):
			return iofs.SkipDir
		case e.Type() == iofs.ModeSymlink && layout.IsNamespace(e.Name()):
			return fmt.Errorf("%q is a link, but not to a file: put its target in its place, or remove it",
				filepath.Join(dir, p))
		case !e.IsDir() && e.Name()[0] != '.' && strings.HasSuffix(p, script.ParamsFile("")) && !used[p]:
			return fmt.Errorf("%q belongs to no function: it must lie beside a script with parameters, and have its name",
				filepath.Join(dir, p))
		}
		return nil
	})
}

// buildLocal builds the compiled ones among the functions, and updates their files and errors.
func buildLocal(ctx context.Context, functions []localFunction, architectures []string, log io.Writer) localBuilds {
	builds := localBuilds{}
	for i := range functions {
		f := &functions[i]
		if f.err != nil {
			continue
		}
		files, err := builds.add(ctx, build.Options{
			Name: f.name, Files: f.files, Folder: filepath.Dir(f.script), Architectures: architectures, Log: log,
		})
		if err != nil {
			f.err = err
			continue
		}
		f.files = files
	}
	return builds
}

func checkLocal(ctx context.Context, functions []localFunction, builds localBuilds) (results []admin.Checked) {
	pool := newLocalPool()
	defer pool.Close()
	for _, f := range functions {
		files, err := f.files, f.err
		if _, configured := files[script.ParamsFile(f.name)]; err == nil && !configured {
			files, err = script.WithPlaceholders(f.name, files)
		}
		if err == nil {
			err = load(ctx, pool, f.name, files, builds)
		}
		results = append(results, f.checked(err))
	}
	return results
}

// checked returns the result for an error of the function, with the paths of this machine.
func (f *localFunction) checked(err error) admin.Checked {
	c := admin.Checked{Name: f.name, Script: f.script}
	var list funcapi.ScriptErrors
	if err != nil && !errors.As(err, &list) {
		list = funcapi.ScriptErrors{{Msg: err.Error()}}
	}
	for _, e := range list {
		file := f.script
		if e.File == script.ParamsFile(f.name) {
			file = script.ParamsFile(file[:len(file)-len(path.Ext(file))])
		} else if _, ok := f.files[e.File]; ok && e.File != f.name+".go" {
			file = filepath.Join(filepath.Dir(file), e.File)
		}
		c.Errors = append(c.Errors, admin.FileError{File: file, Line: e.Line, Column: e.Col, Message: e.Msg})
	}
	return c
}

// printChecked prints the errors of functions, and returns one if there are any.
func printChecked(out io.Writer, results []admin.Checked, sayOK bool) error {
	failed := 0
	for _, c := range results {
		failed += min(len(c.Errors), 1)
		for _, e := range c.Errors {
			fmt.Fprintln(out, funcapi.ScriptError{File: readable(e.File), Line: e.Line, Col: e.Column, Msg: e.Message})
		}
	}
	if failed > 0 {
		return fmt.Errorf("errors in %d of %s", failed, plural(len(results), "function", "functions"))
	}
	if sayOK {
		fmt.Fprintf(out, "%s, no errors\n", plural(len(results), "function", "functions"))
	}
	return nil
}
