package e2e

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/cli"
)

// testdata/released has a folder for each release, with data that the release stored. The folder of
// the newest release also lists the commands, flags, JSON keys and metrics, which must keep
// working. The API of scripts is compared in triggers/wake, and directives in triggers/script.
const newestRelease = "d2a6e68b" // 0.10.0

// To record a release, run this command, and delete the lists of the release before:
//
//	go test ./cmd/wakefs/e2e -run 'ReleasedCommands|FailingFunction|Metrics' -release COMMIT
var release = flag.String("release", "", "write what is offered now to testdata/released/COMMIT")

func keepReleased(t *testing.T, name string, lines []string) {
	t.Helper()
	if *release == "" {
		return
	}
	dir := filepath.Join("testdata/released", *release)
	err := errors.Join(os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}
}

// releasedList reads a list of the newest release.
func releasedList(t *testing.T, name string) []string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata/released", newestRelease, name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(b)), "\n")
}

// TestReleasedCommands checks that each command of the newest release still has its flags.
func TestReleasedCommands(t *testing.T) {
	root := cli.NewRoot()
	keepReleased(t, "cli.txt", commandList(root))
	find := func(words []string) *cobra.Command {
		cmd, rest, err := root.Find(words[1:])
		if err != nil || len(rest) > 0 {
			t.Fatalf("%s is gone", strings.Join(words, " "))
		}
		return cmd
	}
	var words []string
	for _, line := range releasedList(t, "cli.txt") {
		if command, ok := strings.CutPrefix(line, "== "); ok {
			words = strings.Fields(command)
			find(words)
			continue
		}
		if flags := flagList(find(words)); !slices.Contains(flags, line) {
			t.Errorf("%s no longer has %s; it has %s", strings.Join(words, " "), line, strings.Join(flags, ", "))
		}
	}
}

// printed are the commands whose JSON is compared. NAME is a function.
var printed = []string{
	"explain 1", "fsck", "history", "node list", "quota", "s3 key list", "secret list", "snapshot list", "status",
	"status --ready", "token list", "function dead", "function history NAME", "function list", "function logs",
	"function show NAME", "function waiting NAME", "function why /in/x", "version",
	"disk list", "log /in/x", "offsite status", "protect", "user list",
}

// compareKeys checks that every command's JSON still has the keys of the release. It needs a
// function that has printed something, has a dead letter for /in/x, and has a waiting event.
func (n *testNode) compareKeys(function string) {
	n.t.Helper()
	n.ok("quota", "/in", "1GiB", "--files", "1000")
	n.ok("s3", "key", "add", "listed", "--all-buckets")
	n.ok("snapshot", "add", "listed")
	n.ok("user", "add", "listed")
	var now []string
	for _, output := range printed {
		out := n.ok(append(strings.Fields(strings.Replace(output, "NAME", function, 1)), "--json")...)
		keys := map[string]bool{}
		for d := json.NewDecoder(strings.NewReader(out)); ; {
			var v any
			if err := d.Decode(&v); err == io.EOF {
				break
			} else if err != nil {
				n.t.Fatalf("wakefs %s --json: %v\n%s", output, err, out)
			}
			if output == "function logs" { // one object per line
				v = []any{v}
			}
			keysOf("", v, keys)
		}
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			now = append(now, output+": "+key)
		}
	}
	keepReleased(n.t, "json-keys.txt", now)
	for _, line := range releasedList(n.t, "json-keys.txt") {
		if !slices.Contains(now, line) {
			n.t.Errorf("--json no longer has, of wakefs %s", line)
		}
	}
}

// keysOf adds the paths of all keys in a value of JSON.
func keysOf(at string, v any, to map[string]bool) {
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			keysOf(at+"[]", e, to)
		}
	case map[string]any:
		// their keys are names of files and results
		if strings.HasSuffix(at, ".files") || strings.HasSuffix(at, ".used.calls") {
			return
		}
		for k, e := range v {
			to[at+"."+k] = true
			keysOf(at+"."+k, e, to)
		}
	}
}

var (
	metricSeries = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? `)
	metricLabel  = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

// compareMetrics looks for the metrics of the release, with their labels, in what a node serves.
func compareMetrics(t *testing.T, served string) {
	t.Helper()
	now := map[string]bool{}
	for _, m := range metricSeries.FindAllStringSubmatch(served, -1) {
		name := []string{m[1]}
		for _, l := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			name = append(name, l[1])
		}
		slices.Sort(name[1:])
		now[strings.Join(name, " ")] = true
	}
	keepReleased(t, "metrics.txt", slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(name string) bool {
		return !strings.HasPrefix(name, "wakefs_")
	}))
	for _, line := range releasedList(t, "metrics.txt") {
		if !now[line] {
			t.Errorf("the metric is gone, or has other labels: %s", line)
		}
	}
}

// flagUsage matches the first column of a flag's help: its names and its type, without the bit
// size.
var flagUsage = regexp.MustCompile(`(?m)^ +((?:-\w, )?--[\w-]+(?: [a-zA-Z]+)?)(?:\d*|\[=true\|false\])  `)

// commandList lists every command after "== ", followed by its flags.
func commandList(cmd *cobra.Command) []string {
	list := []string{"== " + cmd.CommandPath()}
	list = append(list, flagList(cmd)...)
	for _, c := range cmd.Commands() {
		list = append(list, commandList(c)...)
	}
	return list
}

func flagList(cmd *cobra.Command) (list []string) {
	for _, m := range flagUsage.FindAllStringSubmatch(cmd.LocalFlags().FlagUsages()+cmd.InheritedFlags().FlagUsages(), -1) {
		list = append(list, m[1])
	}
	return list
}
