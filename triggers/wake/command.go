package wake

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Cmd is a program of the machine that a function runs, as in package os/exec. The script must
// name the program in a //wake:allow run directive, and the node must allow it.
//
// The program runs in a sandbox, and shares the function's budget. Its root directory is the file
// system as the function sees it, so what it writes is committed with the function's other changes,
// or not at all. It has no network, except for the destinations of //wake:allow tcp, which it
// reaches by their names or IPv4 addresses, and its own sockets with //wake:allow loopback.
//
// A name that starts with a slash is the path of a program in the file system, which must pass the
// same rule of ownership as a script. The program cannot change its own file.
//
// The program sees only what its arguments name:
//   - An argument that is an absolute path, or has one after its first "=", names that file, or
//     that directory with everything in it.
//   - A path x also names x.txt, x-1.png and x_old, and %d or %03d in a name stands for any number.
//   - All programs of a call see its work folder, [Context.TempDir].
//   - Next to a named path the program can create files, but not replace those that it does not
//     see. Missing parent directories are created.
//
// Uploaders choose names, so the program sees a file that x only implies (x.pdf[0] implies x.pdf
// too) if it has the owner, group and mode of x, or if the owners of all named files and of From
// can read it without the help of a group. Add other files to Paths. The program may replace
// earlier results under the names that a new path implies. Give a program that takes an output
// directory one of its own. A relative path in a document starts at Dir, so set that to the
// document's directory if the program should find the pictures next to it.
//
// Symbolic links lead only to what the program sees, and it can create only relative ones without
// "..". It can do nothing that the function's owner cannot, and can never write to /triggers. Files
// appear to belong to its user. It cannot use extended attributes. It can execute those of the
// function's own files that begin with "#!", and other files only if it is itself a program of the
// file system. An I/O error or a lost write ends it and fails the command, even if it would have
// overlooked that.
//
// The program also has the machine's /usr, its libraries and a few files in /etc, read-only, and an
// empty /tmp that ends with it. /proc has its own processes, the measurements of CPUs, memory and
// load, and a few limits of the kernel. These hide the file system's directories of the same names,
// and a command that names a hidden file is refused.
//
// Processes that the program leaves behind are killed, but not while they have a file open for
// writing, except in /tmp. A call fails if its program leaves a file in /tmp that it has removed
// from the file system.
//
// The program runs at a lower priority than the node, and an excess of the budget ends the whole
// call. These count:
//
//   - cpu: all of its processes and threads.
//   - memory: anonymous and shared pages, page tables and /tmp, but not libraries. sysinfo(2)
//     reports the budget as the machine's memory, so Java sizes its heap by it.
//   - read and write: the data of files, its standard input and output, and its connections.
//   - scratch: /tmp, which is then on a disk. /dev/shm stays in memory.
//   - ops: each name that it looks up, creates or removes, each file that it opens or changes, each
//     connection, and each 1,000 entries that it lists.
//
// The call's log names what the program may have overlooked, even if it succeeds: the existing
// files that it looked for and did not see, the writes that were refused, what it left in /tmp,
// and the processes that were killed.
//
// Its locks hold only within its sandbox. So the call is postponed, five seconds at a time, while a
// process on a mount has a lock on a file that the program opens for writing, or while the leader's
// own mount has such an SQLite database open for writing.
//
// A program reaches no server by DNS or UDP, and no socket that merely lies in a folder that it is
// shown. A rollback does not change it. Scratch space is measured at intervals, and --owner-budget
// does not cap it. A machine that runs from its initial ramdisk cannot run programs. Debian's
// Chromium needs //wake:allow path /etc/chromium.d, and --headless --no-sandbox --disable-gpu.
type Cmd struct {
	// Args holds the name of the program and its arguments.
	Args []string
	// Env holds NAME=value pairs. They add to PATH, HOME=/tmp, TMPDIR=/tmp, LANG=C.UTF-8 and
	// TZ=UTC, or replace them.
	Env []string
	// Dir is the working directory, which the program sees whole. The default is its own /tmp.
	Dir string
	// Paths lists further paths that the program sees. "/" is all that the function's owner may
	// see.
	Paths []string
	// From lists source files. If it is set, each file that the program writes gets its owner and
	// permissions from them, as with [Context.WriteFileFrom]. A file that it extends, or reads and
	// then replaces, is also its own source. The program may move or remove the sources. With or
	// without From, its files are closed to users who cannot read another file that it has read.
	From []string
	// Results is a folder that the program sees whole, and that need not exist: it is created with
	// its first file.
	Results string
	// State is a folder that keeps what the program writes beside the function's own files, where
	// it finds that again in later calls. The folder is created with its first file. It must belong
	// to the function's user, and have mode 0700. Without it, [FilesDir] is read-only. An own
	// file whose content the program has changed stays so in later versions.
	State string
	// Terminal is set by [Context.RunJob].
	Terminal *Terminal

	// Stdin is the program's standard input. If it is nil, the input is empty.
	Stdin io.Reader
	// Stdout and Stderr receive the program's output. If one is nil, its lines go to the log.
	Stdout, Stderr io.Writer

	c      *Context
	exit   Exit   // of its last run
	stderr []byte // the end of that run's standard error
}

