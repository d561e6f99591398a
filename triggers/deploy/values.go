package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// A function whose values go missing would run with its defaults, on other folders, and miss the
// events of its own. That happens while an editor saves them, when git writes the script first,
// and when only the script is renamed. So the deployer refuses it, and the values stay.

// useDefaults says how to return to the defaults on purpose.
const useDefaults = "to use the defaults, write only a comment (#) into that file"

// valuesPath returns where the values of a script are.
func valuesPath(f sources) string { return script.ParamsFile(strings.TrimSuffix(f[0].path, ".go")) }

// lostValues reports whether the saved files of the function called name have no values, but a
// parameter to which the live version gives one.
func (d *Deployer) lostValues(ctx context.Context, live *fs.Trigger, name string, files map[string]string,
) (bool, error) {
	hasValues := files[script.ParamsFile(name)] != ""
	if hasValues || live.Version == "" || !script.CompanionsOf([]byte(files[name+".go"])).Params {
		return false, nil
	}
	stored, err := d.c.Meta().TriggerSource(ctx, live.Name, live.Version)
	if err != nil {
		return false, err
	}
	before, err := script.Unpack(live.Name, stored)
	if err != nil {
		return false, err
	}
	values, _ := script.Values(live.Name, before) // they parsed when they were deployed
	params, _ := script.Params(name, files)       // the compiler refuses such a script
	return slices.ContainsFunc(params, func(p funcapi.Param) bool {
		_, given := values[p.Name]
		return given
	}), nil
}

// checkValuesKept refuses a script that has lost its values. old may be nil.
func (d *Deployer) checkValuesKept(ctx context.Context, old *fs.Trigger, f sources, files map[string]string,
) (refused, err error) {
	if old == nil {
		return nil, nil
	}
	lost, err := d.lostValues(ctx, old, old.Name, files)
	if !lost {
		return nil, err
	}
	return fmt.Errorf("%s is missing or empty: restore it, or %s", valuesPath(f), useDefaults), nil
}

// holdForValues refuses a script that was renamed without its values. The function stays live under
// its former name until they follow.
func (d *Deployer) holdForValues(ctx context.Context, from *fs.Trigger, name string, f sources,
	files map[string]string,
) (held bool, err error) {
	lost, err := d.lostValues(ctx, from, name, files)
	if !lost {
		return false, err
	}
	d.listing.kept[from.Name] = true
	refused := fmt.Errorf("the script was renamed to %s without its values: move them to %s, or %s",
		f[0].path, valuesPath(f), useDefaults)
	if registry.Refusal(from) == refused.Error() {
		return true, nil
	}
	if err := d.markAll(ctx, f, refused); err != nil {
		return true, err
	}
	d.record(funcapi.Entry{
		Reader:  &from.Owner,
		Trigger: from.Name, Path: f[0].path, Result: funcapi.ResultRefused, Error: refused.Error(),
	})
	op := &fs.SetTrigger{Name: from.Name, Source: from.Source, Disabled: from.Disabled, Refused: registry.WithRefusal(from, refused)}
	return true, d.propose(ctx, op)
}
