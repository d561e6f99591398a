package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/install"
)

// An application is one run of `wakefs function apply`.
type application struct {
	template                     funcapi.InstallRequest // has the flags that all functions share
	owner                        string
	prune, yes, dryRun, exitCode bool

	changes []funcapi.InstallRequest // with the tokens of their plans
	plans   []admin.Installed        // of the changes
	same    int                      // functions that are as in the folder
	pruned  []admin.Function

	architectures []string
	builds        localBuilds
}

func newTriggerApply() *cobra.Command {
	o := application{template: funcapi.InstallRequest{Action: funcapi.Apply, DryRun: true}}
	cmd := &cobra.Command{
		Use: "apply DIR", Short: "Make the functions in a local folder live, with their values",
		Long: `Compare the functions in a folder with the live ones, show the differences, and after your consent
install those that differ. Nothing is changed if any function has an error. Each function changes
at once, but not all at the same moment. Owners, versions and waiting events stay, and disabled
functions stay disabled.`,
		Example: `  wakefs function apply functions --label shop --dry-run --exit-code
  wakefs function apply functions --label shop --prune --yes`,
		Args:    args(cobra.ExactArgs(1)),
		PreRunE: refuseEmptyFlags,
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			switch {
			case o.exitCode && !o.dryRun:
				return usagef("--exit-code needs --dry-run")
			case o.prune && !cmd.Flags().Changed("label"):
				return usagef("give a --label of this folder's own, so that --prune spares the functions of other folders")
			}
			if o.template.Owner, err = parseOwner(o.owner); err != nil {
				return err
			}
			return o.run(cmd, a[0])
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.template.Lock.Label, "label", "default", "marks the functions as this folder's")
	f.BoolVar(&o.prune, "prune", false, "remove the functions with this label that the folder no longer has")
	f.StringVar(&o.owner, "owner", "",
		"the user that they run as: a name, or UID[:GID]; the label remembers it for functions that are added later")
	f.BoolVar(&o.template.AllowWider, "allow-wider", false, "agree to rights that the live versions do not have")
	f.BoolVar(&o.template.Force, "force", false, "take over functions that were not applied with this label")
	f.BoolVarP(&o.yes, "yes", "y", false, "do not ask")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show the differences")
	f.BoolVar(&o.exitCode, "exit-code", false, "with --dry-run, exit with 6 if there are differences")
	addArchFlag(cmd, &o.architectures)
	return cmd
}

func (o *application) run(cmd *cobra.Command, dir string) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	functions, err := readLocal(dir)
	if err != nil {
		return err
	}
	if len(functions) == 0 && !(o.prune && o.template.Force) {
		return fmt.Errorf("%s has no function; to remove all with the label, pass --prune and --force", dir)
	}
	o.builds = buildLocal(ctx, functions, o.architectures, cmd.ErrOrStderr())
	if err := o.plan(cmd, functions); err != nil {
		return err
	}
	o.print(out)
	switch {
	case len(o.changes)+len(o.pruned) == 0:
		return nil
	case o.exitCode:
		return &exitError{exitDiffers, fmt.Errorf("the live functions differ from %s", dir)}
	case o.dryRun:
		return nil
	}
	wider := slices.ContainsFunc(o.plans, func(p admin.Installed) bool { return len(p.Wider) > 0 })
	if err := consent(cmd, wider && !o.template.AllowWider, o.yes); err != nil {
		return err
	}
	return o.apply(ctx, out)
}

// plan asks the node what each function would change, which also checks those that differ.
func (o *application) plan(cmd *cobra.Command, functions []localFunction) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	var requests []funcapi.InstallRequest
	var checked []admin.Checked
	names := make(map[string]bool)
	for _, f := range functions {
		q := o.template
		q.Name, q.Files, names[f.name] = f.name, f.files, true
		q.Private = f.private
		if f.lock != nil && f.lock.SHA256 == install.Sum(f.name, f.files) {
			q.Lock = *f.lock
			q.Lock.Label = o.template.Lock.Label
		}
		requests, checked = append(requests, q), append(checked, f.checked(f.err))
	}
	if err := printChecked(out, checked, false); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}

	for i := range requests {
		if err := o.withholdNames(cmd, &requests[i]); err != nil {
			return err
		}
	}
	plans, err := installAll(ctx, requests, o.builds)
	if err != nil {
		return err
	}
	for i, p := range plans {
		switch {
		case len(p.Errors) > 0:
			checked[i] = functions[i].checked(p.Errors)
		case p.Error != "":
			checked[i] = functions[i].checked(errors.New(p.Error))
		case p.Same:
			o.same++
		default:
			requests[i].DryRun, requests[i].Token = false, p.Token
			o.changes, o.plans = append(o.changes, requests[i]), append(o.plans, p)
		}
	}
	if err := printChecked(out, checked, false); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if o.prune {
		o.pruned, err = call(ctx, admin.ListApplied, admin.AppliedRequest{Label: o.template.Lock.Label})
		o.pruned = slices.DeleteFunc(o.pruned, func(f admin.Function) bool { return names[f.Name] })
	}
	return err
}

// print prints the differences of the files first, so that the rights are next to the question.
func (o *application) print(out io.Writer) {
	for _, p := range o.plans {
		fmt.Fprint(out, p.Diff)
	}
	added := 0
	for i := range o.plans {
		p := &o.plans[i]
		switch {
		case p.New:
			added++
			fmt.Fprintf(out, "+ %s\n", p.Name)
			printLines(out, slices.Concat(paramLines(p.Params), p.Rights, needLines(p)))
		case p.Version == p.Previous && len(p.Wider) == 0:
			fmt.Fprintf(out, "~ %s (its files are saved again; the version stays)\n", p.Name)
		default:
			fmt.Fprintf(out, "~ %s\n", p.Name)
			printLines(out, slices.Concat(needLines(p), changeLines(&p.Plan)))
		}
	}
	for _, f := range o.pruned {
		fmt.Fprintf(out, "- %s (%s)\n", readable(f.Name), plural(int(f.Backlog), "waiting event", "waiting events"))
	}
	fmt.Fprintf(out, "%d to add, %d to change, %d to remove, %d unchanged\n", added, len(o.plans)-added, len(o.pruned), o.same)
}

// apply makes the changes. It removes functions last, and only if all others are live.
func (o *application) apply(ctx context.Context, out io.Writer) error {
	results, err := installAll(ctx, o.changes, o.builds)
	for i := range results {
		if r := &results[i]; r.Error == "" {
			printLive(out, r)
		} else {
			err = errors.Join(err, errors.New(r.Error))
		}
	}
	if err != nil {
		return err
	}
	for _, f := range o.pruned {
		if _, err := call(ctx, admin.RemoveFunction, admin.FunctionRequest{Trigger: f.Name}); err != nil {
			return err
		}
		fmt.Fprintf(out, "%s: removed\n", readable(f.Name))
	}
	return nil
}
