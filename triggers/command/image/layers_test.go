package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/testkit/imagetest"
)

// layerOf makes a layer from entries, which commas separate: "dir/", "file=text", "link->target",
// "hardlink=>target", "device!c" with any other type flag. A space and a mode may follow.
func layerOf(t testing.TB, entries string) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for text := range strings.SplitSeq(entries, ", ") {
		h, content := headerOf(text)
		if h.Name == "" {
			continue
		}
		must(t, w.WriteHeader(h))
		_, err := w.Write([]byte(content))
		must(t, err)
	}
	must(t, w.Close())
	return out.Bytes()
}

func headerOf(text string) (h *tar.Header, content string) {
	text, mode, _ := strings.Cut(text, " ")
	h = &tar.Header{Name: text, Typeflag: tar.TypeDir, Mode: 0o755, Uid: 57439, ModTime: imagetest.Date}
	if name, target, ok := strings.Cut(text, "->"); ok {
		h.Name, h.Typeflag, h.Linkname = name, tar.TypeSymlink, target
	} else if name, target, ok := strings.Cut(text, "=>"); ok {
		h.Name, h.Typeflag, h.Linkname = name, tar.TypeLink, target
	} else if name, flag, ok := strings.Cut(text, "!"); ok && flag != "" {
		h.Name, h.Typeflag = name, flag[0]
	} else if name, data, ok := strings.Cut(text, "="); ok {
		h.Name, h.Typeflag, h.Size, h.Mode, content = name, tar.TypeReg, int64(len(data)), 0o644, data
	}

	if bits, err := strconv.ParseInt(mode, 8, 32); err == nil {
		h.Mode = bits
	}
	return h, content
}

func archiveOf(t testing.TB, layers ...string) []byte {
	t.Helper()
	var tars [][]byte
	for _, entries := range layers {
		tars = append(tars, layerOf(t, entries))
	}
	return imagetest.DockerFiles(t, imagetest.Config{}, tars...).Tar(t)
}

// listing describes the disk in the words of layerOf, in the order of names, with unusual modes.
func listing(t testing.TB, root string) string {
	t.Helper()
	var list []string
	first := map[uint64]string{}
	dir, err := os.OpenRoot(root)
	must(t, err)
	defer dir.Close()

	var walk func(name string)
	walk = func(name string) {
		info, err := dir.Lstat(name)
		must(t, err)
		st := info.Sys().(*syscall.Stat_t)

		text, usual := name+"/", uint32(0o755)
		switch {
		case info.IsDir():
		case info.Mode().Type() == fs.ModeSymlink:
			target, err := dir.Readlink(name)
			must(t, err)
			text, usual = name+"->"+target, 0o777
		case !info.Mode().IsRegular():
			t.Fatalf("%s is a %v", name, info.Mode())
		case first[st.Ino] != "":
			text, usual = name+"=>"+first[st.Ino], st.Mode&0o7777
		default:
			data, err := dir.ReadFile(name)
			must(t, err)
			text, usual, first[st.Ino] = name+"="+string(data), 0o644, name
		}
		if st.Mode&0o7777 != usual {
			text += fmt.Sprintf(" %o", st.Mode&0o7777)
		}
		if text != "./" {
			list = append(list, text)
		}

		if info.IsDir() {
			f, err := dir.Open(name)
			must(t, err)
			names, err := f.Readdirnames(0)
			must(t, errors.Join(err, f.Close()))
			slices.Sort(names)
			for _, below := range names {
				walk(filepath.Join(name, below))
			}
		}
	}
	walk(".")
	return strings.Join(list, ", ")
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A site is a directory with a place for an image, and a sentinel that no image may touch.
type site struct{ top, dir, outside string }

func newSite(t testing.TB) site {
	top := t.TempDir()
	s := site{top, top + "/a/b/dir", top + "/outside"}
	for _, dir := range []string{s.dir, s.outside} {
		must(t, os.MkdirAll(dir, 0o700))
	}
	must(t, os.WriteFile(s.outside+"/sentinel", []byte("mine"), 0o600))
	return s
}

// surroundings describes all but the image's directory. Any change of a file changes its ctime.
func (s site) surroundings(t testing.TB) (list []string) {
	must(t, filepath.Walk(s.top, func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if name == s.dir {
			return fs.SkipDir
		}
		st := info.Sys().(*syscall.Stat_t)
		list = append(list, fmt.Sprint(name, st.Mode, st.Nlink, st.Size, st.Uid, st.Mtim, st.Ctim))
		return nil
	}))
	return list
}

