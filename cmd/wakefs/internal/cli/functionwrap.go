package cli

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/triggers/install"
)

// commandFlags returns the flags of `function new` that go only with a command, or with --run.
func commandFlags(o *wrap.Options) *pflag.FlagSet {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringVar(&o.In, "in", "/inbox", "the folder in wakefs where the command's files arrive")
	f.StringVar(&o.Out, "out", "/outbox", "the folder in wakefs for the command's results")
	f.StringVar(&o.Match, "match", "*", "the names of the files to handle, such as '*.{csv,CSV}', or of the folders, such as '*.d/'")
	f.DurationVar(&o.Settle, "settle", 0, "how long a file, with those that it needs, or a folder must be quiet, such as 10m")
	f.StringVar(&o.Every, "every", "", "run on a schedule, such as '0 3 * * *' in this machine's zone: once, or with {file} for all files")
	f.BoolVar(&o.Flat, "flat", false, "all results go into --out, also those of files in subfolders")
	f.StringVar(&o.Stdout, "stdout", "", "the file that gets what the command prints, such as '{out}/{stem}.txt'")
	f.StringArrayVar(&o.Env, "env", nil, "NAME=VALUE sets a variable for the command; NAME alone takes its value from here")
	f.StringArrayVar(&o.Secrets, "secret", nil, "a variable whose value is the secret of the same name")
	f.StringArrayVar(&o.Servers, "server", nil, "HOST:PORT of a server that the command connects to")
	f.BoolVar(&o.Loopback, "loopback", false, "let the command's processes connect to each other")
	f.StringArrayVar(&o.With, "with", nil, "a further file or folder of this machine that the command reads, such as ~/.gitconfig")
	f.StringArrayVar(&o.Without, "without", nil, "a name or glob in this folder or your home folder, or another path, that the command does without")
	f.StringArrayVar(&o.WithoutEnv, "without-env", nil, "a variable of this terminal that the command reads and does not need")
	f.BoolVar(&o.WithoutNetwork, "without-network", false, "the command needs no network, although it mentions or probes one")
	f.IntVar(&o.Attempts, "attempts", 0, "how often a failing call is tried, as in //wake:attempts")
	f.StringVar(&o.Home, "home", "lasting", "whether the command's home folder is lasting or temporary")
	f.StringVar(&o.Done, "done", "", "the folder in wakefs to which a handled file moves")
	f.StringVar(&o.Failed, "failed", "", "the folder in wakefs to which a file moves that has failed for good")
	f.BoolVar(&o.IgnoreHandled, "ignore-handled", false, "do not handle a file again when it is renamed, or restored from the trash")
	f.BoolVar(&o.Publish, "publish", false, "results are for all who may read --out, also those of private files")
	f.BoolVar(&o.Overwrite, "overwrite", false, "let the newest file win if two have a result of the same name, and let a grown file add its earlier rows again")
	f.StringArrayVar(&o.Expect, "expect", nil, "a result without which the call fails, such as '{out}/{stem}.pdf'")
	f.StringArrayVar(&o.Read, "read", nil, "a further folder in wakefs that the command reads")
	f.StringArrayVar(&o.Write, "write", nil, "a further folder in wakefs that the command changes")
	f.StringSliceVar(&o.Budget, "budget", nil, "the limits for one file, such as memory=4GiB,cpu=1h,wall=1h")
	f.StringVar(&o.Image, "image", "", "run the command in a container image: an archive in wakefs, from docker save")
	f.StringArrayVarP(&o.Volumes, "volume", "v", nil, "FOLDER:PATH[:ro] gives the container a folder of wakefs, {dir} or {out} at that path")
	f.String("entrypoint", "", "the program to run in place of the image's ENTRYPOINT; '' for none")
	f.StringVarP(&o.Workdir, "workdir", "w", "", "the current folder in the container, in place of the image's WORKDIR")
	f.StringVarP(&o.User, "user", "u", "", "NAME[:GROUP] in the container, in place of the image's USER; it does not decide who owns the results")
	f.BoolVar(&o.Warm, "warm", false, "make the imports of a script in Python once, and fork it for each file; "+
		"the default if it imports numpy, pandas or the like")
	f.BoolVar(&o.NoWarm, "no-warm", false, "start Python anew for each file")
	f.BoolVar(&o.Filter, "filter", false, "the command means to delete some files, or to make no result for them")
	f.StringArrayVar(&o.Append, "append", nil, "a file that the command only appends to, so that calls need not take turns")
	f.IntVar(&o.Concurrency, "concurrency", 0,
		"how many files are handled at once (default as many as there are workers, or 1 with --server)")
	return f
}

