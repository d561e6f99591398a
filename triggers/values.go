package triggers

import (
	"context"
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// A function whose values go missing would run with its defaults, on other folders, and miss the
// events of its own. That happens while an editor saves them, and when only the script is renamed.
// So the deployer refuses it, and the version with the values stays live.

// useDefaults says how to return to the defaults on purpose.
const useDefaults = "to use the defaults, write only a comment (#) into that file"

// valuesPath returns where the values of a script are.
func valuesPath(f sources) string { return script.ParamsFile(strings.TrimSuffix(f[0].path, ".go")) }

// lostValues returns the files of the live version if that has values, and the saved files of the
// function called name need them but have none. Otherwise it returns nil.
func (d *Deployer) lostValues(ctx context.Context, live *fs.Trigger, name string, files map[string]string,
) (map[string]string, error) {
	hasValues := files[script.ParamsFile(name)] != ""
	if hasValues || live.Version == "" || !script.CompanionsOf([]byte(files[name+".go"])).Params {
		return nil, nil
	}
	stored, err := d.c.Meta().TriggerSource(ctx, live.Name, live.Version)
	if err != nil {
		return nil, err
	}
	before, err := script.Unpack(live.Name, stored)
	if err != nil || before[script.ParamsFile(live.Name)] == "" {
		return nil, err
	}
	return before, nil
}

// checkValuesKept refuses a script that is unchanged, but has lost its values. old may be nil.
func (d *Deployer) checkValuesKept(ctx context.Context, old *fs.Trigger, f sources, files map[string]string,
) (refused, err error) {
	if old == nil || old.Source != f[0].attr.Ino {
		return nil, nil
	}
	before, err := d.lostValues(ctx, old, old.Name, files)
	if before == nil || before[old.Name+".go"] != files[old.Name+".go"] {
		return nil, err
	}
	return fmt.Errorf("%s is missing or empty: restore it, or %s", valuesPath(f), useDefaults), nil
}

// holdForValues refuses a script that was renamed without its values. The function stays live under
// its former name until they follow.
func (d *Deployer) holdForValues(ctx context.Context, from *fs.Trigger, name string, f sources,
	files map[string]string,
) (held bool, err error) {
	before, err := d.lostValues(ctx, from, name, files)
	if before == nil {
		return false, err
	}
	d.listing.kept[from.Name] = true
	refused := fmt.Errorf("the script was renamed to %s without its values: move them to %s, or %s",
		f[0].path, valuesPath(f), useDefaults)
	if from.Refused == refused.Error() {
		return true, nil
	}
	if err := d.markAll(ctx, f, refused); err != nil {
		return true, err
	}
	d.record(Entry{Trigger: from.Name, Path: f[0].path, Result: "refused", Error: refused.Error(), owner: &from.Owner})
	op := &fs.SetTrigger{Name: from.Name, Source: from.Source, Disabled: from.Disabled, Refused: refused.Error()}
	return true, d.propose(ctx, op)
}
