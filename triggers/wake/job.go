package wake

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A Job is a command line that handles one file. `wakefs function new NAME -- COMMAND` writes a
// function around one. These are replaced in the arguments, in Dir, Stdout, Env and Expect:
//
//   - {file} is the path of the file, {dir} its folder, and {name} its name.
//   - {stem} is [Stem] of the name and Match.
//   - {out} is the folder for its results.
//
// If Match ends in a slash, the event is for a folder, which is both {file} and {dir}.
//
// No shell reads the line. ${name} stays as it is, and a backslash before the brace gives the plain
// text {name}.
type Job struct {
	Command []string // the program and its arguments
	Dir     string   // see Cmd.Dir
	Env     []string // see Cmd.Env
	Secrets []string // each becomes the variable of the same name
	State   string   // see Cmd.State
	Record  string   // see Terminal.Record
	Warm    bool     // see Terminal.Warm

	// Volumes has the other paths at which the program finds folders of wakefs. With //wake:image,
	// the program has only these and the job's folders of wakefs, Dir is a path of the container,
	// and there is no State, Record or Warm.
	Volumes []Volume

	// RecordFormat is 2 if the Record has lines that the first format lacks. A node that cannot
	// read them lacks this field too, and so refuses the function instead of failing its calls.
	RecordFormat int

	// DueZone is for a job that a schedule runs once, without a file. {due} is then the time for
	// which the run was due, as in RFC 3339, in this time zone. An unknown zone stands for UTC.
	DueZone string

	// Stdout is the file that gets what the program prints. Without it, that goes to the log.
	Stdout string
	// Printed is an ending. If it is set, Stdout is {out}/{name} with it, and is not kept if empty.
	//
	// Deprecated: Set Stdout, as in "{out}/{name}.txt". It keeps an empty result too.
	Printed string

	In, Out string   // the folders of the files and of the results; the program sees both
	Paths   []string // further paths that it sees
	Folders []string // further folders that it sees, and that are created if they are missing
	Match   string   // the glob for the names of the files

	// Subfolders says what {out} is for a file in a subfolder of In: that subfolder of Out
	// ("mirror", the default), or Out ("flat"). "auto" is like "mirror", but the job fails if the
	// subfolder gets a file with one of the names in Shared, which may be meant for all results.
	Subfolders string
	Shared     []string

	// Expect lists files that the program must make, or else the job fails. The last element of a
	// path may have a *. A relative path starts at {out}. An earlier result does not count.
	Expect []string
	// Filter says that the program means to drop files. Otherwise the job fails if the program
	// removes its file and saves nothing of it, only moves the file into State, or is given {out}
	// and writes nothing.
	Filter bool

	// Done is the folder into which the file moves after a success, in the same transaction and
	// with its subfolder of In. What //wake:needs names with {stem} or {name} moves with it, and
	// with `needs .` its whole folder. If a name is taken, all get one number, as in "a (2).csv".
	// What leaves a private folder stays private.
	Done string
	// Failed is like Done, for a file that has failed for good. NAME.error.txt beside it has the
	// reason. The function needs //wake:failures; see [Context.Failure].
	Failed string
}

// A Volume is a folder of wakefs at another path of a program's sandbox. It gives no access: the
// program must see the folder anyway.
type Volume struct {
	Path   string // in the sandbox; absolute, unless Spells is set
	Folder string // in wakefs; with an image, it may have placeholders

	// ReadOnly is for the volume of an image.
	ReadOnly bool

	// Direct makes Path the folder's real path, as that of a mount point is. Otherwise Path is a
	// symbolic link.
	Direct bool
	// Spells says that Path leads to Folder through other volumes. If Folder is [Job.In] or
	// [Job.Out], the placeholders in the command and its variables begin with Path.
	Spells bool
}

// RunJob runs a job for the file of an event. Results get the permissions of that file, of the
// others in its folder that the arguments name, and of all that //wake:needs names. A folder stands
// for all files in it. A file whose name would be taken for an option, or could change the meaning
// of a longer argument such as a URL, is a permanent error. So is a program that exits with 0 and
// writes nothing, but leaves an outdated result such as {out}/{stem}.mp3 as it was, and names it on
// standard error.
func (c *Context) RunJob(e Event, job Job) error {
	if len(job.Command) == 0 {
		return Permanent(errors.New("the Job has no Command"))
	}
	if job.Printed != "" {
		job.Stdout = "{out}/{name}" + job.Printed
	}

	r := &jobRun{Job: job, c: c, file: e.Path, out: job.Out, due: e.Time}
	r.stem = Stem(path.Base(e.Path), strings.TrimSuffix(job.Match, "/"))
	if job.Subfolders != "flat" {
		r.out = path.Join(job.Out, strings.TrimPrefix(path.Dir(e.Path)+"/", r.home()+"/"))
	}

	if err := r.askUnit(); err != nil {
		return err
	}
	if reason := c.Failure(); reason != "" {
		return r.moveFailed(e, reason)
	}
	if r.Done == "" {
		return r.runAndCheck()
	}

	parts, err := r.parts() // before results can join them
	if err != nil {
		return err
	}
	if err := r.runAndCheck(); err != nil {
		return err
	}
	return r.moveUnit(parts, r.Done, "")
}

