package e2e

import (
	"encoding/csv"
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
	needRoot(t)
	first := testkit.Seed(t)
	for seed := range uint64(envInt(t, "WAKEFS_SEEDS", 1)) {
		t.Run(fmt.Sprint("seed ", first+seed), func(t *testing.T) { newLab(t, first+seed).play() })
	}
}

// A lab is a node whose samples watch one folder.
type lab struct {
	*testNode
	rng *rand.Rand
	s3  *s3test.Client
}

var labUsers = []int{0, 1001, 1002}

func newLab(t *testing.T, seed uint64) *lab {
	l := &lab{testNode: startNode(t, "--s3", testkit.Addr(t)), rng: rand.New(rand.NewPCG(seed, 0))}
	l.script("chmod 755 . && mkdir -p mnt/lab/away mnt/%s/{a,b,c}", labIn)
	l.s3 = l.s3Client("lab", "--bucket", "lab")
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
	l.work(10)
	l.script("sync mnt")
	l.kill()
	l.start()
	l.work(20)

	l.ok("function", "wait")
	files := l.files()
	for _, s := range judgedSamples {
		l.judge(s, files)
	}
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
		l.ok(args...)
	}

	for name, glob := range map[string]string{"checksum": "**", "textract": "**/*.docx", "csv2json": "**/*.csv", "thumbnail": "**"} {
		l.ok("function", "run", name, "--over", "/"+labIn+"/"+glob)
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
	want := map[string]derived{}
	for _, file := range files {
		if below(labIn)(file) {
			s.expect(want, file, []byte(l.read(file)))
		}
	}

	read := (*lab).read
	if s.read != nil {
		read = s.read
	}
	for p, d := range want {
		if got := read(l, p); got != d.content {
			l.t.Errorf("%s: %s has %q, want %q", s.name, p, got, d.content)
		}
	}
	for _, p := range files {
		if _, wanted := want[p]; !wanted && s.isResult != nil && s.isResult(p) {
			l.t.Errorf("%s: %s has no source", s.name, p)
		}
	}

	for _, user := range labUsers[1:] {
		readable := l.readableBy(user, files)
		for _, p := range readable {
			if i := slices.IndexFunc(want[p].sources, func(source string) bool { return !slices.Contains(readable, source) }); i >= 0 {
				l.t.Errorf("%s: user %d can read %s, but not %s", s.name, user, p, want[p].sources[i])
			}
		}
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
		if !billed[st.Ino] {
			stored[fmt.Sprint(st.Uid, ",", top)] += min(st.Size, st.Blocks*512)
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
