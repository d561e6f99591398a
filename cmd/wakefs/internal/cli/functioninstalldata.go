package cli

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// checkPublishing keeps the copies of a command's private files out of a repository at --into.
func (o *installation) checkPublishing() error {
	if o.into == "" || !o.source.IsFolder() {
		return nil
	}

	folder, err := folderOfWrapped(o.source.Text)
	origin := wrap.ReadOrigin(folder)
	if err != nil || origin == nil {
		return err
	}
	return origin.CheckPublishing(o.into, cmp.Or(o.request.Name, origin.Options.Name))
}

// confirmData keeps what a run in the terminal has written from the live command.
//
// Calls show which files the command writes: the function's state has those, and hides the copies
// of any later version. Until a call has succeeded, only the user knows.
func (o *installation) confirmData(cmd *cobra.Command) error {
	folder, err := folderOfWrapped(o.source.Text)
	origin := wrap.ReadOrigin(folder)
	if err != nil || origin == nil || origin.Archive != nil {
		return err
	}

	var deployed map[string]string
	if o.into == "" {
		name := cmp.Or(o.request.Name, origin.Options.Name)
		live, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: name})
		switch {
		case fs.KindOf(err) == fs.KindNotFound:
		case err != nil:
			return err
		case live.Done > 0:
			return nil
		case wrap.IsWritten(name, live.Files):
			deployed = live.Files
		}
	}

	names := origin.NewData(deployed)
	if len(names) == 0 {
		return nil
	}

	doubt := fmt.Sprintf("the data of %s have changed: %s. No call has shown yet whether the command writes them, "+
		"so a run in your terminal may have done that", origin.Options.Name, readable(someNames(names)))
	switch {
	case o.dryRun:
		printWarnings(cmd.ErrOrStderr(), []string{doubt})
		return nil
	case isTerminal(os.Stdin):
		return askYes(cmd.ErrOrStderr(), doubt+".\nDeploy these files as they are now?")
	}
	return fmt.Errorf("%s. Nothing was changed.\nUndo that run, or repeat `wakefs function new` with a flag for each file: "+
		"--with %s to deploy it, or --without %[2]s to begin without it", doubt, readable(wrap.ShellWord(names[0])))
}