func (r *jobRun) runAndCheck() error {
	if err := cmp.Or(r.checkOptions(), r.checkNames()); err != nil {
		return Permanent(err)
	}

	expected, earlier := r.expectations(), r.earlierResults()
	if err := r.checkReplaced(earlier, r.run()); err != nil {
		return err
	}
	if err := cmp.Or(r.checkExpected(expected), r.checkMade(earlier)); err != nil {
		return err
	}

	if r.Stdout == "" && r.printed && !r.wrote && r.c.Exists(r.file) {
		r.c.Logf("%s wrote no file, and what it printed is only in this log; to keep that, "+
			"repeat `wakefs function new` with --stdout '{out}/{name}.txt'", r.Command[0])
	}
	return Permanent(r.checkShared())
}

// jobRun is a Job for one file.
type jobRun struct {
	Job
	c               *Context
	due             time.Time
	file, stem, out string
	mates, sources  []string // see unitHost

	// These describe the run of the program.
	printed     bool   // to its standard output
	wrote       bool   // to a file or a connection
	madeNothing bool   // see Exit
	complaint   string // the end of its standard error
}

var jobPlaceholder = regexp.MustCompile(`[$\\]?\{[A-Za-z_]\w*\}`)

func inZone(t time.Time, name string) time.Time {
	if zone, err := time.LoadLocation(name); err == nil {
		return t.In(zone)
	}
	return t.UTC()
}

// fill replaces the placeholders by paths of wakefs.
func (r *jobRun) fill(word string) string { return r.replace(word, r.file, r.out) }

// spell is like fill, with the paths that the program gets.
func (r *jobRun) spell(word string) string {
	return r.replace(word, r.spelled(r.file, r.In), r.spelled(r.out, r.Out))
}

// spelled returns a path at or below one of the job's folders, as its volume spells that.
func (r *jobRun) spelled(p, folder string) string {
	folder = path.Clean(folder)
	for _, v := range r.Volumes {
		if v.Spells && v.Folder == folder && isWithin(p, folder) {
			return v.Path + strings.TrimSuffix(p[len(strings.TrimSuffix(folder, "/")):], "/")
		}
	}
	return p
}

