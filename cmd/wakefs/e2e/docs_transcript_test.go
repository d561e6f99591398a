package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A guide shows commands and their output in fenced blocks, and the tests paste them:
//
//   - In a block of "console", a line that begins with "$ " is typed. It continues on the next line
//     if it ends in a backslash. The lines below it are its output.
//   - Output is compared except for times, sizes and the like. "…" stands for any text in its line,
//     and alone on a line for any lines.
//   - A comment before a block is its note. <!-- by hand --> skips the block. <!-- eventually -->
//     repeats its commands until they print what is shown. Any other note names the block's file.

const (
	noteByHand     = "by hand"
	noteEventually = "eventually"
)

// docBlock is a fenced block of a document.
type docBlock struct {
	doc, lang, note, text string
	section               string // the heading of the second level above it
	heading               string // the nearest heading above it
	line                  int    // of its first line
}

func blocksOf(t *testing.T, doc string) []docBlock {
	t.Helper()
	b, err := os.ReadFile(doc)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []docBlock
	var open *docBlock
	var note, section, heading string
	for i, line := range strings.Split(string(b), "\n") {
		lang, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && open == nil:
			open = &docBlock{doc: doc, lang: lang, note: note, section: section, heading: heading, line: i + 2}
		case fence:
			blocks = append(blocks, *open)
			open, note = nil, ""
		case open != nil:
			open.text += line + "\n"
		case strings.HasPrefix(line, "## "):
			note = ""
			section = line[len("## "):]
			heading = section
		case strings.HasPrefix(line, "### "):
			heading = line[len("### "):]
		case strings.HasPrefix(line, "<!-- "):
			note = strings.TrimSuffix(strings.TrimPrefix(line, "<!-- "), " -->")
		case line != "":
			note = ""
		}
	}
	if open != nil || len(blocks) == 0 {
		t.Fatalf("%s has no blocks, or one that does not end", doc)
	}
	return blocks
}

// guideBlocks returns the blocks of a page in docs. Those of the page of the same name in
// docs/reference follow, because its examples continue the guide's.
func guideBlocks(t *testing.T, page string) []docBlock {
	t.Helper()
	blocks := blocksOf(t, repoRoot+"/docs/"+page)
	details := repoRoot + "/docs/reference/" + page
	if strings.Contains(manualPages(t, repoRoot)[details], "```") {
		blocks = append(blocks, blocksOf(t, details)...)
	}
	return blocks
}

// shell returns a function that runs a command line in the node's folder, and returns its output.
func (n *testNode) shell(env ...string) func(line string) string {
	t := n.t
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	wrapper := fmt.Sprintf("#!/bin/sh\n%s=1 exec '%s' \"$@\"\n", beWakefs, exe)
	if err := os.WriteFile(filepath.Join(bin, "wakefs"), []byte(wrapper), 0o755); err != nil {
		t.Fatal(err)
	}
	return func(line string) string {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", line)
		cmd.Dir = n.dir
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "WAKEFS_DATA="+n.data, "GORACE=exitcode=66")
		cmd.Env = append(cmd.Env, env...)
		out, _ := cmd.CombinedOutput() // the document shows failures too
		return string(out)
	}
}

// consoleCommand is a line that is typed, and what is printed below it.
type consoleCommand struct {
	doc    string
	line   int
	typed  string
	output string
	polled bool // it is repeated until it prints the output
}

