package pystats

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const file, result = "/measurements/a.csv", "/statistics/a.csv.json"

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{file: "data"})
	exitCode := 0
	w.Host.Run = func(cmd *wake.Cmd) int {
		if !slices.Contains(cmd.Args, w.File("pystats.py")) || !slices.Contains(cmd.Args, result) ||
			!slices.Equal(cmd.From, []string{file}) {
			t.Errorf("runs %v, from %q", cmd, cmd.From)
		}
		return exitCode
	}
	if err := Handle(w.Context, w.Arrive(file)); err != nil || len(w.Files()) != 1 {
		t.Error(err, w.Files())
	}

	exitCode = 1
	if err := Handle(w.Context, w.Arrive(file)); !errors.As(err, new(*wake.ExitError)) {
		t.Errorf("for a script that crashes: %v", err)
	}
}

// summarize runs the function with the machine's Python, and returns the result or the complaint.
func summarize(t *testing.T, table string) string {
	w, dir := waketest.New(t, map[string]string{file: table}), t.TempDir()
	local := func(name string) string { return filepath.Join(dir, filepath.Base(name)) }
	var output strings.Builder
	w.Host.Run = func(cmd *wake.Cmd) int {
		args := cmd.Args[len(cmd.Args)-4:]
		for _, name := range args[:2] {
			if err := os.WriteFile(local(name), []byte(w.Read(name)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		python := exec.Command("python3", "pystats.py", local(args[0]), local(args[1]), local(args[2]), args[3])
		python.Stdout = cmd.Stdout
		python.Stderr = &output
		_ = python.Run() // the exit code has the error
		return python.ProcessState.ExitCode()
	}
	if err := Handle(w.Context, w.Arrive(file)); err != nil {
		return fmt.Sprint(err, ": ", output.String())
	}
	if reason := w.Host.Rejected[file]; reason != "" {
		return "rejected: " + reason
	}

	var columns map[string]struct{ Count, Min, Mean, Max, Unread float64 }
	data, err := os.ReadFile(local(result))
	if err = errors.Join(err, json.Unmarshal(data, &columns)); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(columns)
}

func TestTablesAsPeopleSaveThem(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	const right = "map[v:{2 -0.5 1000 2000.5 0}]"
	for _, tt := range []struct{ name, table, want string }{
		{"title", "Run of May\n\nk,v\na,-0.5\nb,2000.5\n", right},
		{"thousands", "k,v\na,(0.50)\nb,\"$2,000.50\"\n", right},
		{"decimal commas", "k;v\na;0,5-\nb;2.000,5 €\n", right},
		{"total", "k,v\na,-0.5\nb,2000.5\nTotal,2000\n", "set FooterRows=1"},
		{"subtotal", "k,v\na,-0.5\nTotal,-0.5\nb,2000.5\n", right},
		{"total without a label", "k,v\na,-0.5\nb,2000.5\n,2000\n", right},
		{"a name like a total", "k,v\nTotal Oil,-0.5\nSummer,2000.5\n", right},
		{"units", "k,v\n,mV\na,-0.5\nb,2000.5\n", "map[v:{2 -0.5 1000 2000.5 1}]"},
		{"three decimals", "k,v\na,1.250\n", "map[v:{1 1.25 1.25 1.25 0}]"},
		{"decimals or thousands", "k;v\na;1.250\n", "set the parameter Decimal"},
		{"no header", "1,2.5\n2,3.5\n", "set NoHeader=true"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := summarize(t, tt.table); !strings.Contains(got, tt.want) {
				t.Errorf("got %s\nwant %s", got, tt.want)
			}
		})
	}
}
