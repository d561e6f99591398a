package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/source"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/install"
)

// An installation has the flags of install and upgrade.
type installation struct {
	request funcapi.InstallRequest
	source  source.Source
	values  []string
	owner   string
	sha256  string
	into    string
	yes     bool
	dryRun  bool
	allow   bool

	architectures []string
	builds        localBuilds
}

func (o *installation) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.source.Ref, "ref", "", "the tag, branch or commit ID in a git repository, or a module's version")
	f.StringVar(&o.source.Function, "function", "", "which function of the source, if it has several")
	f.StringArrayVar(&o.values, "set", nil, "PARAMETER=VALUE; repeat it")
	f.StringVar(&o.owner, "owner", "", ownerHelp)
	f.StringVar(&o.sha256, "sha256", "", "refuse files with another hash than this, which a review shows")
	f.StringVar(&o.into, "into", "", "a local folder of functions to write to, instead of a node")
	f.BoolVarP(&o.yes, "yes", "y", false, "do not ask")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show the review")
	f.BoolVar(&o.allow, "allow", false, "also grant what it asks for on this node, as \"function allow\" does")
	addArchFlag(cmd, &o.architectures)
	cmd.PreRunE = refuseEmptyFlags
}

// refuseEmptyFlags catches an unset shell variable. Taken as absent, --owner would mean root, and
// --sha256 any files.
func refuseEmptyFlags(cmd *cobra.Command, _ []string) (err error) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Value.String() == "" {
			err = usagef("--%s is empty: give it a value, or leave it out", f.Name)
		}
	})
	return err
}

const ownerHelp = "the user that it runs as: a name, or UID[:GID] (default: its present owner, or the node's user)"

func newTriggerInstall() *cobra.Command {
	o := installation{request: funcapi.InstallRequest{Action: funcapi.Install}}
	cmd := &cobra.Command{
		Use: "install SOURCE", Short: "Install a function from the library, a folder, git or a Go module",
		Long: `Fetch a function, show what it may do, and after your consent make it live as triggers/NAME/.
SOURCE is a sample's name, ./FOLDER, ./SCRIPT.go, a git URL or MODULE@VERSION. Nothing from the
source runs outside the sandbox, and its own values are ignored. A compiled function is built from
its source, with the Go on this machine.

Tests and other scripts are not copied. A function whose script is missing returns with its owner
and waiting events. Without access to the node, give --into a folder of yours in triggers.

With --allow, this also upgrades a function that was installed from the same source. As at first,
your consent then covers all rights in the review.

The folder of a command, from "function new", is first brought up to date with its script. It also
replaces such a function that was copied into triggers, unless that was edited there. If
its data have changed and it has had no call yet, this asks, also with --yes: a run in the terminal
may have written them. A file that "function new --with" names is deployed without a question.`,
		Example: `  wakefs function install csv2json --name tables
  wakefs function install ./convert --allow
  wakefs function install https://example.com/orders.git --ref v1.2.0 --owner ada --set In=/shop`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			o.source.Text = a[0]
			return o.run(cmd)
		},
	}
	cmd.Flags().StringVar(&o.request.Name, "name", "", "the function's name (default: that in the source)")
	o.addFlags(cmd)
	return cmd
}

func newTriggerUpgrade() *cobra.Command {
	o := installation{request: funcapi.InstallRequest{Action: funcapi.Upgrade}}
	cmd := &cobra.Command{
		Use: "upgrade NAME [SOURCE]", Short: "Fetch an installed function again, and keep its values",
		Long: `Replace an installed function with a version from the same source, or from SOURCE. Its values,
owner, versions and waiting events stay, and a disabled function stays disabled. Without --ref it
fetches the tag or branch that it was installed from, or a module's latest version.

A version that may do more than the live one is marked WIDER, and needs --allow-wider.

With a new --owner, the function's folders lose their ACLs, and other scripts below them change
their rights too. --into exchanges the folder, so enter it again. Going back to an older version of
a module needs --ref.`,
		Example: `  wakefs function upgrade orders --ref v1.3.0 --dry-run
  wakefs function upgrade orders --ref v1.3.0 --yes --allow-wider`,
		Args: args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			o.request.Name = a[0]
			if len(a) == 2 {
				o.source.Text = a[1]
			} else if err := o.recallSource(cmd); err != nil {
				return err
			}
			return o.run(cmd)
		},
	}
	o.addFlags(cmd)
	cmd.Flags().StringArrayVar(&o.request.Reset, "reset", nil, resetHelp)
	cmd.Flags().BoolVar(&o.request.AllowWider, "allow-wider", false, "agree to rights that the live version does not have")
	cmd.Flags().BoolVar(&o.request.Force, "force", false, "replace files that were edited, or not installed by this command")
	return cmd
}

const resetHelp = "a parameter that gets its default again; repeat it"