func consoleCommands(b docBlock) []consoleCommand {
	var out []consoleCommand
	continued := false
	for i, line := range strings.Split(strings.TrimSuffix(b.text, "\n"), "\n") {
		if typed, ok := strings.CutPrefix(line, "$ "); ok {
			polled := b.note == noteEventually || showsCalls.MatchString(typed)
			out = append(out, consoleCommand{doc: b.doc, line: b.line + i, typed: typed, polled: polled})
		} else if continued {
			out[len(out)-1].typed += "\n" + line
		} else if len(out) > 0 {
			out[len(out)-1].output += line + "\n"
		}
		continued = len(out) > 0 && out[len(out)-1].output == "" && strings.HasSuffix(line, `\`)
	}
	return out
}

// showsCalls matches the commands that show a call's log entry or statistics. Those are recorded
// just after its commit, which is what `function wait` waits for, so the test polls them. An event
// likewise gets the reason of its wait just after it is queued.
var showsCalls = regexp.MustCompile(`^wakefs function (list|show|logs|waiting)\b`)

func typeIn(t *testing.T, shell func(string) string, c consoleCommand) {
	t.Helper()
	want := normal(c.output)
	shown := outputPattern(want)
	deadline := time.Now().Add(timeout)
	for {
		got := shell(c.typed)
		if shown.MatchString(normal(got) + "\n") {
			return
		}
		if !c.polled || time.Now().After(deadline) {
			t.Fatalf("%s:%d: $ %s\nprinted\n%s\nwhich is\n%s\nthe document has\n%s",
				c.doc, c.line, c.typed, got, normal(got), want)
		}
		time.Sleep(50 * time.Millisecond) // poll interval
	}
}

// outputPattern matches the output that a guide shows, with a final line break.
func outputPattern(shown string) *regexp.Regexp {
	pattern := "^"
	for line := range strings.SplitSeq(shown, "\n") {
		if strings.TrimSpace(line) == "…" {
			pattern += `(?:.*\n)*`
		} else {
			pattern += strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*") + `\n`
		}
	}
	return regexp.MustCompile(pattern + "$")
}

// followGuide saves the files that guideBlocks has for a page into dir, and pastes the commands in
// order. What the page only describes, such as a disk that fails, is done by before, which is
// called before each block of commands.
func followGuide(t *testing.T, page, dir string, shell func(string) string, before func(docBlock)) {
	t.Helper()
	for _, b := range guideBlocks(t, page) {
		switch {
		case b.note == noteByHand:
		case b.lang == "console":
			if before != nil {
				before(b)
			}
			for _, c := range consoleCommands(b) {
				typeIn(t, shell, c)
			}
		case b.note != "":
			saveFiles(t, dir, map[string]string{b.note: b.text})
		}
	}
}

// keepingVariables returns a shell in which exported variables last from one line to the next.
func keepingVariables(t *testing.T, shell func(string) string) func(string) string {
	saved := fileWith(t, "")
	return func(line string) string {
		return shell(fmt.Sprintf(". '%s'\n%s\nexport -p >'%[1]s'", saved, line))
	}
}

// answeringYes returns a shell whose standard input is a terminal, on which each command finds the
// answer "y". The output shows that answer after a question, as the terminal's echo would.
func answeringYes(t *testing.T, shell func(string) string) func(string) string {
	return func(line string) string {
		keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
		succeed(t, err)
		defer keyboard.Close()

		succeed(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
		terminal, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
		succeed(t, err)
		_, err = keyboard.WriteString("y\n")
		succeed(t, err)

		out := shell(fmt.Sprintf("exec </dev/pts/%d\n%s", terminal, line))
		return strings.ReplaceAll(out, "[y/N] ", "[y/N] y\n")
	}
}

// shownAs returns a shell for a page that shows other names and numbers than the test has. names
// are pairs of a text on the page and the test's text for it. numbers are pairs of a pattern of
// output and what the page shows in its place.
func shownAs(shell func(string) string, names, numbers []string) func(string) string {
	var reversed []string
	for i := 0; i < len(names); i += 2 {
		reversed = append(reversed, names[i+1], names[i])
	}
	toTest, toPage := strings.NewReplacer(names...), strings.NewReplacer(reversed...)

	return func(line string) string {
		out := toPage.Replace(shell(toTest.Replace(line)))
		for i := 0; i < len(numbers); i += 2 {
			out = regexp.MustCompile(numbers[i]).ReplaceAllString(out, numbers[i+1])
		}
		return out
	}
}

// varying matches output that differs from run to run.
var varying = []struct {
	re *regexp.Regexp
	by string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}`), "TIME"},
	{regexp.MustCompile(`\b(now|\d+ \w+ ago)\b`), "AGO"},
	{regexp.MustCompile(`\b\d[\d.]*(ns|µs|ms|s)\b`), "DURATION"},
	{regexp.MustCompile(`\b[\d.]+/s\b`), "RATE"},
	{regexp.MustCompile(`\b[\d.]+ [KM]iB\b`), "MEMORY"},
	{regexp.MustCompile(`\bmemory \d+ B\b`), "memory MEMORY"}, // as much as an idle worker
	{regexp.MustCompile(`\(\d{3,} bytes\)`), "(BYTES)"},
	{regexp.MustCompile(`\b[0-9a-f]{10}\b`), "VERSION"},
	{regexp.MustCompile(`#\d+`), "#N"},
	{regexp.MustCompile(`(function retry \S+) \d+`), "$1 N"},
	{regexp.MustCompile(`(?m)[ \t]+`), " "}, // columns are as wide as what is in them
	{regexp.MustCompile(`(?m) $`), ""},
	{regexp.MustCompile(`\n+$`), "\n"},
}

func normal(s string) string {
	for _, v := range varying {
		s = v.re.ReplaceAllString(s, v.by)
	}
	return strings.TrimSpace(s)
}
