package e2e

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// TestSamplesAgainstTheirFiles lets all samples that derive something from files watch one folder,
// under a random workload. Then their output must equal what this test computes from the files, and
// the kernel must let nobody read a result who cannot read its sources.
//
// WAKEFS_SEED sets the first seed and WAKEFS_SEEDS their number.
func TestSamplesAgainstTheirFiles(t *testing.T) {
	testkit.NeedRoot(t)
	first := testkit.Seed(t)
	for seed := range uint64(envInt(t, "WAKEFS_SEEDS", 1)) {
		t.Run(fmt.Sprint("seed ", first+seed), func(t *testing.T) { newLab(t, first+seed).play() })
	}
}

// A lab is a node whose samples watch the folders of one workload.
type lab struct {
	*testNode
	rng    *rand.Rand
	s3     *s3test.Client
	closed map[uint64]bool // the folders that not all users could enter at the last look, by inode
}

var labUsers = []int{0, 1001, 1002}

// labStranger owns nothing.
const labStranger = 1003

func newLab(t *testing.T, seed uint64) *lab {
	s3 := testkit.Addr(t)
	flags := append(allowRun(t, "python3"), "--s3", s3, "--allow-http", "http://"+s3)
	l := &lab{testNode: startNode(t, flags...), rng: rand.New(rand.NewPCG(seed, 0)), closed: map[uint64]bool{}}
	l.script("chmod 755 . && mkdir -p mnt/%s mnt/%s/{a,b,c} && mkdir -m 700 mnt/%s", labAway, labIn, labMirror)
	l.write("index/room", "2 1\n") // so that the third text begins another volume

	l.s3 = l.s3Client("lab", "--bucket", "lab", "--bucket", labMirror)
	for name, value := range map[string]string{"s3-key-id": l.s3.KeyID, "s3-key": l.s3.Secret} {
		add := wakefsCommand(t.Context(), "secret", "add", name, "--data", l.data)
		add.Stdin = strings.NewReader(value)
		l.must(add.Run())
	}
	return l
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) play() {
	l.work(15)
	l.install()
	l.work(40)
	l.attempt("undo", "/"+labIn, "--since", "1h")
	l.indexOpenedFolders()
	l.work(10)
	l.script("sync mnt")
	l.kill()
	l.start()
	l.work(20)

	l.ok("function", "wait")
	files := l.files()
	for _, s := range judgedSamples {
		l.judge(s, files)
		l.judgeVerdicts(s)
	}
	l.judgeDedup()
	l.judgeMeasurements()
	for name, f := range l.triggers() {
		if f.Dead > 0 {
			l.t.Errorf("%s has dead letters:\n%s", name, l.ok("function", "dead", name))
		}
	}
	l.stop()
}

// attempt runs a command that may do only a part of its job.
func (l *lab) attempt(args ...string) {
	if out, stderr, code := l.run(args...); code > exitFailed {
		l.t.Fatalf("%v: exit %d\n%s%s", args, code, out, stderr)
	}
}

func (l *lab) install() {
	outs := map[string]string{"quota": "quota", "chargeback": "bills"}
	for _, s := range judgedSamples {
		outs[s.name] = s.out
	}
	for name, out := range outs {
		args := []string{"function", "install", name, "--yes", "--set", "In=/" + labIn}
		if out != "" {
			args = append(args, "--set", "Out=/"+out)
		}
		if name == "mirror" {
			args = append(args, "--set", "Bucket="+l.s3.Endpoint+"/"+labMirror+"/")
		}
		l.ok(args...)
	}
	l.ok("function", "install", "dedup", "--yes", "--set", "In=/"+labAway)
	l.ok("function", "allow", "mirror", "--yes")

	for _, s := range judgedSamples {
		l.ok("function", "run", s.name, "--over", "/"+labIn+"/"+s.over)
	}
}

func (l *lab) read(p string) string {
	content, err := os.ReadFile(l.path(p))
	if err != nil {
		return err.Error()
	}
	return string(content)
}

// files returns all regular files, in the order of their names.
func (l *lab) files() (list []string) {
	l.must(fs.WalkDir(os.DirFS(l.path()), ".", func(p string, d fs.DirEntry, err error) error {
		if err == nil && p == "triggers" {
			return fs.SkipDir
		}
		if err == nil && d.Type().IsRegular() {
			list = append(list, p)
		}
		return err
	}))
	return list
}

// readableBy asks the kernel which of some files a user can open.
func (l *lab) readableBy(user int, files []string) []string {
	cmd := exec.Command("sh", append([]string{"-c", `for f; do if true 2>/dev/null <"$f"; then echo "$f"; fi; done`, "sh"}, files...)...)
	cmd.Dir = l.path()
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user), Gid: uint32(user)}}
	out, err := cmd.Output()
	l.must(err)
	return strings.Fields(string(out))
}

func (l *lab) judge(s judgedSample, files []string) {
	sources := files
	if s.publicOnly {
		sources = l.readableBy(labStranger, files)
	}
	want := map[string]derived{}
	for _, file := range sources {
		if below(labIn)(file) {
			s.expect(want, file, []byte(l.read(file)))
		}
	}

	read := (*lab).read
	if s.read != nil {
		read = s.read
	}
	for p, d := range want {
		if got := read(l, p); got != d.content && (s.matches == nil || !s.matches(got, d.content)) {
			l.t.Errorf("%s: %s has %.500q, want %.500q", s.name, p, got, d.content)
		}
	}
	for _, p := range files {
		if s.isResult != nil && s.isResult(p) && sourcesOf(want, p) == nil {
			l.t.Errorf("%s: %s has no source", s.name, p)
		}
	}

	for _, user := range labUsers[1:] {
		readable := l.readableBy(user, files)
		for _, p := range readable {
			for _, source := range sourcesOf(want, p) {
				if !slices.Contains(readable, source) {
					l.t.Errorf("%s: user %d can read %s, but not %s", s.name, user, p, source)
				}
			}
		}
	}
}