// unpack also checks what holds for any archive: nothing else changes, and Inspect agrees.
func (s site) unpack(t testing.TB, archive []byte) (Info, error) {
	t.Helper()
	before := s.surroundings(t)
	info, err := Unpack(t.Context(), bytes.NewReader(archive), s.dir, Options{Owner: -1})
	if after := s.surroundings(t); !slices.Equal(before, after) {
		t.Fatalf("the image changed files outside its tree:\n%q\n%q", before, after)
	}

	inspected, refusal := Inspect(t.Context(), bytes.NewReader(archive))
	inspected.Bytes += info.Bytes
	if fmt.Sprint(err) != fmt.Sprint(refusal) || !reflect.DeepEqual(info, inspected) {
		t.Fatalf("Unpack: %+v, %v\nInspect: %+v, %v", info, err, inspected, refusal)
	}

	if names, _ := filepath.Glob(s.dir + "/*"); err == nil && len(names) != 1 {
		t.Fatalf("Unpack left %q", names)
	}
	return info, err
}

func (s site) expect(t *testing.T, archive []byte, want string) Info {
	t.Helper()
	info, err := s.unpack(t, archive)
	must(t, err)
	if got := listing(t, s.dir+"/root"); got != want {
		t.Errorf("the disk has\n%.2000s\nwant\n%.2000s", got, want)
	}
	return info
}

func (s site) expectRefusal(t *testing.T, archive []byte, want string) {
	t.Helper()
	_, err := s.unpack(t, archive)
	checkRefusal(t, err, want)
}

func checkRefusal(t *testing.T, err error, want string) {
	t.Helper()
	if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want ErrInvalid with %q", err, want)
	}
}

// In layerCases, " | " separates the layers.
var layerCases = []struct{ name, layers, want string }{
	{"no entries", "", ""},
	{"implied folders", "a/b/c=1", "a/, a/b/, a/b/c=1"},
	{"a folder after its files", "a/b=1, a/ 750", "a/ 750, a/b=1"},
	{"an entry named dot", "./, ./a=1 | ./ 711, b=2", "./ 711, a=1, b=2"},
	{"a name twice in a layer", "a=1, a=2", "a=2"},
	{"folders merge", "a/ 700, a/x=1 | a/ 750, a/y=2 | a/z=3", "a/ 750, a/x=1, a/y=2, a/z=3"},
	{"a file replaces a folder", "a/x=1 | a=2", "a=2"},
	{"a folder replaces a file", "a=1, b=2 | a/, b/x=3", "a/, b/, b/x=3"},
	{"a replaced folder does not return", "a/x=1 | a=2 | a/", "a/"},
	{"a layer twice", "a=1, b=>a | a=2, .wh.b= | a=1, b=>a", "a=1, b=>a"},

	{"whiteouts", "a=1, b/x=2, c=3 | .wh.a=, .wh.b=, .wh.absent=", "c=3"},
	{"a whiteout spares its own layer", "a/x=1, b=1 | a/y=2, .wh.a=, .wh.b=, b=2", "a/, a/y=2, b=2"},
	{"a whiteout of a link", "d/x=1, l->d | .wh.l=", "d/, d/x=1"},
	{"a whiteout below a new file", "a/x=1 | a=2, a/.wh.x=", "a=2"},
	{"whiteouts of no name", "a/x=1 | a/.wh.=, a/.wh..=, a/.wh...=", "a/, a/x=1"},
	{"an opaque folder", "a/sub/old=1, b=2 | a/, a/.wh..wh..opq=, a/new=3", "a/, a/new=3, b=2"},
	{"an opaque marker comes last", "a/sub/old=1, a/old=2 | a/sub/new=3, a/.wh..wh..opq=", "a/, a/sub/, a/sub/new=3"},
	{"an opaque root", "a=1 | b=2, .wh..wh..opq=", "b=2"},
	{"an opaque folder replaces a link", "d/x=1, l->d | l/, l/.wh..wh..opq=", "d/, d/x=1, l/"},

	{"hard links", "a=1, b=>a, d/c=>./b | e=>/a", "a=1, b=>a, d/, d/c=>a, e=>a"},
	{"a hard link's target is removed", "a=1, b=>a | .wh.a=", "b=1"},
	{"a hard link's target is replaced", "a=1, b=>a | a=2", "a=2, b=1"},
	{"a hard link's folder is removed", "d/a=1, b=>d/a | .wh.d=", "b=1"},
	{"a hard link to itself", "a=1, a=>a", "a=1"},
	{"a hard link to a symbolic link", "a->x, b=>a", "a->x, b->x"},
	{"a hard link through a link", "usr/bin/a=1, bin->usr/bin, z=>bin/a", "bin->usr/bin, usr/, usr/bin/, usr/bin/a=1, z=>usr/bin/a"},

	{"through a relative link", "usr/lib/, lib->usr/lib | lib/x=1", "lib->usr/lib, usr/, usr/lib/, usr/lib/x=1"},
	{"through an absolute link", "run/, var/run->/run, var/run/d/x=1", "run/, run/d/, run/d/x=1, var/, var/run->/run"},
	{"through a dangling link", "l->d/e | l/x=1", "d/, d/e/, d/e/x=1, l->d/e"},
	{"dots behind a link", "a/b/, l->a/b, m->l/.. | m/x=1", "a/, a/b/, a/x=1, l->a/b, m->l/.."},
	{"a file replaces a link", "a=1, l->a | l=2", "a=1, l=2"},

	{"closed files and folders", "d/ 0, d/f=1 0, r/ 550, r/g=2 444 | d/f=3 0, r/h=4 11", "d/ 700, d/f=3 600, r/ 750, r/g=2, r/h=4 711"},
	{"private files", "root/ 700, root/model=1 600", "root/ 700, root/model=1 600"},
	{"special bits", "tmp/ 1777, su=1 4755, wall=2 2755, mail/ 2775", "mail/ 775, su=1 755, tmp/ 1777, wall=2 755"},
	{"devices and fifos", "a=1 | a!3, sda!4, pipe!6, again=>sda", ""},
}

