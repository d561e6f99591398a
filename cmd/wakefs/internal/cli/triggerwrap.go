package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
)

// wrapScript writes the folder of a function around an existing script, and says how to go on.
func wrapScript(out, warnings io.Writer, o wrap.Options, needs []string) error {
	f, err := wrap.New(o)
	if err != nil {
		return err
	}
	if err := addNeeds(o.Name, f.Files, needs, o.Match == "*"); err != nil {
		return err
	}
	spec, err := script.Parse(o.Name, f.Files)
	if err != nil {
		return err
	}

	folder, err := os.Stat(o.Name)
	if err == nil && !folder.IsDir() {
		return fmt.Errorf("%s already exists, and the function needs a folder of that name: choose another name", o.Name)
	}
	scripts, _ := os.Stat(filepath.Dir(o.Script)) // wrap.New has read it
	inPlace := err == nil && os.SameFile(folder, scripts)
	files := map[string]string{}
	for name, text := range f.Files {
		if !inPlace || name == o.Name+".go" {
			files[filepath.Join(o.Name, name)] = text
		}
	}
	if err := createAll(files); err != nil {
		return err
	}

	fmt.Fprintf(out, "wrote %s\n", someNames(slices.Sorted(maps.Keys(files))))
	if len(f.Unmentioned) > 0 {
		fmt.Fprintf(out, "left out, since the script does not mention them: %s\n", someNames(f.Unmentioned))
		fmt.Fprintf(out, "to add one, copy it to %s, and name it after //wake:files in %[1]s.go\n", o.Name)
	}
	command := strings.Fields(filepath.Base(o.Script) + " FILE " + f.Option + " RESULTS")
	fmt.Fprintf(out, "it runs `%s`; for other arguments, edit %s.go\n", strings.Join(command, " "), o.Name)
	if f.Printed != "" {
		fmt.Fprintf(out, "the script takes no folder for its results, so what it prints becomes %s\n",
			path.Join(o.Out, "FILE"+f.Printed))
	}
	if !o.Flat {
		fmt.Fprintf(out, "a file in %s gets %s for its results; with --flat, all get %s\n",
			path.Join(o.In, "SUBFOLDER"), path.Join(o.Out, "SUBFOLDER"), o.Out)
	}
	fmt.Fprintf(out, "\ntry it:      %s\n", strings.TrimSpace("wakefs function test "+o.Name+" --file SAMPLE "+f.NodeFlags))
	fmt.Fprintf(out, "allow it:    wakefs up %s    # with the node's other flags\n", cmp.Or(f.NodeFlags, triggers.UpFlags(spec)))
	fmt.Fprintf(out, "deploy it:   cp -r %s MOUNT/triggers/\n", o.Name)

	for _, local := range f.Unfit {
		fmt.Fprintf(warnings, "warning: %s is hidden, binary or too large for a version. If the script needs it, "+
			"it finds it beside itself after:\n  install -d -m 700 MOUNT%s && cp -r %s MOUNT%[2]s/\n",
			local, f.State, wrap.ShellWord(local))
	}
	for _, warning := range f.Warnings {
		fmt.Fprintln(warnings, "warning:", warning)
	}
	return nil
}

// someNames lists the first few names.
func someNames(names []string) string {
	const most = 8
	text := strings.Join(names[:min(len(names), most)], ", ")
	if len(names) > most {
		text += fmt.Sprintf(" and %d more", len(names)-most)
	}
	return text
}