// recallSource takes the source of an upgrade from the function's lock.
func (o *installation) recallSource(cmd *cobra.Command) error {
	name := o.request.Name
	var origin *funcapi.Origin
	if o.into != "" {
		if l := install.ReadLock(os.DirFS(o.into), install.ScriptPath(name)); l != nil {
			origin = &funcapi.Origin{Lock: *l, Trusted: true}
		}
	} else {
		d, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: name, Brief: true})
		if err != nil {
			return err
		}
		origin = d.Installed
	}
	if origin == nil || origin.Source == "" {
		return fmt.Errorf("%s was not installed by `wakefs function install`; to replace it, give a SOURCE and "+
			"--force, or if it is published from a local folder, give that with --into", name)
	}
	again := source.Again(&origin.Lock, o.source.Ref)
	if !origin.Trusted && !again.IsSample() { // its owner could make root read any folder
		return fmt.Errorf("another user may have written the lock of %s, which names %q; give the SOURCE yourself",
			name, origin.Source)
	}
	again.Function = cmp.Or(o.source.Function, again.Function)
	o.source = again
	return nil
}

// run fetches the function, shows the review, and installs what it has shown.
func (o *installation) run(cmd *cobra.Command) (err error) {
	q, out := &o.request, cmd.OutOrStdout()
	if q.Values, err = parseValues(o.values); err != nil {
		return err
	}
	if q.Owner, err = parseOwner(o.owner); err != nil {
		return err
	}
	if o.into != "" && o.owner != "" {
		return usagef("give either --into or --owner; `wakefs function apply` has --owner too")
	}
	if o.into != "" && o.allow {
		return usagef("give either --into or --allow, which needs a node")
	}
	if err := o.fetch(cmd); err != nil {
		return err
	}
	if err := o.upgradeIfRepeated(cmd); err != nil {
		return err
	}
	send := func() (*admin.Installed, error) { return installOne(cmd.Context(), q, o.builds) }
	if o.into != "" {
		send = func() (*admin.Installed, error) { return installInto(cmd.Context(), o.into, q, o.builds) }
	}
	q.DryRun = true
	plan, err := send()
	if err != nil {
		return o.withDiscarded(err, send)
	}
	if plan.Same {
		fmt.Fprintf(out, "%s is up to date: %s\n", q.Name, originText(plan.Lock))
		return o.finish(cmd, plan)
	}
	if o.dryRun {
		fmt.Fprint(out, plan.Diff)
	}
	printReview(out, plan)
	if o.dryRun {
		return nil
	}
	if err := consent(cmd, len(plan.Wider) > 0 && !q.AllowWider, o.yes); err != nil {
		return err
	}
	q.DryRun, q.Token = false, plan.Token
	if plan, err = send(); err != nil {
		return err
	}
	if o.into != "" {
		fmt.Fprintf(out, "%s: written to %s\n", q.Name, readable(o.into))
		return nil
	}
	printLive(out, plan)
	return o.finish(cmd, plan)
}

// withDiscarded adds to a refusal what --force would replace, if that would overcome it.
// send must make a dry run.
func (o *installation) withDiscarded(refusal error, send func() (*admin.Installed, error)) error {
	if o.request.Action != funcapi.Upgrade || o.request.Force {
		return refusal
	}
	o.request.Force = true
	plan, err := send()
	if err != nil || plan.Diff == "" {
		return refusal
	}

	if o.dryRun {
		return fmt.Errorf("%w\nWith --force it would change:\n%s", refusal, strings.TrimSuffix(plan.Diff, "\n"))
	}
	return fmt.Errorf("%w\n--dry-run shows the differences", refusal)
}

// upgradeIfRepeated makes `install --allow` an upgrade if the function is there, from the same
// source. The local folder of a command needs no --allow for that, and also takes over its copy.
func (o *installation) upgradeIfRepeated(cmd *cobra.Command) error {
	q := &o.request
	isCommand := o.into == "" && o.source.IsFolder() && wrap.IsWritten(q.Name, q.Files)
	if (!o.allow && !isCommand) || q.Action != funcapi.Install {
		return nil
	}

	d, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: q.Name, Brief: !isCommand})
	switch {
	case fs.KindOf(err) == fs.KindNotFound || err == nil && d.Missing:
		return nil
	case err != nil:
		return err
	}

	isSame := d.Installed != nil && d.Installed.Source == q.Lock.Source && d.Installed.Function == q.Lock.Function
	isUnclaimed := d.Installed == nil || (isSame && d.Installed.Label == "")
	switch {
	case isCommand && isUnclaimed && d.Refused == "" && wrap.IsUnedited(q.Name, d.Files):
		q.Force = true
	case !isSame:
		return fmt.Errorf("%s exists, and was not installed from this source; choose another --name, or replace it with:\n  %s",
			q.Name, commandLine("function", "upgrade", q.Name, q.Lock.Source, "--force", "--allow-wider", "--allow"))
	}

	q.Action, q.AllowWider = funcapi.Upgrade, true
	return nil
}