func TestLayers(t *testing.T) {
	for _, c := range layerCases {
		t.Run(c.name, func(t *testing.T) {
			newSite(t).expect(t, archiveOf(t, strings.Split(c.layers, " | ")...), c.want)
		})
	}
}

// In hostileCases, OUT is the absolute path of the sentinel's directory, and UP a relative one. An
// image must either have the file inside, or be refused with that reason.
var hostileCases = []struct{ name, layers, inside, refusal string }{
	{"dots", "UP/sentinel=x", "/outside/sentinel", ""},
	{"dots within", "a/../UP/sentinel=x", "/outside/sentinel", ""},
	{"an absolute name", "OUT/sentinel=x", "OUT/sentinel", ""},
	{"an absolute link", "l->OUT, l/sentinel=x", "OUT/sentinel", ""},
	{"a relative link", "l->UP | l/sentinel=x", "/outside/sentinel", ""},
	{"a chain of links", "a->., b->a/.., c->b/../../../outside, c/sentinel=x", "/outside/sentinel", ""},
	{"a file over a link", "l->OUT/sentinel | l=x", "/l", ""},
	{"a folder over a link", "l->OUT | l/ 777, l/sentinel=x", "/l/sentinel", ""},
	{"a link over a folder", "d/sentinel=1 | d->OUT | d/sentinel=x", "OUT/sentinel", ""},
	{"a link's mode", "l->OUT/sentinel 777, h=>l 777, f=x", "/f", ""},
	{"a whiteout through a link", "l->OUT | l/.wh.sentinel=, l/.wh..wh..opq=, f=x", "/f", ""},
	{"a whiteout with dots", "f=x | UP/.wh.sentinel=, ../.wh.contents=", "/f", ""},
	{"the numbered files", "f=x, ../contents/1=y", "/f", ""},

	{"a hard link out", "h=>OUT/sentinel", "", "hard link"},
	{"a hard link with dots", "h=>UP/sentinel", "", "hard link"},
	{"a hard link through a link", "l->OUT, h=>l/sentinel", "", "hard link"},
	{"a hard link to a folder", "d/, d/h=>d", "", "hard link"},
	{"a hard link to the root", "h=>/", "", "hard link"},
	{"a link as the root", ".->OUT, sentinel=x", "", "root is not a folder"},
	{"a link to itself", "l->l, l/f=x", "", "too many symbolic links"},
	{"a loop of links", "a->b, b->/a | a/f=x", "", "too many symbolic links"},
	{"a link without a target", "l->", "", "no target"},
	{"a file as a folder", "f=1, f/g=2", "", "not a folder"},
	{"an unknown type", "f!Z", "", "unknown type"},
	{"a long name", strings.Repeat("n", 256) + "=x", "", "longer than Linux allows"},
	{"a long path", strings.Repeat("d/", 2048) + "f=x", "", "longer than Linux allows"},
	{"a long target", "l->" + strings.Repeat("n", 4096), "", "longer than Linux allows"},
	{"a long path through links", "l->" + strings.Repeat("d/", 2000) + ", l/" + strings.Repeat("d/", 50), "", "longer than Linux allows"},
}

