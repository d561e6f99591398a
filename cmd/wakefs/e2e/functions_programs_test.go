package e2e

import (
	"bytes"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"image/jpeg"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/examples"
)

// allowRun returns the flags that allow programs, and skips the test if one is not installed.
func allowRun(t *testing.T, programs ...string) (flags []string) {
	t.Helper()
	for _, name := range programs {
		if _, err := exec.LookPath("/usr/bin/" + name); err != nil {
			t.Skipf("needs %s: make programs", name)
		}
		flags = append(flags, "--allow-run", name)
	}
	return flags
}

// produce runs a program in dir, and returns its standard output.
func produce(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", program, err, out, &stderr)
	}
	return string(out)
}

func makeVideo(t *testing.T, file string) {
	t.Helper()
	produce(t, "", "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc=d=1:r=10:s=160x120", "-c:v", "mjpeg", file)
}

// checkVideo checks that a file is the whole of makeVideo's, in H.264.
func checkVideo(t *testing.T, file string) {
	t.Helper()
	got := produce(t, "", "ffprobe", "-v", "error", "-count_frames", "-show_entries", "stream=codec_name,nb_read_frames",
		"-of", "csv=p=0", file)
	if got != "h264,10\n" {
		t.Errorf("%s has the codec and frames %q", file, got)
	}
}

