// Package wrap writes the function around a command line, for `wakefs function new`.
//
// The function is an ordinary one: a Go file with a wake.Job (source.go), and copies of the files
// that the command names (files.go) or that those mention (neighbors.go, home.go). The text only
// suggests these: the names of all others are recorded (record.go), and the sandbox fails a command
// that reads one. Installed programs and libraries stay where they are, and the function declares
// them (environment.go). A line that cannot mean what it does in a terminal is refused (line.go),
// and so is a script that is known to miss something of the machine (machine.go). A call fails if
// it looks for another hidden path (hidden.go). The folder remembers what it was written from
// (origin.go), and keeps the recorded names (private.go) and the copies of private files (git.go)
// out of git. Paths into wakefs stay as they are (mounts.go).
package wrap

import (
	"fmt"
	iofs "io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Options describe a function. Local paths start at the working directory.
type Options struct {
	Name    string   // see NameFor
	Line    string   // the command that has asked for the function
	Command []string // with the placeholders of wake.Job
	Script  string   // a local script, for which New chooses the Command
	Stdout  string

	In, Out     string        // the defaults of its folders
	Read, Write []string      // further folders
	Match       string        // a glob for the names of its input files
	Needs       []string      // the caller adds their directive
	Settle      time.Duration // how long a file or folder must be quiet; 0: no wait
	Every       string        // a schedule; see runsOnce. "": each file is handled when it arrives
	Flat        bool          // the results of files in subfolders go into Out too

	Done, Failed string   // the folders to which handled files move; see wake.Job
	Expect       []string // the results without which a call fails

	IgnoreHandled bool // //wake:ignore handled
	Filter        bool // see wake.Job
	Publish       bool // //wake:publish for Out
	Overwrite     bool // //wake:overwrite for all folders that the command may write

	With           []string // further local paths
	Without        []string // globs for local paths that the command begins without
	WithoutEnv     []string // variables of the terminal that the command does not need
	WithoutNetwork bool     // the command needs no server, whatever its text says
	Attempts       int      // 0 for the default
	Home           string   // "lasting", the default, or "temporary"
	Env            []string // NAME=VALUE, or NAME for the value that it has here
	Secrets        []string
	Servers        []string
	Loopback       bool
	Budget         []string
	Concurrency    int      // 0 chooses it
	Warm           bool     // see wake.Terminal
	NoWarm         bool     // not even if the script imports a large library
	Append         []string // the files that the command only appends to

	// These are for a command in a container; see image.go.
	Image      string   // the path of its archive
	Volumes    []string // FOLDER:PATH, or FOLDER:PATH:ro
	Entrypoint *string  // nil for that of the image
	Workdir    string
	User       string // NAME or NAME:GROUP; "" for that of the image

	// FromRoot gives the command the paths from the root of wakefs, as releases up to 0.9.0 did.
	FromRoot bool
	// Earlier is not nil if a release up to 0.10.0 has written the function first, and then has the
	// Origin.Sources of that time. Such a function keeps its keys and its kind of schedule, and its
	// differences stay warnings.
	Earlier map[string]string
}

// isPerFolder reports whether the function is called once for a folder, not for each of its files.
func (o *Options) isPerFolder() bool {
	return !strings.ContainsAny(path.Base(o.Match), "*?") || o.needsFolder()
}

// A Function is what New has made.
type Function struct {
	Files     map[string]string // by path relative to its folder
	Command   []string          // as it runs in the sandbox
	NodePaths []string          // what it uses of this machine, in place
	State     string            // its state folder, unless it is deployed under another name
	InResults bool              // the command's current folder is {out}, and not in State
	Warm      bool              // see wake.Job
	Record    string            // the file among Files that describes the terminal
	Keeps     []string          // those globs of the record that look like names of files
	Options   Options           // with the paths that it has in wakefs
	Image     *script.Image     // nil if the command is one of this machine
	Shared    []string          // the results whose names are the same for every input

	// Copied are the paths that the record holds, and TooLarge those that a script mentions and
	// that it cannot hold. Both are quoted for a shell.
	Copied, TooLarge []string
	// Printed is the ending of the results that have what the script prints, or "".
	Printed  string
	Warnings []string
	// Secluded are the private files of which the function has copies, and Ignored those of its own
	// files that git must ignore for that reason.
	Secluded, Ignored []string

	name    string
	asked   Options
	sources map[string]string // see Origin
	mounts  []string          // likewise
	volumes []wake.Volume
	archive *Archive                 // nil without an image
	named   []string                 // local paths that the user has named
	origins map[string]string        // the local path of each name that was added
	modes   map[string]iofs.FileMode // of the copies
	inPlace bool                     // the script lies in the function's folder, and is not copied
}

// builder collects the parts of a Function.
type builder struct {
	*Function
	o   Options
	env environment

	program   string   // as //wake:allow run has it
	declared  []string // for //wake:files; a directory ends in a slash
	size      int      // of Files, in bytes
	roots     []string // the local directories whose layout Files have
	linked    []string // local paths that the script finds beside itself
	keys      []string // local paths that are left out because they have private keys
	codeFirst bool     // the entry point of an image takes the first word of the command as code
	home      string   // the user's home folder, or ""

	without     []string // the local paths of Options.Without
	differences []string // see differs
	// recorded has the texts of the scripts that only the record can hold, by name.
	recorded map[string]string

	table         mountpoint.Table
	sharedDir     string // the folder of wakefs that the current folder is, or ""
	usesSharedDir bool   // the command names something in it

	record  terminal.Record
	wishes  []wish
	entries map[string]terminal.Entry // by label
	folders map[string]bool           // the labels below which the function has something
}

// New looks at the command's files and programs on this machine, and returns the function.
func New(o Options) (*Function, error) {
	b := &builder{o: o, Function: &Function{
		name: o.Name, origins: map[string]string{}, Files: map[string]string{}, modes: map[string]iofs.FileMode{},
	}}
	b.asked, b.sources = o, map[string]string{}
	b.o.Env = slices.Clone(o.Env) // checkOptions and addArguments change it
	b.State, b.home = path.Join("/state", o.Name), homeFolder()
	b.entries, b.folders = map[string]terminal.Entry{}, map[string]bool{}
	b.recorded = map[string]string{}
	b.env = environment{bins: map[string]string{}, files: map[string]string{}}

	root, err := filepath.Abs(filepath.Dir(o.Script))
	if err != nil {
		return nil, err
	}
	b.roots = []string{root}

	steps := []func() error{
		b.translateFolders, b.checkOptions, b.checkSchedule, b.checkUnit, b.checkHotFolder, b.addWithout, b.chooseCommand,
		b.checkLine, b.addProgram, b.addArguments, b.addWith, b.addSettings, b.checkAppends,
		b.addImplied, b.addCalled, b.env.useActive, b.finishFiles, b.chooseWarm, b.checkDifferences, b.findSecluded,
	}
	if o.Image != "" {
		steps = b.imageSteps()
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}

	if b.Files[o.Name+".go"], err = b.source(); err != nil {
		return nil, err
	}
	if _, err := script.Parse(o.Name, b.Files); err != nil {
		return nil, fmt.Errorf("the function would be refused; check the flags: %w", err)
	}
	return b.Function, nil
}

func (b *builder) warn(format string, args ...any) {
	addOnce(&b.Warnings, fmt.Sprintf(format, args...))
}

func addOnce(list *[]string, word string) {
	if !slices.Contains(*list, word) {
		*list = append(*list, word)
	}
}

// chooseCommand sets the command, which for Options.Script is SCRIPT {file} {out}.
func (b *builder) chooseCommand() error {
	b.Command = slices.Clone(b.o.Command)
	if b.o.Script == "" {
		return nil
	}

	if _, err := os.Stat(b.o.Script); err != nil {
		return err
	}
	folder, err := filepath.Abs(b.o.Name)
	if err != nil {
		return err
	}
	b.inPlace = sameFile(folder, b.roots[0])

	main := filepath.Base(b.o.Script)
	if _, err := b.addNamed(filepath.Join(b.roots[0], main), true); err != nil {
		return err
	}
	text, fits := b.texts()[main]
	if !fits {
		return fmt.Errorf("%s is not a script of less than 1 MB; "+
			"give its command line instead of --run, as in: -- PROGRAM {file} {out}", b.o.Script)
	}
	if b.Command, err = interpreterOf(main, text); err != nil {
		return err
	}
	b.Command = append(b.Command, "./"+main, "{file}")

	switch options := captured(resultsOption, text); {
	case options != nil:
		b.Command = append(b.Command, options[0], "{out}")
	case mayUseResults(b.texts()):
		b.Command = append(b.Command, "{out}")
	case b.o.Stdout == "":
		b.Printed = ".txt"
	}
	return nil
}

// addProgram finds the program as a terminal would. A local script is run by its interpreter.
func (b *builder) addProgram() error {
	word := b.Command[0]
	if text := headOf(word); strings.Contains(word, "/") && exists(word) && isCode(word, text) && !isInstalled(word) {
		interpreter, err := interpreterOf(word, text)
		if err != nil {
			return err
		}
		b.Command = append(interpreter, b.Command...)
		word = interpreter[0]
	}

	name := path.Base(word)
	file, err := b.env.use(word)
	switch {
	case err != nil:
		return err
	case file == "" && exists(word):
		return fmt.Errorf("%s is not a program in PATH, or not executable; write ./%s, or its interpreter before it", word, name)
	case file == "" && path.IsAbs(word) && !isShown(word):
		file = word
		b.env.addPath(path.Dir(path.Dir(word)))
		b.warn("%s is not installed on this machine; the events wait until a node has it", word)
	case file == "" && !path.IsAbs(word) && name != word:
		return fmt.Errorf("%s does not exist; run this in the folder where the command works", word)
	case file == "":
		b.warn("%s is not installed on this machine; the events wait until a node has it", word)
	}

	b.Command[0] = name
	b.program = name
	if file != "" && !isDefault(name, file) {
		b.program += "=" + file
	}
	return nil
}