// nameAndCommand accepts the arguments NAME [-- COMMAND...].
func nameAndCommand(cmd *cobra.Command, a []string) error {
	switch dash := cmd.ArgsLenAtDash(); {
	case len(a) <= 1:
		return cobra.ExactArgs(1)(cmd, a)
	case dash != 1:
		return errors.New("expected one NAME, then flags, then -- and the command; put a glob in quotes, as in --match '*.csv'")
	case slices.ContainsFunc([]string{"run", "like", "compiled"}, cmd.Flags().Changed):
		return errors.New("a command does not go with --run, --like or --compiled; write all of it after the --")
	}
	return nil
}

// lineOfNew returns the line that would make the same function again.
func lineOfNew(cmd *cobra.Command, o *wrap.Options) string {
	words := []string{"wakefs", "function", "new", o.Name}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		list, isList := f.Value.(pflag.SliceValue)
		switch {
		case !f.Changed:
		case isList:
			for _, value := range list.GetSlice() {
				words = append(words, "--"+f.Name, value)
			}
		case f.Value.Type() != "bool":
			words = append(words, "--"+f.Name, f.Value.String())
		case f.Value.String() == "true":
			words = append(words, "--"+f.Name)
		}
	})

	if len(o.Command) > 0 {
		words = append(words, "--")
	}
	return wrap.ShellLine(append(words, o.Command...))
}

// wrapCommand writes the folder of a function around a command, and says how to go on.
func wrapCommand(cmd *cobra.Command, o wrap.Options) error {
	if err := install.CheckName(o.Name); err != nil {
		return usagef("%w", err)
	}

	if cmd.Flags().Changed("warm") && !o.Warm {
		return usagef("write --no-warm in place of --warm=false")
	}

	o.Line = lineOfNew(cmd, &o)
	earlier := wrap.ReadOrigin(o.Name)
	f, written, err := writeWrapped(o)
	if _, ok := errors.AsType[*wrap.UsageError](err); ok {
		return usagef("%w", err)
	}
	if err != nil {
		return err
	}

	out := cmd.OutOrStdout()
	o = f.Options
	fmt.Fprintf(out, "wrote %s\n", someNames(written))
	describeWrapped(out, &o, f)

	warnings := f.Warnings
	for _, folder := range []string{o.In, o.Out, o.Done, o.Failed} {
		if hint := mountpoint.PathHint(folder); hint != "" {
			warnings = append(warnings, hint)
		}
	}
	if earlier != nil {
		if _, data := earlier.Changed(); data != nil {
			warnings = append(warnings, fmt.Sprintf("if calls have changed %s too, they go on with their own in %s",
				readable(someNames(data)), f.State))
		}
	}
	printWarnings(cmd.ErrOrStderr(), warnings)

	var steps []string
	for _, name := range o.Secrets {
		steps = append(steps, "wakefs secret add "+name)
	}
	steps = append(steps, fmt.Sprintf("wakefs function install ./%s --allow", o.Name))
	fmt.Fprintf(out, "\ndeploy it:   %s\n", strings.Join(steps, " && "))
	return nil
}

// writeWrapped writes the folder of a function around a command, and returns the files' paths.
func writeWrapped(o wrap.Options) (f *wrap.Function, written []string, err error) {
	if f, err = wrap.New(o); err != nil {
		return nil, nil, err
	}
	if err := addNeeds(o.Name, f.Files, o.Needs, o.Match == "*"); err != nil {
		return nil, nil, err
	}
	written, err = f.Write()
	return f, written, err
}