// processesWith returns the IDs of the processes that have an argument which contains text.
func processesWith(text string) (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range all {
		if b, _ := os.ReadFile(file); bytes.Contains(b, []byte(text)) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// tally appends the path of each result that arrives to /tally.
const tally = `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /{web,text,previews,statistics,infected,out}/** /photos/*.jpg
func Handle(c *wake.Context, e wake.Event) error {
	w, err := c.Append("/tally")
	if err == nil {
		_, err = w.WriteString(e.Path + "\n")
	}
	return err
}
`

// arrivals returns the sorted paths that tally has seen.
func (n *testNode) arrivals() []string {
	n.t.Helper()
	n.ok("function", "wait")
	b, err := os.ReadFile(n.path("tally"))
	if err != nil {
		n.t.Fatal(err)
	}
	return slices.Sorted(slices.Values(strings.Split(strings.TrimSpace(string(b)), "\n")))
}

// The samples run with Debian's programs on the one node of three that has them, while that node
// and the leader are killed.
func TestSamplesRunPrograms(t *testing.T) {
	flags := allowRun(t, "ffmpeg", "tesseract", "soffice", "pdftoppm", "pdftotext", "heif-convert", "clamscan", "python3")
	const sentence, virus = "Seven herons waited", "this stands for a virus\n"
	local := t.TempDir()
	makeVideo(t, local+"/a.mov")
	produce(t, local, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "color=white:s=600x100", "-frames:v", "1",
		"-vf", "drawtext=text='"+sentence+"':fontsize=40:x=20:y=30", "a.png")
	produce(t, local, "heif-enc", "-o", "a.heic", "a.png")
	read := func(file string) string {
		t.Helper()
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}

	at := testkit.Addr(t)
	nodes := threeNodes(t, at)
	a, runner := nodes[0], nodes[2]
	for _, s := range examples.Library() {
		if s.Python != nil {
			a.write("triggers/"+s.Name+".py", string(s.Python))
		}
		needsServer := bytes.Contains(s.Source, []byte("//wake:allow tcp")) // other tests have those
		if bytes.Contains(s.Source, []byte("//wake:allow run")) && !needsServer {
			a.deploy(s.Name, string(s.Source))
		}
	}
	a.deploy("tally", tally)
	a.write("signatures/own.hdb", fmt.Sprintf("%x:%d:Own.Sample\n", md5.Sum([]byte(virus)), len(virus)))
	for name, content := range map[string]string{
		"videos/-a 100%d.mov": read(local + "/a.mov"), "scans/a.png": read(local + "/a.png"),
		"photos/a.heic": read(local + "/a.heic"), "office/a#1.rtf": `{\rtf1 ` + sentence + `}`,
		"uploads/bad": virus, "uploads/good": sentence, "measurements/a.csv": "x;y\n1,5;a\n2,5;b\n",
	} {
		a.write(name, content)
	}
	a.eventually("a function says how to allow its program", func() error {
		if out := a.ok("function", "show", "transcode"); !strings.Contains(out, "wakefs function allow transcode") {
			return errors.New(out)
		}
		return nil
	})

	runner.stop()
	runner.flags = append(runner.flags, flags...)
	runner.flags = append(runner.flags, "--run-path", "/var/lib/clamav")
	runner.start()
	// Each kill comes when some of the work is done, so that it mostly hits a running program.
	for _, result := range []string{"statistics/a.csv.json", "web/-a 100%d.mov.mp4"} {
		a.eventually(result+" appears", func() error { _, err := os.Stat(a.path(result)); return err })
		victim := runner
		if strings.HasPrefix(result, "web") {
			victim = a.leader(nodes[:]...)
		}
		victim.kill()
		victim.start()
	}

	want := []string{
		"/infected/bad", "/photos/a.heic.jpg", "/previews/a#1.rtf/a#1.pdf", "/previews/a#1.rtf/page.png",
		"/previews/a#1.rtf/text.txt", "/statistics/a.csv.json", "/text/scans/a.png.txt",
		"/web/-a 100%d.mov.jpg", "/web/-a 100%d.mov.mp4",
	}
	if got := a.arrivals(); !slices.Equal(got, want) {
		t.Fatalf("the results that arrived:\n%q, want\n%q\n%s", got, want, a.ok("function", "logs"))
	}
	checkVideo(t, a.path("web/-a 100%d.mov.mp4"))
	for _, name := range []string{"web/-a 100%d.mov.jpg", "photos/a.heic.jpg"} {
		if _, err := jpeg.Decode(strings.NewReader(read(a.path(name)))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := png.Decode(strings.NewReader(read(a.path("previews/a#1.rtf/page.png")))); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"text/scans/a.png.txt", "previews/a#1.rtf/text.txt", "uploads/good"} {
		if got := read(a.path(name)); !strings.Contains(got, sentence) {
			t.Errorf("%s has %q", name, got)
		}
	}
	var stats map[string]struct{ Mean float64 }
	if err := json.Unmarshal([]byte(read(a.path("statistics/a.csv.json"))), &stats); err != nil || stats["x"].Mean != 2 {
		t.Errorf("statistics: %v, %v", stats, err)
	}
	if _, err := os.Stat(a.path("uploads/bad")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the infected file: %v", err)
	}
	if st := runner.status(); len(st.Programs.Allowed) != len(flags)/2 || !slices.Contains(st.Programs.Sandbox, "seccomp") {
		t.Errorf("status: %+v", st.Programs)
	}
}

// A program that is killed halfway, alone or with its node or the leader, leaves no file and no
// process.
func TestProgramIsKilledHalfway(t *testing.T) {
	detectRaces(t)
	nodes := threeNodes(t, testkit.Addr(t), allowRun(t, "sh")...)
	a := nodes[0]
	mark := fmt.Sprintf("halfway-%d", os.Getpid())
	a.deploy("tally", tally)
	// It finishes only if the file /go existed when it started.
	a.deploy("slow", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /in/*
//wake:allow run sh
func Handle(c *wake.Context, e wake.Event) error {
	const script = "head -c 3000000 /dev/zero > $1; if [ ! -e $2 ]; then echo waiting; sleep 1000; fi; echo end >> $1"
	return c.Command("sh", "-c", script, "`+mark+`", "/out/"+e.Name, "/go").Run()
}
`)
	a.write("in/a", "")
	var program int
	for _, kill := range []string{"program", "node", "leader"} {
		var on *testNode
		a.eventually("a new program is halfway, and none is left of the last", func() error {
			pids, out := processesWith(mark), a.ok("function", "waiting", "--json")
			if len(pids) != 1 || pids[0] == program || !strings.Contains(out, `"waiting"`) {
				return fmt.Errorf("processes %v; %s", pids, out)
			}
			ancestor := parentOf(parentOf(pids[0]))
			i := slices.IndexFunc(nodes[:], func(n *testNode) bool { return n.cmd.Process.Pid == ancestor })
			if i < 0 {
				return fmt.Errorf("process %d belongs to no node", pids[0])
			}
			program, on = pids[0], nodes[i]
			return nil
		})
		if _, err := os.Stat(a.path("out")); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("before killing the %s, half a result is visible: %v", kill, err)
		}
		if kill == "program" {
			if err := syscall.Kill(program, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if kill == "leader" {
			on = a.leader(nodes[:]...)
		}
		on.kill()
		on.start()
	}
	a.write("go", "") // a running call has read that it is missing, and is repeated
	if got := a.arrivals(); !slices.Equal(got, []string{"/out/a"}) {
		t.Errorf("the results that arrived: %q", got)
	}
	a.expect("out/a", strings.Repeat("\x00", 3000000)+"end\n")
	testkit.Until(t, "no process is left", func() bool { return len(processesWith(mark)) == 0 })
}

// parentOf returns the parent of a process, or 0 if that has ended.
func parentOf(pid int) (parent int) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	var state string
	_, _ = fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent)
	return parent
}

// Small files that together exceed a message can be committed from another node than the leader.
func TestManySmallResultsFromAnotherNode(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	a.join(at, allowRun(t, "split")...)
	a.deploy("pieces", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /in/*
//wake:allow run split
func Handle(c *wake.Context, e wake.Event) error {
	return c.Command("split", "-d", "-a", "4", "-b", "16K", e.Path, "/out/").Run()
}
`)
	data := strings.Repeat("0123456789abcde\n", 1100<<10)
	a.write("out/.keep", "")
	a.write("in/a", data)
	a.ok("function", "wait")
	if calls := a.calls("pieces"); len(calls) != 1 || calls[0].Result != "done" || calls[0].Conflicts != 0 {
		t.Fatalf("%+v", calls)
	}
	a.expect("out/0000", data[:16<<10])
	a.expect("out/1099", data[:16<<10])
}

func TestProgramsAreKeptFromTheNodesData(t *testing.T) {
	dir := t.TempDir()
	_, stderr, code := runWakefs(t, "up", "--data", dir+"/data", "--allow-run", "sh", "--run-path", dir)
	if code != exitUsage || !strings.Contains(stderr, "narrower --run-path") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

// The node widens its own timer slack, which a child process would inherit.
func TestProgramKeepsTheUsualTimerSlack(t *testing.T) {
	n := startNode(t)
	n.script("mkdir -p mnt/in")
	n.installScript("slack", `cat /proc/self/timerslack_ns >"$1/ns"`, "{out}")
	n.eachThenWait("echo x >in/a")
	n.prints("cmp /proc/self/timerslack_ns slack/ns", "")
}