// judgeVerdicts checks that no file counts as done that the sample cannot use, and the reverse.
func (l *lab) judgeVerdicts(s judgedSample) {
	if s.rejects == nil {
		return
	}

	var outcomes []struct{ Path, State, Reason string }
	l.must(json.Unmarshal([]byte(l.ok("function", "files", s.name, "--json")), &outcomes))
	for _, o := range outcomes {
		isJudged := below(labIn)(strings.TrimPrefix(o.Path, "/")) && (o.State == "done" || o.State == "rejected")
		if isJudged && (o.State == "rejected") != s.rejects(o.Path) {
			l.t.Errorf("%s: %s is %s: %s", s.name, o.Path, o.State, o.Reason)
		}
	}
}

func sourcesOf(results map[string]derived, file string) []string {
	for glob, d := range results {
		if matches, _ := path.Match(glob, file); matches {
			return d.sources
		}
	}
	return nil
}

// judgeDedup copies all files twice into the folder of dedup, whose notes are from the workload.
// The two copies must become one file, and keep their content, owner and mode.
func (l *lab) judgeDedup() {
	files := l.list(labIn, false)
	copies := []string{labAway + "/first", labAway + "/second"}
	for _, to := range copies {
		l.script("mkdir mnt/%[2]s && cd mnt/%[1]s && for f in %[3]s; do cp -p --parents ${f#%[1]s/} ../../%[2]s; done",
			labIn, to, strings.Join(files, " "))
		l.ok("function", "wait")
	}

	describe := func(p string) (text string, ino uint64) {
		var st syscall.Stat_t
		l.must(syscall.Stat(l.path(p), &st))
		return fmt.Sprintf("%o %d:%d %q", st.Mode, st.Uid, st.Gid, l.read(p)), st.Ino
	}
	for _, file := range files {
		want, _ := describe(file)
		first, firstIno := describe(relocated(file, copies[0]))
		second, secondIno := describe(relocated(file, copies[1]))
		if first != want || second != want || firstIno != secondIno {
			l.t.Errorf("dedup: the copies of %s are the inodes %d and %d, with %.99s and %.99s; want one, with %.99s",
				file, firstIno, secondIno, first, second, want)
		}
	}

	notes := slices.DeleteFunc(l.files(), func(p string) bool { return !below(labAway + "/.by-hash")(p) })
	if readable := l.readableBy(labUsers[1], notes); len(readable) > 0 {
		l.t.Errorf("dedup: its notes %q are not private", readable)
	}
}

// judgeMeasurements compares the bill and the report of quota with the files, one of which is open.
func (l *lab) judgeMeasurements() {
	l.script("mkdir -p mnt/%s/open", labIn)
	open, err := os.Create(l.path(labIn, "open/database"))
	l.must(err)
	defer open.Close()
	_, err = open.Write(make([]byte, 50_000))
	l.must(errors.Join(err, open.Sync()))
	for _, name := range []string{"chargeback", "quota"} {
		l.ok("function", "run", name)
	}
	l.ok("function", "wait")

	stored, sizes := map[string]int64{}, map[string]int64{}
	billed, counted := map[uint64]bool{}, map[string]bool{}
	for _, file := range slices.DeleteFunc(l.files(), func(p string) bool { return !below(labIn)(p) }) {
		var st syscall.Stat_t
		l.must(syscall.Stat(l.path(file), &st))
		top, _, isBelow := strings.Cut(strings.TrimPrefix(file, labIn+"/"), "/")
		top = path.Join("/", labIn, top)
		if isBelow && !counted[fmt.Sprint(top, st.Ino)] {
			sizes[top] += st.Size
		}
		if !isBelow {
			top = "/" + labIn
		}
		used := st.Size
		if st.Blocks*512 < st.Size { // it ends in a hole; the blocks round up what is before that
			used = int64(len(strings.TrimRight(l.read(file), "\x00")))
		}
		if !billed[st.Ino] {
			stored[fmt.Sprint(st.Uid, ",", top)] += used
		}
		billed[st.Ino], counted[fmt.Sprint(top, st.Ino)] = true, true
	}

	var want []string
	for account, bytes := range stored {
		want = append(want, fmt.Sprint(bytes, " ", account))
	}
	got := strings.Split(strings.TrimSpace(l.read("bills/state/stored")), "\n")[1:]
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		l.t.Errorf("chargeback bills %q, want %q", got, slices.Sorted(slices.Values(want)))
	}

	rows, err := csv.NewReader(strings.NewReader(l.read("quota/report.csv"))).ReadAll()
	l.must(err)
	reported := map[string]string{}
	for _, row := range rows[1:] {
		reported[row[0]] = row[2]
		if _, err := os.Stat(l.path(row[0])); err != nil {
			l.t.Errorf("quota reports %s: %v", row[0], err)
		}
	}
	for _, top := range slices.Sorted(maps.Keys(sizes)) {
		if reported[top] != fmt.Sprint(sizes[top]) {
			l.t.Errorf("quota reports %q bytes for %s, want %d", reported[top], top, sizes[top])
		}
	}

	bills, err := filepath.Glob(l.path("bills/*.csv"))
	if len(bills) == 0 || err != nil || len(l.readableBy(labUsers[1], bills)) > 0 {
		l.t.Errorf("the bills %q are missing, or not private: %v", bills, err)
	}
}