// finish allows a live function if that was asked for, and says which files a new one has missed.
func (o *installation) finish(cmd *cobra.Command, plan *admin.Installed) error {
	switch {
	case o.dryRun:
		return nil
	case o.allow:
		return (&allowCommand{yes: o.yes}).allow(cmd, plan.Name)
	case o.into == "" && hasImage(&o.request):
		if _, err := awaitImage(cmd.Context(), cmd.OutOrStdout(), plan.Name); err != nil {
			return err
		}
	}

	if plan.New {
		d, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: plan.Name, Brief: true})
		if err == nil { // it is installed in any case
			printExisting(cmd.Context(), cmd.OutOrStdout(), &d.Function)
		}
	}
	return nil
}

// fetch puts the source's files into the request.
func (o *installation) fetch(cmd *cobra.Command) error {
	if o.source.IsFolder() && o.sha256 == "" {
		if err := o.confirmData(cmd); err != nil {
			return err
		}
		if err := refreshWrapped(cmd.ErrOrStderr(), o.source.Text); err != nil {
			return err
		}
	}
	if err := o.checkPublishing(); err != nil {
		return err
	}

	p, err := o.source.Fetch(cmd.Context(), source.DefaultLimits)
	if err != nil {
		return err
	}
	q := &o.request
	if err := o.withholdNames(cmd, p); err != nil {
		return err
	}
	if sum := install.Sum(p.Name, p.Files); o.sha256 != "" && !strings.EqualFold(o.sha256, sum) {
		return fmt.Errorf("the files of %s have the sha256 %s, not the one that you gave; nothing was changed", p.Lock.Source, sum)
	}
	q.Name, q.Lock = cmp.Or(q.Name, p.Name), p.Lock
	q.Private = p.Private
	if err := install.CheckName(q.Name); err != nil {
		return fmt.Errorf("%w; choose one with --name", err)
	}
	if err := checkText(p.Files); err != nil {
		return err
	}
	if q.Files, err = install.Rename(p.Files, p.Name, q.Name); err != nil {
		return err
	}

	o.builds = localBuilds{}
	q.Files, err = o.builds.add(cmd.Context(), build.Options{
		Name: q.Name, Files: q.Files, Architectures: o.architectures, Log: cmd.ErrOrStderr(),
	})
	return err
}

// consent returns nil if the user agrees to what was shown.
func consent(cmd *cobra.Command, needsWider, yes bool) error {
	switch {
	case needsWider:
		return errors.New("nothing was changed; if you agree to the rights marked WIDER, add --allow-wider")
	case yes:
		return nil
	case !isTerminal(os.Stdin):
		return errors.New("nothing was changed; if you agree, add --yes")
	}
	return askYes(cmd.ErrOrStderr(), strings.ToUpper(cmd.Name()[:1])+cmd.Name()[1:]+"?")
}

func parseValues(pairs []string) (map[string]string, error) {
	values := make(map[string]string)
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if _, twice := values[name]; !ok || twice {
			return nil, usagef("%q: give each value once, as PARAMETER=VALUE", pair)
		}
		values[name] = value
	}
	return values, checkText(values)
}

// parseOwner parses --owner. It returns nil for an empty one.
func parseOwner(who string) (*fs.Cred, error) {
	if who == "" {
		return nil, nil
	}
	uid, gids, err := accesskey.ParseIdentity(who)
	if err != nil {
		return nil, usagef("--owner %s: %w; need USER or UID[:GID]", who, err)
	}
	return &fs.Cred{UID: uid, GID: gids[0]}, nil
}

func newTriggerSet() *cobra.Command {
	q := funcapi.InstallRequest{Action: funcapi.Set}
	cmd := &cobra.Command{
		Use: "set NAME [PARAMETER=VALUE…]", Short: "Change the values of a function's parameters",
		Long: `Write values to NAME.params beside the function's script, and wait until the version that has them
is live. ` + "`wakefs function show NAME`" + ` lists the parameters.`,
		Example: `  wakefs function set orders In=/shop/in Days=30
  wakefs function set orders --reset Days`,
		Args: args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			q.Name = a[0]
			if q.Values, err = parseValues(a[1:]); err != nil {
				return err
			}
			if len(q.Values)+len(q.Reset) == 0 && !q.Force {
				return usagef("give PARAMETER=VALUE or --reset PARAMETER; `wakefs function show %s` lists them", q.Name)
			}
			done, err := installOne(cmd.Context(), &q, nil)
			if err != nil {
				return err
			}
			printLines(cmd.OutOrStdout(), slices.Concat(changeLines(&done.Plan), needLines(done)))
			printLive(cmd.OutOrStdout(), done)
			return nil
		},
	}
	cmd.Flags().StringArrayVar(&q.Reset, "reset", nil, resetHelp)
	cmd.Flags().BoolVar(&q.Force, "force", false, "after a rollback, replace the function's files with the live version's")
	return cmd
}