// A Terminal describes where a command line was typed. The program then has the current folder and
// the home folder that docs/PROGRAMS.md describes, and advice names the flags of
// `wakefs function new`.
type Terminal struct {
	// Record is the function's own file that lists what those folders had. Without it, the home
	// folder is /tmp.
	Record string
	// Line is the command before any name of a file was put into it.
	Line []string
	// Warm says that the program is Python, and that its script may be forked from a process which
	// has made its imports.
	Warm bool
	// Volumes are those of the [Job].
	Volumes []Volume
	// SavesOutput says that what the program prints becomes a file.
	SavesOutput bool
	// Filter is that of the [Job].
	Filter bool
}

// MaxCommand is the maximum size of a Cmd's arguments, environment and paths together, in bytes.
const MaxCommand = 512 << 10

// Commands is the part of a Host that runs programs. Its error messages are meant for
// users.
type Commands interface {
	// RunCommand runs a program to its end. cmd.Stdout and cmd.Stderr are not nil, and are used by
	// one goroutine at a time. A program that fails is not an error.
	RunCommand(cmd *Cmd) (Exit, error)
}

// An Exit describes how a program ended.
type Exit struct {
	Code   int      // the exit code, or -1 if a signal ended the program
	Signal string   // that signal, such as "segmentation fault"
	Hidden []string // some of the paths that the program looked for and was not allowed to see
	Used   Budget   // its CPU, Read, Write and Ops

	// TookAnother says that a command line has not read its file, and has moved or removed one
	// other file of that folder and ending instead.
	TookAnother bool
	// MadeNothing says that a command line has changed no file other than a cache, has sent nothing
	// to a server, and has found no result that is named after its file and is newer than that.
	MadeNothing bool
}

// An ExitError reports that a program failed. What it has written so far is still in place: return
// the error, so that nothing is committed, or remove it.
type ExitError struct {
	Exit
	Name   string // of the program
	Stderr []byte // the last 16 KiB of its standard error

	inJob bool // its author knows flags, and no Go
}

// ExitCode returns the program's exit code, or -1 if a signal ended it.
func (e *ExitError) ExitCode() int { return e.Code }

// errorLines is how many lines of standard error an ExitError shows.
const errorLines = 3

func (e *ExitError) Error() string {
	text := fmt.Sprintf("%s: exit status %d", e.Name, e.Code)
	if e.Signal != "" {
		text = fmt.Sprintf("%s: signal: %s", e.Name, e.Signal)
	}
	lines := strings.FieldsFunc(string(e.Stderr), func(r rune) bool { return r == '\n' || r == '\r' })
	if slices.Contains(lines, "Traceback (most recent call last):") { // Python's last line says it all
		lines = lines[len(lines)-1:]
	}
	if len(lines) > 0 {
		text += ": " + strings.Join(lines[max(0, len(lines)-errorLines):], " / ")
	}
	if len(e.Hidden) > 0 {
		advice := "see Cmd.Paths"
		if e.inJob {
			advice = "repeat `wakefs function new` with --read FOLDER or --write FOLDER"
		}
		text += " (it looked for " + quoteAll(e.Hidden, ", ") + ", which no argument names; " + advice + ")"
	}
	return text
}

func quoteAll(list []string, separator string) string {
	quoted := make([]string, len(list))
	for i, s := range list {
		quoted[i] = strconv.Quote(s)
	}
	return strings.Join(quoted, separator)
}

// Command returns the Cmd that runs the named program with the given arguments. Pass files by their
// absolute paths, such as Event.Path: a bare name could be taken for an option.
func (c *Context) Command(name string, args ...string) *Cmd {
	return &Cmd{Args: append([]string{name}, args...), c: c}
}

// String describes the command for a log.
func (cmd *Cmd) String() string { return quoteAll(cmd.Args, " ") }

// Run runs the program and waits for it to end. The error is an *ExitError if the program ran and
// failed. A function runs one program at a time.
func (cmd *Cmd) Run() error {
	if err := cmd.check(); err != nil {
		return err
	}
	c, name := cmd.c, cmd.Args[0]
	for _, w := range c.writersAt("/") {
		w.flush()
	}
	stdout, stderr := &lineLogger{c: c}, &lineLogger{c: c}
	defer stderr.flush()
	defer stdout.flush()
	run := *cmd
	tail := &tailWriter{to: stderr}
	if cmd.Stderr != nil {
		tail.to = cmd.Stderr
	}
	run.Stderr = tail
	if cmd.Stdout == nil {
		run.Stdout = stdout
	} else if sameWriter(cmd.Stdout, cmd.Stderr) {
		run.Stdout = tail // the host then keeps the order of the two
	}
	exit, err := c.host.RunCommand(&run)
	cmd.exit, cmd.stderr = exit, tail.last
	c.programCPU.Add(int64(exit.Used.CPU))
	c.read.Add(exit.Used.Read)
	c.written.Add(exit.Used.Write)
	c.ops.Add(1 + exit.Used.Ops)
	switch {
	case err != nil:
		return fmt.Errorf("run %s: %w", name, err)
	case exit.Code != 0:
		return &ExitError{Exit: exit, Name: name, Stderr: tail.last}
	}
	return nil
}

