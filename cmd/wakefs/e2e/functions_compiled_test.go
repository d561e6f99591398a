package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// thisArch spares the tests the standard library of another processor.
const thisArch = " --arch " + runtime.GOARCH

// compiledGreeter is a greeter that the interpreter would refuse.
func compiledGreeter(release string) string {
	src := greeter(release, "var _ = reflect.DeepEqual(1, 2)", "func main() {}")
	return "//wake:compiled\n" + strings.Replace(src, "\nimport ", "\nimport \"reflect\"\nimport ", 1)
}

// buildGreeter builds a release of the greeter in a new folder g, and returns that.
func (n *testNode) buildGreeter(release string) string {
	n.t.Helper()
	dir := filepath.Join(n.t.TempDir(), "g")
	saveFiles(n.t, dir, map[string]string{"g.go": compiledGreeter(release)})
	n.exits(exitOK, "build "+dir+thisArch, "g.build")
	return dir
}

// awaitGreeter waits until the last save of g is refused for a reason, or is live if that is "".
func (n *testNode) awaitGreeter(reason string) {
	n.t.Helper()
	n.eventually("the save of g has been judged", func() error {
		f := n.triggers()["g"]
		if (f.Refused == "") != (reason == "") || !strings.Contains(f.Refused, reason) || f.Version+f.Refused == "" {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
}

func (n *testNode) copyGreeter(dir string) {
	n.t.Helper()
	n.prints("cp -r "+dir+" triggers/", "")
	n.ok("function", "wait")
	n.awaitGreeter("")
}

func TestCompiledJourney(t *testing.T) {
	n := startNode(t, "--allow-run-files")
	first, second := n.buildGreeter("v1"), n.buildGreeter("v2")
	n.exits(exitOK, "test "+first+" --file "+first+"/g.go", "v1 hello")
	n.copyGreeter(first)
	n.greets("in/1", "v1 hello")
	n.exits(exitOK, "set g Word=hi")
	n.greets("in/2", "v1 hi")

	// A build that does not fit leaves the live version alone.
	n.prints("cp "+second+"/g.go triggers/g/", "")
	n.awaitGreeter("wakefs function build")
	n.prints("head -c 100000 "+second+"/g.build > triggers/g/g.build", "")
	n.awaitGreeter("incomplete or damaged")
	n.greets("in/3", "v1 hi")
	n.copyGreeter(second)
	n.greets("in/4", "v2 hi")

	n.exits(exitOK, "undo g "+n.triggers()["g"].Version[:12])
	n.soonPrints("ls out", "1\n2\n3\n")
	n.exits(exitOK, "rollback g")
	n.kill()
	n.start()
	n.greets("in/5", "v1 hi")

	n.exits(exitOK, "remove g --yes")
	n.soonPrints("ls triggers; ls -A triggers/.builds", "")
}

// TestCompiledFromSource checks that no command takes the build that a source ships.
func TestCompiledFromSource(t *testing.T) {
	n := startNode(t, "--allow-run-files")
	dir := n.buildGreeter("shipped")
	saveFiles(t, dir, map[string]string{"g.go": compiledGreeter("v1")})
	n.exits(exitOK, "install "+dir+" --yes --name a --set In=/a"+thisArch, "compiled")
	n.greets("a/1", "v1 hello")
	n.exits(exitOK, "upgrade a"+thisArch, "up to date")

	saveFiles(t, dir, map[string]string{"g.go": compiledGreeter("v2")})
	n.exits(exitOK, "upgrade a --yes"+thisArch)
	n.greets("a/2", "v2 hello")
	n.exits(exitOK, "rollback a")
	n.exits(exitOK, "set a Word=hi --force")
	n.greets("a/3", "v1 hi")

	apply := "apply " + filepath.Dir(dir) + " --yes" + thisArch
	n.exits(exitOK, "check "+filepath.Dir(dir))
	n.exits(exitOK, apply)
	n.greets("in/4", "v2 hello")
	n.exits(exitOK, apply, "1 unchanged")

	saveFiles(t, dir, map[string]string{"g.go": compiledGreeter("v2") + "var broken int = ``\n"})
	n.exits(exitFailed, "check "+filepath.Dir(dir), dir+"/g.go:22:18: cannot use")

	withoutGo := wakefsCommand(t.Context(), "function", "build", dir)
	withoutGo.Env = append(withoutGo.Env, "PATH=/nowhere")
	if out, err := withoutGo.CombinedOutput(); err == nil || !strings.Contains(string(out), "https://go.dev/dl") {
		t.Errorf("without Go: %v, %s", err, out)
	}
}

// TestCompiledOnAnotherNode has a leader that may not run the function, which it gets by
// --triggers.
func TestCompiledOnAnotherNode(t *testing.T) {
	at, local := testkit.Addr(t), t.TempDir()
	a := startNode(t, "--disks", "1", "--listen", at, "--triggers", local)
	if err := os.Rename(a.buildGreeter("v1"), local+"/g"); err != nil {
		t.Fatal(err)
	}
	a.awaitGreeter("")
	a.write("in/1", "x")
	a.eventually("the list says why the event waits", func() error {
		const why = "no node may run compiled functions: run `wakefs function allow g` on a node"
		if out := a.ok("function", "list"); !strings.Contains(out, why) {
			return errors.New(out)
		}
		return nil
	})

	a.join(at, "--allow-run-files")
	a.expect("out/1", "v1 hello")
}

// TestStoreOfBuilds has a user who has come first with a link, and root who damages a build.
func TestStoreOfBuilds(t *testing.T) {
	n := startNode(t, "--allow-run-files")
	n.prints("mkdir victim; ln -s ../victim triggers/.builds", "")
	n.copyGreeter(n.buildGreeter("v1"))
	n.greets("in/1", "v1 hello")
	n.prints("ls -A victim; stat -c %F triggers/.builds", "directory\n")

	// The deployer restores the build of the saved version.
	const isWhole = "cmp triggers/g/g.build triggers/.builds/g/* && echo whole"
	for _, harm := range []string{
		"rm $f", "chmod u+w $f; printf X | dd of=$f bs=1 seek=5000 conv=notrunc status=none",
		"rm $f; echo kept > victim/file; ln -s ../../../victim/file $f",
	} {
		n.prints("f=$(echo triggers/.builds/g/*); "+harm, "")
		n.soonPrints(isWhole, "whole\n")
	}
	n.prints("cat victim/file", "kept\n")

	// That of an earlier version is gone for good.
	old := strings.TrimSpace(produce(t, n.mnt, "sh", "-c", "echo triggers/.builds/g/*"))
	n.copyGreeter(n.buildGreeter("v2"))
	n.prints("rm "+old, "")
	n.exits(exitFailed, "rollback g", "build its source again")
	n.stop()
	n.start()
	n.greets("in/2", "v2 hello")
}

// TestCompiledWorkersDieWithTheNode kills a node that has one stopped worker, and one that spins.
func TestCompiledWorkersDieWithTheNode(t *testing.T) {
	n := startNode(t, "--allow-run-files", "--workers", "2")
	dir := filepath.Join(t.TempDir(), "g")
	spins := strings.Replace(compiledGreeter("v1"), "error { return", "error { for e.Name == `spin` {}; return", 1)
	saveFiles(t, dir, map[string]string{"g.go": "//wake:budget cpu=10m wall=10m\n" + spins})
	n.exits(exitOK, "build "+dir+thisArch)
	n.copyGreeter(dir)
	n.write("in/spin", "")

	var workers []string // their folders in /proc
	calls := 0
	n.eventually("one worker is stopped, and another is not", func() error {
		calls++ // the call that spins may take over the worker of an earlier one
		n.greets(fmt.Sprint("in/", calls), "v1 hello")

		workers = nil
		stopped := 0
		all, err := filepath.Glob("/proc/[0-9]*")
		for _, dir := range all {
			status, _ := os.ReadFile(dir + "/status") // it may have ended
			isChild := strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", n.cmd.Process.Pid))
			if isChild {
				workers = append(workers, dir)
				stopped += strings.Count(string(status), "State:\tT")
			}
		}
		if stopped == 0 || stopped == len(workers) {
			return fmt.Errorf("%d of %q are stopped; %v", stopped, workers, err)
		}
		return nil
	})

	n.kill()
	n.eventually("the workers have ended", func() error {
		for _, dir := range workers {
			if status, err := os.ReadFile(dir + "/status"); err == nil && !strings.Contains(string(status), "State:\tZ") {
				return errors.New(string(status))
			}
		}
		return nil
	})
}
