package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestListAddRemove adds, lists and removes a thing of each kind, in each spelling.
func TestListAddRemove(t *testing.T) {
	n := startNode(t)
	n.write("home/key", "a long value")
	key := n.path("home/key")
	for _, c := range []struct{ add, list, remove, listed string }{
		{"secret add s1 --file " + key, "secret list", "secret remove s1", "s1"},
		{"secret set s2 --file " + key, "secret list", "secret remove s2", "s2"},
		{"snapshot add s3", "snapshot list", "snapshot remove s3", "s3"},
		{"quota add /home 5GiB", "quota list", "quota remove /home", "5.0 GiB"},
		{"quota add /home --files 777", "quota list /home --json", "quota remove /home", "777"},
		{"quota /home 6GiB", "quota", "quota /home --remove", "6.0 GiB"},
		{"watch --name w1 --once", "watch list", "watch remove w1", "w1"},
		{"watch --name w2 --once", "watch --list", "watch --name w2 --forget", "w2"},
	} {
		n.ok(strings.Fields(c.add)...)
		n.says(exitOK, strings.Fields(c.list), c.listed)
		n.ok(strings.Fields(c.remove)...)
		if out := n.ok(strings.Fields(c.list)...); strings.Contains(out, c.listed) {
			t.Errorf("after %s:\n%s", c.remove, out)
		}
	}

	for _, add := range []string{"token add --role node", "token --all-files"} {
		n.ok(strings.Fields(add)...)
		_, rows, _ := strings.Cut(n.ok("token", "list"), "\n")
		id, _, _ := strings.Cut(rows, " ")
		n.ok("token", "remove", id)
		n.says(exitOK, []string{"token", "list"}, "No tokens")
	}
}

// TestChosenSamples checks that --sample installs only what it names.
func TestChosenSamples(t *testing.T) {
	n := startNode(t, "--sample", "csv2json", "--sample", "pystats")
	entries, err := os.ReadDir(n.path("triggers"))
	if err != nil {
		t.Fatal(err)
	}
	var scripts []string
	for _, e := range entries {
		if !e.IsDir() {
			scripts = append(scripts, e.Name())
		}
	}
	if want := []string{"csv2json.go", "pystats.go", "pystats.py"}; !slices.Equal(scripts, want) {
		t.Errorf("the scripts are %v, want %v", scripts, want)
	}
	if err := os.WriteFile(n.path("inbox/a.csv"), []byte("name\nAda\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	n.ok("function", "wait", "csv2json")
	if b, err := os.ReadFile(n.path("outbox/a.json")); !strings.Contains(string(b), "Ada") {
		t.Errorf("the result is %q, %v", b, err)
	}
}