func printWarnings(log io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(log, "warning:", warning)
	}
}

func printTooLarge(out io.Writer, f *wrap.Function) {
	if len(f.TooLarge) > 0 {
		fmt.Fprintf(out, "too large to copy: %s; if the command reads one, repeat `function new` with --with NAME\n", someNames(f.TooLarge))
	}
}

func printSecluded(out io.Writer, f *wrap.Function) {
	if len(f.Secluded) > 0 {
		fmt.Fprintf(out, "git ignores %s, for the private content of %s; so a clone cannot deploy the function\n",
			readable(someNames(f.Ignored)), readable(someNames(f.Secluded)))
	}
}

// describeWrapped says what was chosen for the user.
func describeWrapped(out io.Writer, o *wrap.Options, f *wrap.Function) {
	if len(f.Copied) > 0 {
		fmt.Fprintf(out, "%s has private copies of: %s; they are deployed with the function\n", f.Record, someNames(f.Copied))
	}
	printSecluded(out, f)
	printTooLarge(out, f)
	if f.Image != nil {
		fmt.Fprintf(out, "its image: %s; keep that file as it is\n", readable(f.Image.String()))
	}
	fmt.Fprintf(out, "it runs: %s\n", wrap.ShellLine(f.Command))
	if o.Script != "" {
		fmt.Fprintln(out, "for another command, repeat this with -- COMMAND in place of --run")
	}
	if f.Warm && !o.Warm {
		fmt.Fprintln(out, "it imports its large libraries once for all files; --no-warm turns that off")
	}
	if len(f.NodePaths) > 0 {
		fmt.Fprintf(out, "it reads these where they lie, so a node must have them: %s\n", wrap.ShellLine(f.NodePaths))
	}

	if f.Printed != "" {
		fmt.Fprintf(out, "the script takes no folder for its results, so what it prints becomes %s\n",
			path.Join(o.Out, "FILE"+f.Printed))
	} else if o.Stdout == "" && !strings.Contains(strings.Join(slices.Concat(f.Command, o.Volumes), " "), "{out}") {
		name := "{name}"
		if o.RunsOnce() {
			name = "{due}"
		}
		fmt.Fprintf(out, "what it prints goes to the log; to keep that, add --stdout '{out}/%s.txt'\n", name)
		if f.Image == nil && !f.InResults {
			fmt.Fprintf(out, "what it writes into its current folder goes to %s; to get that in %s, pass {out}\n", f.State, o.Out)
		}
	}
	if len(f.Keeps) > 0 && !f.InResults {
		fmt.Fprintf(out, "keeps between calls: %s\n", readable(someNames(f.Keeps)))
	}
	if both := o.OtherCase(); both != "" {
		fmt.Fprintf(out, "upper and lower case differ; for both, use --match %s\n", wrap.ShellWord(both))
	}
	if o.RunsOnce() {
		fmt.Fprintf(out, "it runs once at each time, which it gets in $WAKEFS_DUE; `wakefs function run %s` runs it at once\n", o.Name)
	} else if o.Every != "" {
		fmt.Fprintf(out, "each scheduled run handles all files again; `wakefs function run %s` begins one at once\n", o.Name)
	}
	if line := strings.Join(f.Command, " "); strings.Contains(line, "{dir}") && strings.Contains(line, "{out}") && !o.Flat {
		fmt.Fprintf(out, "each subfolder of %s gets an {out} of its own; if the command builds one tree in %s, add --flat\n", o.In, o.Out)
	}
	adviseSettle(out, o.Needs, o.Settle != 0, "--settle 1m")
	for _, name := range f.Shared {
		fmt.Fprintf(out, "if files arrive in subfolders, and are to share one %s, write %s in the command\n",
			wrap.ShellWord(name), wrap.ShellWord(path.Join(o.Out, name)))
	}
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