// Output runs the program and returns its standard output.
func (cmd *Cmd) Output() ([]byte, error) {
	if cmd.Stdout != nil {
		return nil, errors.New("run: Output needs a Cmd without Stdout")
	}
	var b bytes.Buffer
	cmd.Stdout = &b
	err := cmd.Run()
	return b.Bytes(), err
}

// CombinedOutput runs the program and returns its standard output and standard error.
func (cmd *Cmd) CombinedOutput() ([]byte, error) {
	if cmd.Stdout != nil || cmd.Stderr != nil {
		return nil, errors.New("run: CombinedOutput needs a Cmd without Stdout and Stderr")
	}
	var b bytes.Buffer
	cmd.Stdout, cmd.Stderr = &b, &b
	err := cmd.Run()
	return b.Bytes(), err
}

// maxArgument is the maximum size of one argument, variable or path, in bytes.
const maxArgument = 64 << 10

func (cmd *Cmd) check() error {
	if cmd.c == nil || len(cmd.Args) == 0 {
		return fmt.Errorf("run: a Cmd must come from Context.Command and name a program: %w", fs.ErrInvalid)
	}
	invalid := func(format string, args ...any) error {
		return fmt.Errorf("run %.64s: %s: %w", cmd.Args[0], fmt.Sprintf(format, args...), fs.ErrInvalid)
	}
	folders := slices.DeleteFunc([]string{cmd.Dir, cmd.Results, cmd.State}, func(dir string) bool { return dir == "" })
	paths := slices.Concat(cmd.Paths, cmd.From, folders)
	size := 0
	for _, word := range slices.Concat(cmd.Args, cmd.Env, paths) {
		if len(word) > maxArgument || strings.IndexByte(word, 0) >= 0 {
			return invalid("%.40q has a zero byte or more than %d bytes; pass data through Stdin", word, maxArgument)
		}
		size += len(word) + 1
	}
	if size > MaxCommand {
		return invalid("the command has %d bytes, the limit is %d; pass long lists through Stdin", size, MaxCommand)
	}
	for _, p := range paths {
		if !strings.HasPrefix(p, "/") {
			return invalid("the path %q is not absolute", p)
		}
	}
	return cmd.c.alive()
}

// sameWriter reports whether a and b are equal. Values that cannot be compared are not.
func sameWriter(a, b io.Writer) (same bool) {
	defer func() { _ = recover() }()
	return a == b
}

// maxTail is how much of a program's standard error an ExitError keeps, in bytes.
const maxTail = 16 << 10

// tailWriter passes data on and keeps the end of it.
type tailWriter struct {
	to   io.Writer
	last []byte
}

func (t *tailWriter) Write(p []byte) (int, error) {
	t.last = append(t.last, p[max(0, len(p)-maxTail):]...)
	if len(t.last) > maxTail {
		t.last = t.last[:copy(t.last, t.last[len(t.last)-maxTail:])]
	}
	return t.to.Write(p)
}

// lineLogger logs what is written to it, line by line. Programs show progress with lines that end
// in a carriage return. Those are logged ever more seldom, so that hours of them fit into the log.
type lineLogger struct {
	c        *Context
	line     []byte
	progress string    // the last line of progress, unless it has been logged
	due      time.Time // when the next one is logged
}

func (l *lineLogger) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		end := bytes.IndexAny(rest, "\r\n")
		if end < 0 {
			l.line = append(l.line, rest...)
			if len(l.line) >= maxTail {
				l.flush()
			}
			break
		}
		l.line = append(l.line, rest[:end]...)
		if rest[end] == '\n' {
			l.flush()
		} else if len(l.line) > 0 {
			l.noteProgress()
		}
		rest = rest[end+1:]
	}
	return len(p), nil
}

func (l *lineLogger) noteProgress() {
	l.progress, l.line = string(l.line), l.line[:0]
	if now := l.c.Now(); !now.Before(l.due) {
		l.due = now.Add(max(time.Second, now.Sub(l.c.inv.Started)/50))
		l.flush()
	}
}

// flush logs the current line or, if that is empty, the progress that it would have replaced.
func (l *lineLogger) flush() {
	if line := cmp.Or(string(l.line), l.progress); line != "" {
		l.c.inv.Log(line)
	}
	l.line, l.progress = l.line[:0], ""
}
