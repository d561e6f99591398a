package diagnosis

import (
	"fmt"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// checkRecall reports a function that runs a version of a sample which can lose data.
func (d *diagnosis) checkRecall(f *admin.Function) {
	if f.Recall == nil {
		return
	}

	what := fmt.Sprintf("function %s is an old version of the sample %s, which can lose data",
		f.Name, f.Recall.Sample)
	advice, command := upgradeAdvice(f.Name, f.Recall)
	d.add(admin.WarningFunctionRecalled, "", what, advice, command...).about(f.Name).Function = f.Name
}

func upgradeAdvice(function string, r *admin.Recall) (advice string, command []string) {
	command = []string{"function", "upgrade", function, r.Sample}

	switch {
	case r.Label != "":
		inFolder := admin.CommandLine(append(command, "--into", "FOLDER")...)
		return "run `" + inFolder + "` for the folder that it was applied from, and apply that again", nil
	case !r.Installed:
		command = append(command, "--force")
	}
	return "to upgrade it, run", command
}
