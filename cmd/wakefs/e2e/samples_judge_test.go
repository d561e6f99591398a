package e2e

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/csv"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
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

// A derived is what a sample must have made.
type derived struct {
	content string
	sources []string
}

// A judgedSample says what a sample makes of the files below labIn. To add one, add a row.
type judgedSample struct {
	name string
	out  string // its parameter Out, if it has one
	// expect adds the results of one file, which has the given content.
	expect func(results map[string]derived, file string, content []byte)
	// isResult selects the files of which it must have no others; nil if it keeps old results.
	isResult func(p string) bool
	// read returns what is compared of a result; nil for its content.
	read func(l *lab, p string) string
}

const labIn = "lab/in"

func relocated(file, out string) string { return out + strings.TrimPrefix(file, labIn) }

func below(dir string) func(string) bool {
	return func(p string) bool { return strings.HasPrefix(p, dir+"/") }
}

var judgedSamples = []judgedSample{
	{
		name:     "checksum",
		isResult: func(p string) bool { return below(labIn)(p) && path.Base(p) == "SHA256SUMS" },
		expect: func(results map[string]derived, file string, content []byte) {
			if list := path.Join(path.Dir(file), "SHA256SUMS"); list != file {
				line := fmt.Sprintf("%x  %s\n", sha256.Sum256(content), path.Base(file))
				results[list] = derived{results[list].content + line, append(results[list].sources, file)}
			}
		},
	},
	{
		name: "textract", out: "text", isResult: below("text"),
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".docx" {
				results[relocated(file, "text")+".txt"] = derived{textOfDocx(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string { return strings.TrimSpace(l.read(p)) },
	},
	{
		name: "csv2json", out: "json",
		expect: func(results map[string]derived, file string, content []byte) {
			if name, isTable := strings.CutSuffix(relocated(file, "json"), ".csv"); isTable {
				rows := strings.Fields(string(content))[1:]
				results[name+".json"] = derived{`[{"word":"` + strings.Join(rows, `"},{"word":"`) + `"}]`, []string{file}}
			}
		},
		read: func(l *lab, p string) string { return strings.Join(strings.Fields(l.read(p)), "") },
	},
	{
		name: "thumbnail",
		expect: func(results map[string]derived, file string, content []byte) {
			if path.Ext(file) == ".png" && path.Base(path.Dir(file)) != "thumbs" {
				results[path.Join(path.Dir(file), "thumbs", path.Base(file))] = derived{sizeOfPNG(content), []string{file}}
			}
		},
		read: func(l *lab, p string) string { return sizeOfPNG([]byte(l.read(p))) },
	},
}

func textOfDocx(content []byte) string {
	z, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return err.Error()
	}
	text, err := fs.ReadFile(z, "word/document.xml")
	if err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(strings.TrimPrefix(string(text), "<d><p><t>"), "</t></p></d>")
}

func sizeOfPNG(content []byte) string {
	size, err := png.DecodeConfig(bytes.NewReader(content))
	return fmt.Sprint(size.Width, size.Height, err)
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

// list returns the files or the folders below a folder, other than those of the samples.
func (l *lab) list(top string, folders bool) (list []string) {
	// Samples remove files meanwhile, so errors do not count.
	_ = fs.WalkDir(os.DirFS(l.path()), top, func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case d.Name() == "thumbs":
			return fs.SkipDir
		case d.IsDir() == folders && d.Name() != "SHA256SUMS" && d.Name()[0] != '.':
			list = append(list, p)
		}
		return nil
	})
	return list
}

func (l *lab) oneOf(list []string) string { return list[l.rng.IntN(len(list))] }

func (l *lab) content(ext string) []byte {
	word := fmt.Sprint("w", l.rng.IntN(1000))
	var b bytes.Buffer
	switch ext {
	case ".csv":
		b.WriteString("word\n" + word + "\n")
	case ".png":
		l.must(png.Encode(&b, image.NewGray(image.Rect(0, 0, 1+l.rng.IntN(50), 1+l.rng.IntN(50)))))
	case ".docx":
		z := zip.NewWriter(&b)
		w, err := z.Create("word/document.xml")
		l.must(err)
		_, err = io.WriteString(w, "<d><p><t>"+word+"</t></p></d>")
		l.must(errors.Join(err, z.Close()))
	default:
		b.WriteString(word + "\n")
	}
	return b.Bytes()
}

// work makes random changes, without waiting for the samples.
func (l *lab) work(changes int) {
	for range changes {
		files, folders := l.list("lab", false), l.list("lab", true)[1:]
		ext := l.oneOf([]string{".csv", ".png", ".docx", ".txt"})
		file := path.Join(l.oneOf(folders), fmt.Sprint(l.rng.IntN(5), ext))
		kind := l.rng.IntN(13)
		if kind > 2 && len(files) > 0 {
			file = l.oneOf(files)
		} else {
			kind %= 3
		}

		other := path.Join(l.oneOf(folders), fmt.Sprint(l.rng.IntN(5), path.Ext(file)))
		err := l.change(kind, file, other, l.oneOf(folders), l.oneOf(folders))
		l.t.Logf("change %d of %s, with %s: %v", kind, file, other, err)
	}
}

// change makes one change. The kernel may refuse it, as if a name is taken.
func (l *lab) change(kind int, file, other, folder, parent string) error {
	isFixed := strings.Count(folder, "/") == 1
	switch user := labUsers[l.rng.IntN(len(labUsers))]; kind {
	case 0, 1, 3:
		return os.WriteFile(l.path(file), l.content(path.Ext(file)), 0o644)
	case 2:
		_, err := l.s3.OK(l.t.Context(), "PUT", "/"+file, l.content(path.Ext(file)))
		return err
	case 4:
		if ext := path.Ext(file); ext == ".csv" || ext == ".txt" {
			l.script("echo more >> mnt/%s", file)
		}
		return nil
	case 5:
		l.script("truncate -s 3M mnt/%s/sparse.bin", folder)
		return nil
	case 6:
		return os.Rename(l.path(file), l.path(other))
	case 7:
		if isFixed {
			return os.Mkdir(l.path(folder, l.oneOf([]string{"a", "b", "d"})), 0o755)
		}
		return syscall.Rename(l.path(folder), l.path(parent, l.oneOf([]string{"a", "e", "f"})))
	case 8:
		return os.Link(l.path(file), l.path(other))
	case 9:
		return errors.Join(os.Chmod(l.path(file), []fs.FileMode{0o600, 0o640, 0o644}[l.rng.IntN(3)]), os.Chown(l.path(file), user, user))
	case 10:
		return errors.Join(os.Chmod(l.path(folder), []fs.FileMode{0o700, 0o755}[l.rng.IntN(2)]), os.Chown(l.path(folder), user, user))
	}
	return os.Remove(l.path(file))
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
