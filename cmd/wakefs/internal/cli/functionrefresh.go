package cli

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
)

// refreshWrapped writes the folder of a command again if files that come along were changed, added
// or removed. It does nothing for other functions. It fails if a script stays out of date.
func refreshWrapped(log io.Writer, function string) error {
	folder, err := folderOfWrapped(function)
	if err != nil {
		return err
	}

	origin := wrap.ReadOrigin(folder)
	if origin == nil {
		if names := wrap.DifferingScripts(folder); names != nil {
			fmt.Fprintf(log, "warning: the function's copy of %s differs from the one beside its folder; "+
				"to use that, repeat the `wakefs function new` at the top of its Go file\n", readable(someNames(names)))
		}
		return nil
	}

	if origin.Archive != nil {
		return refreshImage(log, origin)
	}

	scripts, data := origin.Changed()
	scripts = append(scripts, origin.Redirected()...) // an old link is as wrong as an old script
	changed := slices.Concat(scripts, data)
	others, err := origin.AddedOrRemoved()
	if err != nil && len(changed) == 0 {
		printWarnings(log, []string{fmt.Sprintf("%v\nIf the command uses them, run where it works:\n  %s", err, readable(origin.Line()))})
	}
	for _, name := range others {
		if !slices.Contains(changed, name) {
			changed = append(changed, name)
		}
	}
	if len(changed) == 0 {
		refreshNames(log, origin)
		return nil
	}

	names := readable(someNames(changed))
	err = origin.Repeat(func(o wrap.Options) error {
		f, _, err := writeWrapped(o)
		if err == nil {
			fmt.Fprintf(log, "brought %s up to date with %s\n", o.Name, names)
			printSecluded(log, f)
			printTooLarge(log, f)
			printWarnings(log, f.Warnings)
		}
		return err
	})
	if err == nil {
		return nil
	}

	advice := "Where the command works, run:\n  " + readable(origin.Line())
	if errors.Is(err, wrap.ErrEdited) { // that line would fail too
		advice = "To keep your edits, copy the changed files into " + readable(folder)
	}
	err = fmt.Errorf("the function has an old copy of %s, and cannot be written again: %w\n%s", names, err, advice)
	if len(scripts) > 0 {
		return err
	}
	printWarnings(log, []string{err.Error()})
	return nil
}

// folderOfWrapped returns the absolute folder of a function, given that folder or its Go file.
func folderOfWrapped(function string) (string, error) {
	folder, err := filepath.Abs(function)
	if strings.HasSuffix(folder, ".go") {
		folder = filepath.Dir(folder)
	}
	return folder, err
}

// refreshNames writes the folder again if only the names of the files that stay behind have
// changed. Most are of no concern to the command, so that is not worth a message.
func refreshNames(log io.Writer, origin *wrap.Origin) {
	if !origin.HasOtherNames() {
		return
	}

	err := origin.Repeat(func(o wrap.Options) error {
		_, _, err := writeWrapped(o)
		return err
	})
	if err != nil {
		printWarnings(log, []string{fmt.Sprintf("files were added to or removed from your folders, and the function "+
			"cannot be written again: %v\nIf the command uses them, run where it works:\n  %s", err, readable(origin.Line()))})
	}
}
