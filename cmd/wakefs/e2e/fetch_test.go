package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// A transfer is an installation of fetch or deliver. Its schedule never comes, so each run is the
// test's.
type transfer struct {
	*testNode
	name string
}

const never = "0 0 29 2 *"

func (n *testNode) addSecret(name, value string) {
	n.t.Helper()
	cmd := wakefsCommand(n.t.Context(), "secret", "add", name, "--data", n.data)
	cmd.Stdin = strings.NewReader(value)
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Fatalf("%v\n%s", err, out)
	}
}

func (n *testNode) installTransfer(sample, name, secret string, settings ...string) transfer {
	n.t.Helper()
	common := []string{"Retry=" + never}
	if filepath.Base(sample) == "fetch" {
		common = []string{"When=" + never, "Quiet=0s"}
	}
	if secret != "" {
		n.addSecret(name, secret)
		common = append(common, "Password="+name)
	}

	args := []string{"function", "install", sample, "--name", name, "--allow", "--yes"}
	for _, s := range append(common, settings...) {
		args = append(args, "--set", s)
	}
	n.ok(args...)
	return transfer{n, name}
}

func (s *fileServer) install(n *testNode, sample, name string, settings ...string) transfer {
	n.t.Helper()
	return n.installTransfer(sample, name, s.secret, slices.Concat(s.settings, settings)...)
}

// once runs the function as its schedule would, and waits for all functions.
func (f transfer) once() {
	f.t.Helper()
	f.ok("function", "run", f.name)
	f.ok("function", "wait")
}

// twice is enough for fetch to find a file, and to see it rest.
func (f transfer) twice() {
	f.t.Helper()
	f.once()
	f.once()
}

// wantProblem checks that the function has one problem with the text, or for "" that it has none.
// It has no dead letters either way.
func (f transfer) wantProblem(text string) {
	f.t.Helper()
	f.eventually("the problems have "+text, func() error {
		row := f.triggers()[f.name]
		hasIt := len(row.Problems) == 1 && text != "" && strings.Contains(row.Problems[0].Text, text)
		hasNone := len(row.Problems) == 0 && text == ""
		if row.Dead > 0 || !hasIt && !hasNone {
			return fmt.Errorf("%d dead letters, and the problems %+v", row.Dead, row.Problems)
		}
		return nil
	})
}