// replace takes one pass, so the placeholders in a file's name stay as they are.
func (r *jobRun) replace(word, file, out string) string {
	return jobPlaceholder.ReplaceAllStringFunc(word, func(found string) string {
		switch found {
		case "{file}":
			return file
		case "{dir}":
			if strings.HasSuffix(r.Match, "/") {
				return file
			}
			return file[:max(1, strings.LastIndexByte(file, '/'))] // path.Dir would drop a leading ./
		case "{name}":
			return path.Base(r.file)
		case "{stem}":
			return r.stem
		case "{out}":
			return out
		case "{due}":
			if r.DueZone != "" {
				return inZone(r.due, r.DueZone).Format(time.RFC3339)
			}
		}
		return strings.TrimPrefix(found, `\`)
	})
}

var ownResult = regexp.MustCompile(`\{out\}/.*\{(?:name|stem)\}.*`)

// Unless the earlier result is older than the file, a program may have skipped it on purpose. It
// must then say that it refuses, which can be known only in English.
var refusesToReplace = regexp.MustCompile(`(?i)file exists|file .*already exists|not overwrit`)

// isCurrent reports whether a result was made after the last change of the file.
func (r *jobRun) isCurrent(result FileInfo) bool {
	file, err := r.c.Stat(r.file)
	return err == nil && result.ChangeTime().After(file.ChangeTime())
}

// earlierResults returns the existing paths in {out} that the arguments name after the file. It
// must be called before the program runs.
func (r *jobRun) earlierResults() (list []expectation) {
	for _, word := range r.Command[1:] {
		p := path.Clean(r.fill(ownResult.FindString(word)))
		if !path.IsAbs(p) || isWithin(r.file, p) { // Out may be In
			continue
		}
		if info, err := r.c.Lstat(p); err == nil {
			list = append(list, expectation{path: p, before: info})
		}
	}
	return list
}

// checkReplaced returns the error of a run, which is never nil if the program has left an outdated
// result in place. Some programs exit with 0 then. Their messages are in the user's language, so
// the path in them counts.
func (r *jobRun) checkReplaced(earlier []expectation, failure error) error {
	if r.wrote {
		return failure
	}

	const cure = "remove that and retry, or give the command an option such as ffmpeg's -y"
	for _, x := range earlier {
		if !strings.Contains(r.complaint, r.spelled(x.path, r.Out)) {
			continue
		}
		if changed, err := x.isMet(r.c); changed || err != nil {
			continue
		}
		if r.isCurrent(x.before) && !refusesToReplace.MatchString(r.complaint) {
			continue
		}

		if failure != nil { // it may have another cause, which a retry cures
			return fmt.Errorf("%w; if %s does not replace the earlier result %q, %s", failure, r.Command[0], x.path, cure)
		}
		return Permanent(fmt.Errorf("%s does not replace the earlier result %q; %s", r.Command[0], x.path, cure))
	}
	return failure
}

// namedSources returns the file, and the others in its folder that the arguments name.
func (r *jobRun) namedSources() []string {
	if r.file == "" {
		return nil
	}

	from := []string{r.file}
	for _, word := range r.Command[1:] {
		i := max(strings.Index(word, "{dir}/"), strings.Index(word, "{file}."))
		if i >= 0 && r.c.Exists(r.fill(word[i:])) {
			from = append(from, path.Clean(r.fill(word[i:])))
		}
	}
	return from
}

func (r *jobRun) command() (*Cmd, error) {
	cmd := r.c.Command(r.Command[0])
	cmd.Dir = r.fill(r.Dir)
	cmd.Paths = slices.Concat([]string{r.In, r.Out}, r.Paths, r.Folders)
	cmd.Results = r.out
	cmd.State = r.State
	cmd.Terminal = &Terminal{Record: r.Record, Line: slices.Concat(r.Command, r.Env), Warm: r.Warm}
	cmd.Terminal.Volumes = slices.DeleteFunc(slices.Clone(r.Volumes), func(v Volume) bool { return v.Spells })
	for i, v := range cmd.Terminal.Volumes {
		if !path.IsAbs(v.Folder) {
			cmd.Terminal.Volumes[i].Folder = r.fill(v.Folder)
		}
	}
	cmd.Terminal.SavesOutput, cmd.Terminal.Filter = r.Stdout != "", r.Filter

	for _, word := range r.Command[1:] {
		cmd.Args = append(cmd.Args, r.spell(word))
	}

	for _, variable := range r.Env {
		cmd.Env = append(cmd.Env, r.spell(variable))
	}
	for _, name := range r.Secrets {
		value, err := r.c.Secret(name)
		if err != nil {
			return nil, err
		}
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd, nil
}

func (r *jobRun) run() error {
	for _, folder := range r.Folders {
		if err := r.c.MkdirAll(folder); err != nil {
			return err
		}
	}

	cmd, err := r.command()
	if err != nil {
		return err
	}
	named := r.namedSources()
	cmd.From = r.withUnit(named)

	if r.Stdout == "" {
		log := &lineLogger{c: r.c}
		defer log.flush()
		return r.observe(cmd, log)
	}

	name := path.Clean(r.fill(r.Stdout))
	if slices.Contains(named, name) {
		return Permanent(fmt.Errorf("what %s prints would replace its input %q; choose another --stdout", r.Command[0], name))
	}
	file, err := r.c.createFromAny(name, cmd.From...) // a scheduled run has no source
	if err != nil {
		return err
	}
	if err := errors.Join(r.observe(cmd, file), file.Close()); err != nil {
		return err
	}

	if r.Printed != "" && !r.printed {
		return r.c.Remove(name)
	}
	return r.narrow(name, cmd.From)
}

// narrow closes a result to those who have lost access to its sources while the program ran. The
// program may have moved any of these files.
func (r *jobRun) narrow(result string, sources []string) error {
	from := append([]string{result}, sources...)
	err := r.c.Inherit(result, from...)
	if !isNotExist(err) && !errors.Is(err, ErrNotDir) {
		return err
	}

	from = slices.DeleteFunc(from, func(p string) bool { _, err := r.c.Stat(p); return err != nil })
	if len(from) == 0 || from[0] != result {
		return nil
	}
	return r.c.Inherit(result, from...)
}

// observe runs a command, and records what it did.
func (r *jobRun) observe(cmd *Cmd, output io.Writer) error {
	stdout := &tailWriter{to: output}
	cmd.Stdout = stdout

	before := r.c.written.Load()
	err := cmd.Run()
	for err == nil && cmd.exit.TookAnother && r.picksItsFile() { // the other file's event is dropped
		err = cmd.Run()
	}
	r.printed = len(stdout.last) > 0
	r.wrote = r.c.written.Load() > before
	r.madeNothing = cmd.exit.MadeNothing
	r.complaint = string(cmd.stderr)
	if exit, ok := errors.AsType[*ExitError](err); ok {
		exit.inJob = true
	}
	return err
}

var namesFile = regexp.MustCompile(`\{(?:file|name|stem)\}`)

// picksItsFile reports whether the command is called for each file, and is not told which.
func (r *jobRun) picksItsFile() bool {
	return r.file != "" && len(r.mates) == 0 && !slices.ContainsFunc(slices.Concat(r.Command, r.Env), namesFile.MatchString)
}

// checkShared returns an error if the user has to choose between "flat" and "mirror".
func (r *jobRun) checkShared() error {
	if r.Subfolders != "auto" || r.out == path.Clean(r.Out) {
		return nil
	}

	for _, name := range r.Shared {
		if !strings.HasPrefix(name, r.stem+".") && r.c.Exists(path.Join(r.out, name)) {
			return fmt.Errorf("the command writes %s, and %s would get one of its own; for one in %s, run "+
				"`wakefs function set %s Subfolders=flat`, or else Subfolders=mirror, and then `wakefs function retry %[4]s`",
				name, r.out, r.Out, r.c.Trigger())
		}
	}
	return nil
}
