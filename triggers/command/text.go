package command

import (
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file words what the sandbox has refused or hidden. The advice for a command line (isTyped)
// names the flags of `wakefs function new`, and that for other programs names Go and directives.

// repeatNew begins the advice for a command line.
const repeatNew = "repeat `wakefs function new` with"

const whoseGroups = "A function can set the groups of its owner's account; see `wakefs user add --help`"

// notes explains the differences. Each note follows the program's name.
func (d *differences) notes(isTyped, hasSucceeded bool) (notes []string) {
	add := func(paths []string, format string) {
		if len(paths) > 0 {
			notes = append(notes, fmt.Sprintf(format, someOf(paths, len(paths))))
		}
	}

	toRead, toWrite := "add the path to Cmd.Paths", "name the path or its folder in an argument or in Cmd.Paths"
	toList, toKeep := "add the folder to Cmd.Paths", toRead
	if isTyped {
		toRead, toWrite = repeatNew+" --read FOLDER", repeatNew+" --write FOLDER"
		toList, toKeep = toRead, toWrite
		add(d.inRealHome, "looked for %s, which your home folder has; if it needs that, "+repeatNew+" --with PATH")
		add(d.modules, "was not shown the code %s, which a sender may have chosen; "+
			"if only the command itself writes that, "+repeatNew+" --without NAME")
	}

	add(d.existing, "looked for %s, which exists but was hidden from it; if it needs that, "+toRead)
	add(d.unlisted, "listed a folder and was not shown %s; if it needs that, "+toList)
	add(d.onMachine, "looked in %s, but sees only the system's folders of the machine; "+
		"if it needs more, "+pathAdvice("PATH", isTyped))
	add(d.refused, "was not allowed to write %s; "+toWrite)
	add(d.links, "was not allowed to make the symbolic link %s, which leads out of its folder"+
		choose(isTyped, "; if that is in its home, "+repeatNew+" --home temporary", ""))
	add(d.readOnly, "could not change %s, because the function's own files are read-only; "+
		"with Cmd.State it can write there, but not remove what //wake:files declares")
	if hasSucceeded {
		add(d.kept, "wrote beside its script or into its home folder; that is kept for its next run, as %s")
		add(d.stored, "moved its file beside its script or into its home folder, so that is now %s; "+
			"to have it in a folder of your choice, "+repeatNew+" --done FOLDER")
		add(d.access, "set a mode, owner or group that was not applied to %s: the function's owner may not set it, "+
			"users who cannot read the sources could then read the file, or it is a bit such as setuid. "+whoseGroups)
		add(d.asRoot, "set the owner or group of %s, which a trial applies as root; only root's functions can give a file away. "+whoseGroups)
		add(d.extended, "has begun %s anew by appending; if it needs what the terminal has under that name, copy that in front")
	}
	add(d.unnamedDirs, "created %s, which the next call will not see; if it needs that, "+toKeep)
	if !isTyped { // for a command line that is as in the terminal
		add(d.copies, "got %s in place of the function's own file, which it once changed; "+
			"remove that copy to go back")
	}
	add(d.outlasted, "keeps %s as earlier calls have left it, although this version has another content; "+
		"to use that, copy your file there")
	return notes
}

// explain words an overlay.Refusal, and returns any other error as it is.
func explain(err error, isTyped bool) error {
	r, ok := errors.AsType[*overlay.Refusal](err)
	if !ok {
		return err
	}

	otherState := "choose a folder that the function may write " +
		choose(isTyped, "with `wakefs function set NAME State=FOLDER`", "as Cmd.State")
	switch r.Cause {
	case overlay.StateUnreadable:
		return errorf(r.Err, "cannot use %q for the program's state: %v; %s", r.Path, r.Err, otherState)
	case overlay.StateUnwritable:
		return errorf(r.Err, "cannot keep what it writes for its next run: %v; %s", r.Err, otherState)
	case overlay.StateShared:
		return errorf(r.Err, "%q holds the program's state, so it must be a folder of the function's "+
			"user with mode 700; change it with chown and chmod, or %s", r.Path, otherState)
	case overlay.ChangedCode:
		return permanentf("an earlier call has changed the code %q, which a sender could do too; "+
			"remove %q, and keep data in a file with an ending such as .txt", r.Label, r.Path)
	case overlay.ReplacedCode:
		return permanentf("it reads the code %q, which it has changed after it read its input, as a sender's archive could; "+
			"unpack into another folder, and keep data in a file with an ending such as .txt", r.Label)
	case overlay.Sent:
		return permanentf("it reads %q, which was not copied into the function, and which a sender may have chosen; remove %q, "+
			"or if only the command itself writes that, %s --without %s", r.Label, r.Path, repeatNew, flagValue(terminal.Top(r.Label)))
	case overlay.Awaited:
		return permanentf("it uses %q, which was too large to be copied into the function; copy that to %q", r.Label, r.Path)
	}
	return permanentf("it reads %q, which the terminal has and the function has not; %s --with %s to copy that, "+
		"or with --without %[3]s to begin without it", r.Label, repeatNew, flagValue(terminal.Top(r.Label)))
}

func permanentf(format string, args ...any) error { return wake.Permanent(fmt.Errorf(format, args...)) }

func errRecord(name string, err error) error {
	return permanentf("cannot use the record %q: %w; repeat `wakefs function new`", name, err)
}

func errAbove(name, current string) error {
	return permanentf("it uses %q, above the folder in which the function was written; run `wakefs function new` in "+
		"the folder above, and name the script as %s/SCRIPT", "../"+name, flagValue(path.Base(current)))
}

func errWritesOutside(p string) error {
	return permanentf("it writes %q, which is outside its folders; if that is a path in wakefs, %s --write FOLDER", p, repeatNew)
}

// toWriteInWakefs follows a path of the machine.
const toWriteInWakefs = "let it write to a folder in wakefs instead, and " + repeatNew + " --write FOLDER"

func errWritesMachine(p string) error {
	return permanentf("it writes %q, but the paths of the machine are read-only; %s. If it can do without that, use --without %s",
		p, toWriteInWakefs, flagValue(p))
}

func errIdleDatabase(log string) error {
	database := strings.TrimSuffix(log, "-wal")
	return permanentf("SQLite cannot read %q, which is in WAL mode and has no log, since the paths of the machine are "+
		"read-only; run `PRAGMA journal_mode=DELETE` on it once, or if nothing writes it, open it as %q. "+
		"If a library does that by itself, use --without %s", database, "file:"+database+"?immutable=1", flagValue(log))
}

func errWritesVarTmp(p string) error {
	return permanentf("it writes %q, but cannot write in a folder that leads to other files of the terminal; "+
		"let it use /tmp, or for what is to last, the folder of its script", p)
}

func errLacksMachine(p string) error {
	return permanentf("it uses %q, which the terminal's machine has and the function has not. If it only reads that, "+
		"%s --with %s, or with --without %[3]s to do without it. If it writes there, %s", p, repeatNew, flagValue(p), toWriteInWakefs)
}

func errLosesInput(input, refused string) error {
	return permanentf("it removes %q after the sandbox has kept it from writing at or below %q, so the file stays; %s. "+
		"If it does not save the file there, use --without %s", input, refused, toWriteInWakefs, flagValue(refused))
}

func errRemovesInput(input string) error {
	return permanentf("it removes %q and saves nothing of it, so the file stays; see what it printed. "+
		"If it is meant to delete files, %s --filter", input, repeatNew)
}

func errRemovesOffline(input string, takesFilter bool) error {
	return permanentf("it removes %q after the sandbox has kept it from the network, so the file stays%s. %s",
		input, networkAdvice(true), offlineAdvice(takesFilter))
}

func errRemovesUnwatched(input string, takesFilter bool) error {
	return permanentf("it removes %q, and the kernel does not tell this node whether it has tried to send the file "+
		"to a server, so the file stays. %s", input, offlineAdvice(takesFilter))
}

func offlineAdvice(takesFilter bool) string {
	return "If it sends the file nowhere else, " + repeatNew + choose(takesFilter, " --filter", " --without-network")
}

// errUnsentInput is not permanent, so that the call waits for the server.
func errUnsentInput(input string) error {
	return fmt.Errorf("it removes %q although it could not reach its server, so the file stays", input)
}

func errStoresInput(l loss) error {
	return permanentf("it only moves %q beside its script or into its home folder, which would hide the file in %q, "+
		"so the file stays; %s, or with --filter to keep the file there", l.path, l.stored, toWriteInWakefs)
}

func errUnpacked(name, label string) error {
	advice := "unpack into a folder in which no interpreter runs, such as a subfolder of {out}"
	if label != "" {
		advice += ", or if only the command itself writes that file, " + repeatNew + " --without " + flagValue(terminal.Top(label))
	}
	return permanentf("it loads the code %q, which it has made after it read its input, and which a sender may have chosen; %s", name, advice)
}

// ErrUninstalled is the cause of the error for a program that the terminal has and the node lacks.
var ErrUninstalled = errors.New("a program is not installed")

func errUninstalled(name string) error {
	return errorf(ErrUninstalled, "it could not start %s, which the terminal has; install that on a node. If it lies outside /usr, "+
		"add the line `if false; then %[1]s; fi` to the script, so that the function declares its folder", name)
}

// errUnlinked is not permanent, since another node may have the library.
func errUnlinked(complaint []byte) error {
	return fmt.Errorf("a program lacks a library (%q), and the script went on without that program; "+
		"repair its installation on this node", complaint)
}

func noteUnwatched(why string) string {
	return fmt.Sprintf("would not fail if it went on without a program, because this node cannot notice that (%s); "+
		"begin the script with `set -e -o pipefail`", why)
}

func errHidden(p string) error {
	return permanentf("it looks for %q, which is in wakefs but outside its folders; %s --read %s, or --write if it changes that",
		p, repeatNew, flagValue(p))
}

func errUnlisted(dir string) error {
	return permanentf("it lists %q, of which it sees only its own folders; %s --read %s", dir, repeatNew, flagValue(dir))
}

func errLink(p string) error {
	return permanentf("it makes the symbolic link %q to an absolute path or through .., which programs may not; "+
		"let it make a copy, a hard link, or a link within that folder", p)
}

func noteLowPIDs(why string) string {
	return fmt.Sprintf("has the same process IDs as in other calls, because this node cannot set them (%s); "+
		"make names with mktemp, and not with $$", why)
}

// noteTakenBack is for a command line that has moved files, and then failed.
func noteTakenBack(removed []removal) string {
	var paths []string
	for _, r := range removed[:min(len(removed), maxNamed)] {
		paths = append(paths, r.path)
	}
	return fmt.Sprintf("moved or removed %s and failed, so that is taken back with all its changes; "+
		"to move such files away, %s --failed FOLDER", someOf(paths, len(removed)), repeatNew)
}

func choose(isTyped bool, flags, directives string) string {
	if isTyped {
		return flags
	}
	return directives
}

func moduleAdvice(isTyped bool) string {
	return "; programs have only the modules below /usr, and those that the function declares: install it there, or " +
		choose(isTyped, repeatNew+" the environment active or with --with PATH", "add //wake:allow path PATH") +
		", and run " + allowCommand
}

func networkAdvice(isTyped bool) string {
	return "; a program reaches only the servers that its function declares: " +
		choose(isTyped, repeatNew+" --server HOST:PORT", "add //wake:allow tcp HOST:PORT") + ", and run " + allowCommand +
		"; for a server that the program starts itself, add " + choose(isTyped, "--loopback", "//wake:allow loopback")
}

// pathAdvice says how a function gets a path of the machine.
func pathAdvice(at string, isTyped bool) string {
	how := "add //wake:allow path"
	if isTyped {
		how = repeatNew + " --with"
	}
	return fmt.Sprintf("%s %.200s, and run %s", how, at, allowCommand)
}

// someOf names the first few of a number of paths.
func someOf(paths []string, total int) string {
	var quoted []string
	for _, p := range paths[:min(len(paths), maxNamed)] {
		quoted = append(quoted, strconv.Quote(p))
	}

	text := strings.Join(quoted, ", ")
	if total > len(quoted) {
		text += fmt.Sprintf(" and %d more", total-len(quoted))
	}
	return text
}

// flagValue returns a label as the user types it after --with. A sender may have chosen it.
func flagValue(label string) string {
	word := strings.TrimPrefix(label, terminal.Current)
	isPlain := !strings.ContainsFunc(strings.TrimPrefix(word, terminal.Home), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("./_-", r)
	})
	if isPlain {
		return word
	}
	quoted := strconv.Quote(word)
	return "'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `'\''`) + "'"
}
