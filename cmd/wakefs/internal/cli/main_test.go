package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestUsage checks that a mistyped command line is a usage error with a suggestion.
func TestUsage(t *testing.T) {
	for line, want := range map[string]string{
		"fuction":                       `unknown command "fuction" (did you mean function?); see` + " `wakefs --help`",
		"function lst":                  `unknown command "lst" (did you mean list?); see` + " `wakefs function --help`",
		"function disbale x":            "did you mean disable?",
		"node drian box2 --undo":        "did you mean drain?",
		"quota remvoe /home":            "did you mean remove?",
		"quota add /home":               "the limit is missing",
		"quota add /home 50":            "has no unit; write 50GiB",
		"quota add /home 1,500GiB":      "could mean two sizes",
		"user add ada --quota 50":       "--quota: \"50\" has no unit",
		"up --memory 1,500GiB":          "--memory: \"1,500GiB\" could mean two sizes",
		"up --memory 0,1GiB":            "--memory 0,1GiB: need a size of at least",
		"watch inbox":                   "a glob begins with /",
		"secret ls":                     `unknown command "ls"`,
		"status --jsn":                  "unknown flag: --jsn (did you mean --json?); see `wakefs status --help`",
		"function new x --like csvjson": "did you mean csv2json?",
		"up --sample csvjson":           "did you mean csv2json?",
		"function show":                 "see `wakefs function show --help`",
	} {
		if _, err := output(t, line); !isUsage(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("wakefs %s: %v; want %s", line, err, want)
		}
	}
	if out, err := output(t, "--version"); err != nil || out != versionText()+"\n" {
		t.Errorf("--version: %q, %v", out, err)
	}
}

func TestSynonymIsRefusedWithTheCommand(t *testing.T) {
	for line, want := range map[string]string{
		"trigger list":      "function",
		"function add f":    "new",
		"function pause f":  "disable",
		"function resume f": "enable",
		"function rm f":     "remove",
		"history forget /f": "remove",
		"link rm l":         "remove",
		"s3 key rm k":       "remove",
		"secret rm s":       "remove",
		"snapshot create s": "add",
		"snapshot delete s": "remove",
		"token revoke t":    "remove",
		"user rm u":         "remove",
	} {
		_, err := output(t, line)
		if !isUsage(err) || !strings.Contains(err.Error(), "(did you mean "+want+"?)") {
			t.Errorf("wakefs %s: %v; want it to suggest %s", line, err, want)
		}
	}
}

// output runs a command line in an empty directory.
func output(t *testing.T, line string) (string, error) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	root := NewRoot()
	root.SetOut(&out)
	err := execute(t.Context(), root, strings.Fields(line))
	return out.String(), err
}

// eachCommand visits cmd and all below it, with their words on a command line.
func eachCommand(cmd *cobra.Command, visit func(cmd *cobra.Command, words string)) {
	visit(cmd, strings.TrimPrefix(cmd.CommandPath(), "wakefs"))
	for _, c := range cmd.Commands() {
		eachCommand(c, visit)
	}
}

// TestMistypedSubcommands mistypes each subcommand, at every level.
func TestMistypedSubcommands(t *testing.T) {
	testkit.Slow(t)
	eachCommand(NewRoot(), func(cmd *cobra.Command, words string) {
		if !cmd.HasParent() {
			return
		}
		for _, line := range []string{words + "x", words + "x y --nonsense", words + "x --help", "help " + words + "x"} {
			if _, err := output(t, line); !isUsage(err) || !strings.Contains(err.Error(), "unknown command") {
				t.Errorf("wakefs %s: %v", line, err)
			}
		}
	})
}

// TestHelp checks that the help of each command lists all of its subcommands and flags.
func TestHelp(t *testing.T) {
	testkit.Slow(t)
	eachCommand(NewRoot(), func(cmd *cobra.Command, words string) {
		var want []string
		for _, c := range cmd.Commands() {
			if !c.Hidden {
				want = append(want, "\n  "+c.Name()+" ")
			}
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				want = append(want, " --"+f.Name+" ")
			}
		})
		for _, line := range []string{words + " --help", "--help " + words, "help " + words} {
			help, err := output(t, line)
			if err != nil {
				t.Errorf("wakefs %s: %v", line, err)
			}
			for _, entry := range want {
				if !strings.Contains(help, entry) {
					t.Errorf("wakefs %s lacks %q:\n%s", line, entry, help)
				}
			}
		}
	})
	if help, _ := output(t, "--help"); !strings.Contains(help, "[flags]\n\nRun and mount:\n  up ") {
		t.Errorf("up is not the first command:\n%s", help)
	}
}

// TestExitCodes pins the exit codes that releases have documented.
func TestExitCodes(t *testing.T) {
	for want, got := range []int{exitOK, exitFailed, exitUsage, exitNoNode, exitDamaged, exitRemoved} {
		if got != want {
			t.Errorf("exit code %d became %d", want, got)
		}
	}
}