func (f transfer) wantWaiting(text string) {
	f.t.Helper()
	f.eventually("an event waits with "+text, func() error {
		if out := f.ok("function", "waiting", f.name); !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

// stateOf returns what `function files` says about a file of /results. Any goroutine may call it.
func (f transfer) stateOf(name string) (state string, err error) {
	out, err := wakefsCommand(f.t.Context(), "function", "files", f.name, "--json", "--data", f.data).Output()
	var files []struct{ Path, State string }
	if err == nil {
		err = json.Unmarshal(out, &files)
	}
	for _, file := range files {
		if file.Path == "/results/"+name {
			state = file.State
		}
	}
	return state, err
}

// add writes a version of a file of /results, and waits until deliver has a copy or has sent it.
func (f transfer) add(name, content string) {
	f.t.Helper()
	f.write("results/"+name, content)
	f.eventually("deliver has taken "+name, func() error {
		if exec.Command("grep", "-rqsxF", content, f.path("state", f.name, "waiting")).Run() == nil {
			return nil
		}
		if state, err := f.stateOf(name); state != "done" {
			return fmt.Errorf("it is %s: %v", state, err)
		}
		return nil
	})
}

// awaitFiles waits for a text in the output of `function files`.
func (f transfer) awaitFiles(text string) {
	f.t.Helper()
	f.eventually("the files have "+text, func() error {
		if out := f.ok("function", "files", f.name); !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

// takeAll removes the files below a folder, as an importer would, and returns a line for each. It
// passes over hidden names.
func takeAll(t *testing.T, dir string) (taken []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case d.IsDir() && strings.HasPrefix(d.Name(), "."):
			return fs.SkipDir
		case d.IsDir():
			return nil
		}
		data, err := os.ReadFile(p)
		taken = append(taken, takenLine(strings.TrimPrefix(p, dir+"/"), string(data)))
		return errors.Join(err, os.Remove(p))
	})
	succeed(t, err)
	return taken
}

func takenLine(name, content string) string {
	if len(content) > 20 {
		content = fmt.Sprintf("%.8x", sha256.Sum256([]byte(content)))
	}
	return name + "=" + content
}

func wantTaken(t *testing.T, what, dir string, want ...string) {
	t.Helper()
	got := takeAll(t, dir)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("%s: %s has\n%q, want\n%q", what, dir, got, want)
	}
}

func TestFetchCases(t *testing.T) {
	nas := startSamba(t)
	n := startNode(t)
	inbox := n.path("inbox")
	f := nas.install(n, "fetch", "fetch", "From=archive")

	nas.write("archive/a", "first")
	nas.write("archive/sub/会議／ä b.txt", "odd")
	nas.write("archive/upload.part", "half")
	nas.write("archive/#recycle/old", "trash")
	f.once()
	wantTaken(t, "before a rest", inbox)
	nas.write("archive/a", "changed")
	f.once()
	wantTaken(t, "what has rested", inbox, "sub/会議／ä b.txt=odd")
	f.once()
	wantTaken(t, "the changed file", inbox, "a=changed")
	n.shows("function files fetch", `fetched "a"`)

	nas.write("archive/old", "old")
	nas.shell("touch -d 2001-01-01 files/archive/old; rm files/archive/a")
	f.twice()
	wantTaken(t, "an old date", inbox, "old=old")

	nas.shell("mv files/archive files/away; mkdir files/archive")
	f.once()
	nas.shell("rmdir files/archive; mv files/away files/archive")
	f.twice()
	wantTaken(t, "after the share was empty", inbox)

	nas.write("archive/racing", "before")
	f.once()
	nas.arm(2, 1, func() { nas.write("archive/racing", "after it") })
	f.once()
	wantTaken(t, "a change after the listing", inbox)
	f.twice()
	wantTaken(t, "after its rest", inbox, "racing=after it")

	for i := range 100 {
		nas.write(fmt.Sprint("archive/many/", i), "x")
	}
	f.once()
	before := nas.loginCount()
	f.once()
	if got, logins := len(takeAll(t, inbox)), nas.loginCount()-before; got != 100 || logins > 6 {
		t.Errorf("%d files took %d logins", got, logins)
	}
	f.wantProblem("")
}

func TestFetchRunsAndMoves(t *testing.T) {
	nas := startSamba(t)
	n := startNode(t)
	runs := n.path("runs")
	nas.write("data/old/a", "skipped")
	nas.write("data/run/a", "a")
	f := nas.install(n, "fetch", "runs", "From=data", "Out=/runs", "Unit=folder", "Existing=skip", "Mode=move")
	f.twice()
	wantTaken(t, "existing files", runs)

	nas.write("data/run/b", "b")
	nas.write("data/single", "one")
	busy, err := os.OpenFile(nas.path("data/run/b"), os.O_RDWR, 0)
	succeed(t, err)
	succeed(t, unix.FcntlFlock(busy.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: syscall.F_WRLCK}))
	f.twice()
	if log := n.ok("function", "logs", "runs"); !strings.Contains(log, "another program has it open") {
		t.Errorf("the log does not name the busy file:\n%s", log)
	}
	f.wantProblem("")
	if _, err := os.Stat(runs + "/run"); err == nil {
		t.Error("half a run has come")
	}

	// The name returns while the earlier file is still here.
	succeed(t, busy.Close())
	nas.write("data/single", "two")
	n.eventually("the source is empty", func() error {
		f.once()
		if left := nas.shell("find files/data -type f"); strings.TrimSpace(left) != "files/data/old/a" {
			return errors.New(left)
		}
		return nil
	})
	wantTaken(t, "all", runs, "run/a=a", "run/b=b", "single=one", "single (2)=two")
}

func TestDeliverCases(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	imports := erp.path("import")
	d := erp.install(n, "deliver", "deliver", "To=import")

	erp.write("import/taken", "theirs")
	erp.write("import/folder/x", "x")
	n.script("mkdir -p batch/sub && cd batch && echo -n mine > taken && echo -n f > folder && " +
		"for i in $(seq 100); do echo -n $i > sub/$i; done")
	n.ok("function", "disable", "deliver")
	n.script("cp -r batch mnt/results")
	n.ok("function", "enable", "deliver")
	d.awaitFiles("102 files: 100 done, 2 waiting")
	if got, logins := len(takeAll(t, imports+"/sub")), erp.loginCount(); got != 100 || logins > 15 {
		t.Errorf("%d files took %d logins", got, logins)
	}
	d.wantProblem(`cannot deliver "folder"`)
	d.wantWaiting("the server still has a file of that name")

	// A held file goes out after a move, but not after its deletion.
	erp.write("import/wrong", "theirs")
	d.add("wrong", "for another partner")
	n.script("mkdir mnt/archive; mv mnt/results/taken mnt/results/folder mnt/archive; rm -r mnt/results/*")
	wantTaken(t, "what was there", imports, "taken=theirs", "folder/x=x", "wrong=theirs")
	erp.shell("rmdir files/import/folder files/import/sub")
	d.once()
	wantTaken(t, "the held files", imports, "taken=mine", "folder=f")
	n.shows("function logs deliver", `rejected "/results/wrong": it is not delivered, since it was deleted`)
	if left := n.script("ls mnt/state/deliver/waiting"); left != "" {
		t.Errorf("these copies are left: %s", left)
	}
	d.wantProblem("")

	// The server's own log counts the logins for one file.
	accepted := func() int { return strings.Count(erp.shell("cat log"), "Accepted publickey") }
	before := accepted()
	n.write("results/single", "1")
	n.ok("function", "wait")
	wantTaken(t, "a single file", imports, "single=1")
	if logins := accepted() - before; logins != deliverLogins {
		t.Errorf("one file took %d logins, want %d", logins, deliverLogins)
	}
	if log := n.ok("function", "logs", "deliver"); strings.Contains(log, "wakefs: sh ") {
		t.Errorf("the log has a remark for the sample's author:\n%s", log)
	}

	// The folder looks empty from the end of the upload on.
	erp.arm(3, 1, func() { erp.shell("mv files/import files/away") })
	n.write("results/a", "a")
	d.wantWaiting("it is not known whether")
	erp.shell("rm -rf files/import; mv files/away files/import")
	n.ok("function", "wait")
	wantTaken(t, "after the folder is back", imports, "a=a")

	n.ok("function", "set", "deliver", "Taken=replace")
	erp.write("import/a", "old")
	n.write("results/a", "new")
	n.write("results/line\nbreak", "x")
	n.ok("function", "wait")
	wantTaken(t, "a replaced file", imports, "a=new")
	n.shows("function logs deliver", `rejected "/results/line\nbreak": it is not delivered: its path has a control character`)
	d.wantProblem("")
	if left := erp.shell("ls -A files/import"); left != "" {
		t.Errorf("the server still has %q", left)
	}
}

func TestServerTrouble(t *testing.T) {
	nas, erp := startSamba(t), startSFTP(t)
	n := startNode(t)
	nas.write("archive/a", "a")
	f := nas.install(n, "fetch", "fetch", "From=archive")
	f.once()

	const wrong = "a wrong password"
	n.addSecret("fetch", wrong)
	before := nas.loginCount()
	n.ok("function", "run", "fetch")
	f.wantProblem("has refused the login of lab")
	f.wantWaiting("is not tried again")
	n.stop()
	n.start()
	f.wantWaiting("is not tried again")
	if logins := nas.loginCount() - before; logins != 1 {
		t.Errorf("the wrong password was tried %d times", logins)
	}
	n.addSecret("fetch", "lab:"+serverPassword)
	n.expect("inbox/a", "a")
	f.wantProblem("")

	nas.set(serverDown)
	n.ok("function", "run", "fetch")
	n.eventually("status names the server", func() error {
		if out, _, _ := n.run("status", "--check"); !strings.Contains(out, nas.address) {
			return errors.New(out)
		}
		return nil
	})
	n.ok("function", "set", "fetch", "Timeout=1s")
	nas.set(serverHangs)
	f.wantWaiting("timeout")
	nas.set(serverUp)
	n.ok("function", "set", "fetch", "Timeout=1m")
	n.ok("function", "wait")
	f.wantProblem("")

	n.ok("function", "set", "fetch", "From=archive/typo")
	n.ok("function", "run", "fetch")
	f.wantProblem(`has no folder "archive/typo"`)
	nas.write("archive/typo/b", "b")
	f.twice()
	f.wantProblem("")
	wantTaken(t, "after the trouble", n.path("inbox"), "a=a", "b=b")

	d := erp.install(n, "deliver", "deliver", "To=import")
	n.ok("function", "set", "deliver", "HostKey="+erp.shell("cat client.pub"))
	n.ok("function", "run", "deliver")
	d.wantProblem("ssh-keyscan -p")
	n.write("results/c", "c")
	n.ok("function", "set", "deliver", erp.settings[len(erp.settings)-1], "To=imprt")
	d.wantProblem(`has no folder "imprt"`)
	wantTaken(t, "with wrong settings", erp.root)
	n.ok("function", "set", "deliver", "To=import")
	n.ok("function", "wait")
	wantTaken(t, "with the right one", erp.path("import"), "c=c")
	d.wantProblem("")

	told := n.log.String() + n.script("cat data/logs/functions.jsonl; find mnt/state -type f -exec cat {} +")
	for _, secret := range []string{wrong, serverPassword, "***", strings.Split(erp.secret, "\n")[2]} {
		if strings.Contains(told, secret) {
			t.Errorf("a log or the state has %q", secret)
		}
	}
}

// TestOtherKindsOfServers sends a file to each kind, and fetches it from there.
func TestOtherKindsOfServers(t *testing.T) {
	nas, erp := startSamba(t), startSFTP(t)
	dav, _ := newServer(t, "/usr/bin/rclone")
	dav.run("mkdir", "-p", "files/in")
	nas.shell("mkdir files/data/in")
	// In a background job, rclone would ignore the signal that ends it.
	dav.start("Server started", "env", "--default-signal=INT", "rclone", "serve", "webdav", "files",
		"--addr", "127.0.0.1:"+dav.port, "--user", "ada", "--pass", serverPassword)
	s3 := testkit.Addr(t)
	n := startNode(t, "--s3", s3)
	succeed(t, os.Mkdir(n.path("bucket"), 0o755))
	key := strings.Fields(strings.NewReplacer("=", " ").Replace(n.ok("s3", "key", "add", "ada", "--bucket", "bucket")))

	for _, k := range []struct {
		kind, folder, secret string
		settings             []string
	}{
		{"smb", "data/in", nas.secret, nas.settings},
		{"sftp", "import", erp.secret, erp.settings},
		{"webdav", "in", serverPassword, []string{"Kind=webdav", "Server=127.0.0.1:" + dav.port, "User=ada", "TLS=false"}},
		{"s3", "bucket/in", key[5], []string{"Kind=s3", "Server=" + s3, "User=" + key[2], "TLS=false"}},
	} {
		d := n.installTransfer("deliver", "to"+k.kind, k.secret, append(k.settings, "In=/to/"+k.kind, "To="+k.folder)...)
		f := n.installTransfer("fetch", "from"+k.kind, k.secret,
			append(k.settings, "Out=/from/"+k.kind, "From="+k.folder, "Mode=move")...)
		n.write("to/"+k.kind+"/sub/ä：b #1.csv", k.kind)
		n.ok("function", "wait")
		f.twice()
		wantTaken(t, k.kind, n.path("from", k.kind), "sub/ä：b #1.csv="+k.kind)
		d.wantProblem("")
		f.wantProblem("")
	}
	if left := n.script("find %s %s %s/files mnt/bucket -type f", nas.root, erp.root, dav.dir); left != "" {
		t.Errorf("the servers still have\n%s", left)
	}

	n.addSecret("froms3", "a wrong secret key")
	n.ok("function", "run", "froms3")
	transfer{n, "froms3"}.wantProblem("has refused the login")
	n.ok("function", "remove", "froms3", "--yes")

	nas.write("data/mounted", "m")
	nas.write("data/line\nbreak", "x")
	f := n.installTransfer("fetch", "folder", "", "Kind=folder", "Folder="+nas.path("data"))
	n.eventually("the odd name is reported", func() error {
		f.once()
		if len(n.triggers()["folder"].Problems) == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	f.wantProblem(`"line\nbreak"`)
	wantTaken(t, "a folder", n.path("inbox"), "mounted=m")
}

func TestTransfersOfAnOrdinaryUser(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	n.script("mkdir mnt/results mnt/inbox; chown 1500:1500 mnt/results mnt/inbox")
	add := wakefsCommand(t.Context(), "secret", "add", "key", "--owner", "1500", "--data", n.data)
	add.Stdin = strings.NewReader(erp.secret)
	succeed(t, add.Run())
	for sample, settings := range map[string][]string{
		"deliver": {"To=import", "Retry=" + never},
		"fetch":   {"From=import", "When=" + never, "Quiet=0s", "Mode=move"},
	} {
		args := []string{"function", "install", sample, "--owner", "1500", "--allow", "--yes", "--set", "Password=key"}
		for _, s := range append(settings, erp.settings...) {
			args = append(args, "--set", s)
		}
		n.ok(args...)
	}

	n.script("(umask 333; echo -n a > mnt/results/read-only); (umask 077; echo b > mnt/results/private)")
	n.awaitFunctions(true)
	transfer{n, "fetch"}.twice()
	transfer{n, "fetch"}.twice()
	if got := n.script("stat -c '%%u %%a' mnt/inbox/read-only mnt/state/*"); got != "1500 640\n1500 700\n1500 700" {
		t.Errorf("the file and the states have the owners and modes\n%s", got)
	}
	wantTaken(t, "what she may read", n.path("inbox"), "read-only=a")
	n.shows("function dead deliver", "permission denied")
}

// Another node's mount stands for one of NFS, whose server hangs.
func TestHangingFolderHoldsUpNothingElse(t *testing.T) {
	newServer(t, "/usr/bin/rclone")
	nfs, n := startNode(t), startNode(t)
	nfs.write("hangs/a", "a")
	f := n.installTransfer("fetch", "fetch", "", "Kind=folder", "Folder="+nfs.path("hangs"))
	f.once()

	succeed(t, nfs.cmd.Process.Signal(syscall.SIGSTOP))
	thaw := func() { succeed(t, nfs.cmd.Process.Signal(syscall.SIGCONT)) }
	defer thaw()
	n.eventually("status names the folder", func() error {
		if out := n.ok("status"); !strings.Contains(out, nfs.path("hangs")+" does not answer") {
			return errors.New(out)
		}
		return nil
	})
	n.ok("function", "run", "fetch")
	f.wantWaiting("does not answer")
	n.eventually("the check names the folder", func() error {
		if out, _, code := n.run("status", "--check"); code != exitAttention || !strings.Contains(out, "does not answer") {
			return errors.New(out)
		}
		return nil
	})

	local := t.TempDir()
	succeed(t, os.Chmod(local, 0o755))
	saveFiles(t, local, map[string]string{"b": "b"})
	n.installTransfer("fetch", "other", "", "Kind=folder", "Folder="+local)
	n.eventually("another function runs rclone", func() error {
		n.ok("function", "run", "other")
		_, err := os.Stat(n.path("inbox/b"))
		return err
	})
	n.stop()
	n.start()

	thaw()
	n.expect("inbox/a", "a")
	f.wantProblem("")
}