func (s site) spell(text string) string {
	return strings.NewReplacer("OUT", s.outside, "UP", "../../../../outside").Replace(text)
}

func TestHostileLayers(t *testing.T) {
	for _, c := range hostileCases {
		t.Run(c.name, func(t *testing.T) {
			s := newSite(t)
			archive := archiveOf(t, strings.Split(s.spell(c.layers), " | ")...)
			if c.refusal != "" {
				s.expectRefusal(t, archive, c.refusal)
				return
			}

			_, err := s.unpack(t, archive)
			must(t, err)
			if got, err := os.ReadFile(s.dir + "/root" + s.spell(c.inside)); string(got) != "x" {
				t.Errorf("%s has %q, %v", c.inside, got, err)
			}
		})
	}
}

func TestLongestPath(t *testing.T) {
	s := newSite(t)
	name := strings.Repeat(strings.Repeat("d", 255)+"/", 15) + strings.Repeat("f", 254)
	_, err := s.unpack(t, archiveOf(t, name+"=x"))
	must(t, err)
	if got := listing(t, s.dir+"/root"); !strings.HasSuffix(got, ", "+name+"=x") {
		t.Errorf("the disk has %s", got)
	}
}

func TestDatesAndAttributes(t *testing.T) {
	date := time.Date(2001, 2, 3, 4, 5, 6, 789_000_000, time.UTC)
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	must(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": "x"}}))
	for _, text := range []string{"./", "d/", "d/f=", "d/l->f"} {
		h, _ := headerOf(text)
		h.ModTime, h.Format = date, tar.FormatPAX
		h.PAXRecords = map[string]string{"SCHILY.xattr.user.overlay.opaque": "y"}
		must(t, w.WriteHeader(h))
	}
	must(t, w.Close())

	s := newSite(t)
	s.expect(t, imagetest.DockerFiles(t, imagetest.Config{}, layer.Bytes()).Tar(t), "d/, d/f=, d/l->f")
	for _, name := range []string{".", "d", "d/f", "d/l"} {
		info, err := os.Lstat(s.dir + "/root/" + name)
		must(t, err)
		if !info.ModTime().Equal(date) {
			t.Errorf("%s is of %v", name, info.ModTime())
		}
		if _, err := syscall.Getxattr(s.dir+"/root/"+name, "user.overlay.opaque", nil); err == nil {
			t.Errorf("%s has kept its attribute", name)
		}
	}
}

func TestOwner(t *testing.T) {
	testkit.NeedRoot(t)
	s := newSite(t)
	before := s.surroundings(t)
	archive := archiveOf(t, s.spell("d/e/f=1 4755, h=>d/e/f, l->OUT/sentinel"))
	_, err := Unpack(t.Context(), bytes.NewReader(archive), s.dir, Options{Owner: 4321})
	must(t, err)

	must(t, filepath.Walk(s.dir+"/root", func(name string, info fs.FileInfo, err error) error {
		must(t, err)
		if st := info.Sys().(*syscall.Stat_t); st.Uid != 4321 || st.Gid != 4321 {
			t.Errorf("%s belongs to %d:%d", name, st.Uid, st.Gid)
		}
		return nil
	}))
	if after := s.surroundings(t); !slices.Equal(before, after) {
		t.Errorf("files outside the tree changed:\n%q\n%q", before, after)
	}
}

// FuzzLayers gives sound archives to the unpacker, whose layers are hostile. Changed bytes of an
// archive would seldom pass its checksums.
func FuzzLayers(f *testing.F) {
	for _, c := range layerCases {
		f.Add(c.layers)
	}
	for _, c := range hostileCases {
		if len(c.layers) < 100 {
			f.Add(c.layers)
		}
	}

	f.Fuzz(func(t *testing.T, text string) {
		s := newSite(t)
		layers := strings.Split(s.spell(text), " | ")
		for _, layer := range layers {
			for entry := range strings.SplitSeq(layer, ", ") {
				if h, _ := headerOf(entry); tar.NewWriter(new(bytes.Buffer)).WriteHeader(h) != nil {
					return
				}
			}
		}
		s.expectTreeOrRefusal(t, archiveOf(t, layers...))
	})
}

func (s site) expectTreeOrRefusal(t *testing.T, archive []byte) {
	if _, err := s.unpack(t, archive); err == nil {
		listing(t, s.dir+"/root")
	} else if !errors.Is(err, ErrInvalid) {
		t.Fatal(err)
	}
}
