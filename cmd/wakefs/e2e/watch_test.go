package e2e

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// TestWatch follows file events from outside. A named watch must miss nothing while it is not
// running or the node restarts, and must redeliver each event until its command succeeds.
func TestWatch(t *testing.T) {
	n := startNode(t)
	rule := []string{"watch", "--name", "w", "--once", "--on", "arrive,remove,folder", "/in/**", "!/in/**/*.part"}
	watchArgs := func(flags ...string) []string { return append(slices.Clone(rule), flags...) }
	if out := n.ok(rule...); out != "" {
		t.Fatalf("a new watch printed %q", out)
	}
	for _, dir := range []string{"in", "old/sub"} {
		if err := os.MkdirAll(n.path(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	n.write("old/sub/there", "1")
	if err := os.Rename(n.path("old"), n.path("in/old")); err != nil {
		t.Fatal(err)
	}
	n.write("in/x.part", "1")
	if err := os.Rename(n.path("in/x.part"), n.path("in/x")); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("sh", "-c",
		"for i in 1 2 3; do /bin/echo $i; done > "+n.path("in/loop")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.Remove(n.path("in/x")); err != nil {
		t.Fatal(err)
	}
	n.stop()
	n.start()

	var first funcapi.WatchEvent
	if err := json.Unmarshal([]byte(n.ok(watchArgs("--json", "-n", "1")...)), &first); err != nil || first.Type != "arrive" ||
		first.Size != 1 {
		t.Fatalf("the first event: %+v, %v", first, err)
	}
	if _, errs, code := n.run(watchArgs("--exec", "exit 3")...); code != exitFailed || !strings.Contains(errs, "exit status 3") {
		t.Fatalf("a command that fails: exit %d, %s", code, errs)
	}
	got := strings.Fields(n.ok(watchArgs("--exec",
		`echo "$WAKEFS_EVENT:$WAKEFS_PATH:$(cat "$WAKEFS_FILE" 2>/dev/null | wc -c)"`)...))
	got = append(got, first.Type+":"+first.Path+":1")
	slices.Sort(got)
	want := []string{"arrive:/in/loop:6", "arrive:/in/old/sub/there:1", "arrive:/in/x:1", "remove:/in/x:0"}
	if i := slices.Index(got, "arrive:/in/x:0"); i >= 0 { // delivered after the file was removed
		got[i] = "arrive:/in/x:1"
	}
	if !slices.Equal(got, want) {
		t.Errorf("delivered %q, want %q", got, want)
	}
	if out := n.ok("function", "list", "--json"); strings.TrimSpace(out) != "[]" {
		t.Errorf("a watch is listed as a function: %s", out)
	}
	n.ok("watch", "--name", "w", "--forget")
	n.write("in/late", "1")
	if out := n.ok(rule...); out != "" {
		t.Errorf("a deleted watch printed %q", out)
	}
	n.stop()
}

// TestWatchCommands checks that a completed command does not run again if the watch is killed
// during the next, and that a file which always fails does not block others.
func TestWatchCommands(t *testing.T) {
	n := startNode(t)
	watchArgs := func(flags ...string) []string {
		return append([]string{"watch", "--name", "w", "--once", "--on", "arrive", "/in/*"}, flags...)
	}
	n.ok(watchArgs()...)
	if err := os.Mkdir(n.path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "bad", "c"} {
		n.write("in/"+name, name)
	}
	if _, errs, code := n.run(watchArgs("--exec", `[ "$WAKEFS_PATH" = /in/a ] || kill -9 $PPID`)...); code == exitOK {
		t.Fatalf("a watch that was killed ended with 0: %s", errs)
	}
	out, errs, code := n.run(watchArgs("--attempts", "2", "--exec", `echo "$WAKEFS_PATH"; [ "$WAKEFS_PATH" != /in/bad ]`)...)
	if code != exitOK || out != "/in/bad\n/in/bad\n/in/c\n" ||
		!strings.Contains(errs, "after 2 attempts the event is skipped") {
		t.Errorf("exit %d, %q, %q", code, out, errs)
	}
	if out := n.ok(watchArgs()...); out != "" {
		t.Errorf("delivered again: %q", out)
	}
	n.stop()
}

// TestWatchOutlastsNode checks that a named watch survives an outage of its node.
func TestWatchOutlastsNode(t *testing.T) {
	n := startNode(t)
	cmd := wakefsCommand(t.Context(), "watch", "--data", n.data, "--name", "w", "--on", "arrive", "/*.txt")
	output := &logBuffer{}
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n.eventually("the watch prints events", func() error {
		if !output.hasLine("arrive /a.txt") {
			n.write("a.txt", "x") // until it has begun
			return errors.New("nothing yet")
		}
		return nil
	})
	n.stop()
	n.start()
	n.write("b.txt", "x")
	n.eventually("b.txt is delivered", func() error {
		if !output.hasLine("arrive /b.txt") {
			return errors.New("it is not")
		}
		return nil
	})
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
	n.stop()
}
