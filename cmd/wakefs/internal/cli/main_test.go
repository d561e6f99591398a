package cli

import (
	"strings"
	"testing"
)

// TestUsage checks that a mistyped command line is a usage error with a suggestion.
func TestUsage(t *testing.T) {
	for line, want := range map[string]string{
		"tigger":                       `unknown command "tigger" (did you mean trigger?); see` + " `wakefs --help`",
		"trigger lst":                  `unknown command "lst" (did you mean list?); see` + " `wakefs trigger --help`",
		"trigger puase x":              "did you mean pause?",
		"secret ls":                    `unknown command "ls"`,
		"status --jsn":                 "unknown flag: --jsn (did you mean --json?); see `wakefs status --help`",
		"trigger new x --like csvjson": "did you mean csv2json?",
		"trigger show":                 "see `wakefs trigger show --help`",
	} {
		root := NewRoot()
		root.SetArgs(strings.Fields(line))
		if err := root.Execute(); !isUsage(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("wakefs %s: %v; want %s", line, err, want)
		}
	}
	var out strings.Builder
	root := NewRoot()
	root.SetArgs([]string{"--version"})
	root.SetOut(&out)
	if err := root.Execute(); err != nil || out.String() != versionText()+"\n" {
		t.Errorf("--version: %q, %v", out.String(), err)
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
