//go:build images

package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aymanbagabas/go-udiff"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestImagesAgainstPodman gives the same archives, files and options to podman and to wakefs, and
// compares the volumes afterwards. podman is the judge. `make images` builds the archives.
func TestImagesAgainstPodman(t *testing.T) {
	testkit.NeedRoot(t)
	archives := os.Getenv("WAKEFS_IMAGES")
	if archives == "" || os.Getenv("WAKEFS_BIN") == "" {
		t.Fatal("WAKEFS_IMAGES or WAKEFS_BIN is not set; run `make images`")
	}

	judge := newPodmanSide(t, archives)
	sides := []*wakefsSide{newWakefsSide(t, "root", archives), newWakefsSide(t, "nobody", archives)}
	for i, c := range twinCases(t) {
		c.folder = fmt.Sprint("/case", i)
		t.Run(c.name, func(t *testing.T) {
			want := judge.run(t, c)
			for _, name := range c.results {
				if want[name].text == "" {
					t.Fatalf("podman has not written %s, so the case compares nothing", name)
				}
				t.Logf("%s has %d bytes: %.300q", name, len(want[name].text), want[name].text)
			}

			for _, side := range sides {
				if c.needsUsers && side.user != "root" {
					continue
				}
				t.Run("node of "+side.user, func(t *testing.T) { compareVolumes(t, c, side.user, side.run(t, c), want) })
			}
		})
	}
}

// A twinCase is one call. It has a folder of its own, with the folders in and out.
type twinCase struct {
	name, image string
	options     []string // that both sides spell alike. CASE stands for the folder
	volumes     []string // as for --volume
	args        []string

	file, text string            // arrives in the folder in
	others     map[string]string // are there before, by their paths in the case's folder

	results    []string // paths that podman must have written
	dated      string   // a result that differs each time, so only its first bytes are compared
	fails      bool
	probed     string // a result with the report of twinProbe
	needsUsers bool   // so only the node of root runs it

	folder string
}

// prepare returns the files that are there before the call, as a tar file.
func (c twinCase) prepare(t *testing.T, withFile bool) io.Reader {
	files := map[string]string{}
	maps.Copy(files, c.others)
	if withFile {
		files["in/"+c.file] = c.text
	}

	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	dirs := []string{"in", "out", path.Dir("in/" + c.file)}
	for name := range files {
		dirs = append(dirs, path.Dir(name))
	}
	for _, dir := range dirs { // under podman, an image's USER is another user
		checkTwin(t, w.WriteHeader(&tar.Header{Name: c.folder[1:] + "/" + dir, Typeflag: tar.TypeDir, Mode: 0o777}))
	}
	for name, text := range files {
		checkTwin(t, w.WriteHeader(&tar.Header{Name: c.folder[1:] + "/" + name, Size: int64(len(text)), Mode: 0o644}))
		_, err := io.WriteString(w, text)
		checkTwin(t, err)
	}
	checkTwin(t, w.Close())
	return &archive
}

// A twinFile is a file, folder or link of a volume. Owners and dates are left out.
type twinFile struct{ kind, text string }

// A twinUser runs commands as a user. Only that user can enter the mount of the user's node.
type twinUser struct{ user, dir string }

func (u twinUser) try(t *testing.T, stdin io.Reader, args ...string) (stdout string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "setpriv", slices.Concat(u.setpriv(), args)...)
	var complaints strings.Builder
	cmd.Dir, cmd.Stdin, cmd.Stderr = u.dir, stdin, &complaints

	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%.4000s%s", args, err, out, &complaints)
	}
	return string(out), err
}

func (u twinUser) setpriv() []string {
	group := map[string]string{"root": "root", "nobody": "nogroup"}[u.user]
	return []string{"--reuid", u.user, "--regid", group, "--clear-groups", "env", "HOME=" + u.dir}
}

func (u twinUser) do(t *testing.T, stdin io.Reader, args ...string) string {
	t.Helper()
	out, err := u.try(t, stdin, args...)
	checkTwin(t, err)
	return out
}

func (u twinUser) extract(t *testing.T, archive io.Reader, dir string) {
	t.Helper()
	u.do(t, archive, "tar", "-x", "--same-permissions", "--no-same-owner", "--touch", "-C", dir)
}

func (u twinUser) read(t *testing.T, dir string) map[string]twinFile {
	t.Helper()
	files := map[string]twinFile{}
	archive := tar.NewReader(strings.NewReader(u.do(t, nil, "tar", "-c", "--sort=name", "-C", dir, ".")))
	for {
		h, err := archive.Next()
		if err == io.EOF {
			return files
		}
		checkTwin(t, err)
		text, err := io.ReadAll(archive)
		checkTwin(t, err)

		kind := fmt.Sprint(h.FileInfo().Mode(), " ", h.Linkname)
		if h.Typeflag == tar.TypeDir {
			kind = "a folder" // whose mode this test chooses, for podman
		}
		files[path.Clean(h.Name)] = twinFile{kind, string(text)}
	}
}

func compareVolumes(t *testing.T, c twinCase, user string, got, want map[string]twinFile) {
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		ours, theirs := got[name], want[name]
		if name == c.dated {
			ours.text, theirs.text = fmt.Sprintf("%.8s", ours.text), fmt.Sprintf("%.8s", theirs.text)
		}
		if name == c.probed {
			ours, theirs = withoutDeviations(t, ours, user), withoutDeviations(t, theirs, user)
		}

		switch {
		case ours.kind != theirs.kind:
			t.Errorf("%s is %q in wakefs, and %q under podman", name, ours.kind, theirs.kind)
		case ours.text == theirs.text:
		case strings.Contains(ours.text+theirs.text, "\x00"):
			t.Errorf("%s differs: %d bytes in wakefs, and %d under podman", name, len(ours.text), len(theirs.text))
		default:
			t.Errorf("%s differs:\n%.6000s", name, udiff.Unified("podman", "wakefs", theirs.text, ours.text))
		}
	}
}

// A podmanSide has a store of its own, so podman too knows only the archives.
type podmanSide struct {
	twinUser
	archives, wrapper string
	loaded            map[string]bool
}

func newPodmanSide(t *testing.T, archives string) *podmanSide {
	dir, err := os.MkdirTemp("", "wakefs-podman-")
	checkTwin(t, err)
	t.Cleanup(func() { checkTwin(t, os.RemoveAll(dir)) })
	checkTwin(t, os.Chmod(dir, 0o755))

	wrapper, err := filepath.Abs("../../../.ci/with-podman")
	checkTwin(t, err)
	return &podmanSide{twinUser{"root", dir}, archives, wrapper, map[string]bool{}}
}

func (p *podmanSide) podman(t *testing.T, args ...string) error {
	_, err := p.try(t, nil, slices.Concat([]string{p.wrapper, "home", "podman", "--log-level", "error"}, args)...)
	return err
}

func (p *podmanSide) run(t *testing.T, c twinCase) map[string]twinFile {
	if !p.loaded[c.image] {
		checkTwin(t, p.podman(t, "load", "--quiet", "--input", filepath.Join(p.archives, c.image+".tar")))
		p.loaded[c.image] = true
	}

	file := path.Join(c.folder, "in", c.file)
	out := path.Join(c.folder, "out", path.Dir(c.file))
	fill := strings.NewReplacer("CASE", c.folder, "{file}", file, "{dir}", path.Dir(file), "{out}", out,
		"{name}", path.Base(file), "{stem}", strings.TrimSuffix(path.Base(file), path.Ext(file))).Replace
	p.extract(t, c.prepare(t, true), p.dir)
	p.do(t, nil, "mkdir", "-p", "-m", "777", p.dir+out)
	p.do(t, nil, "chown", "-R", "nobody:nogroup", p.dir+c.folder)

	// The function's folders are at their own paths too.
	// Docker gives three capabilities more than podman.
	args := []string{"run", "--rm", "--pull=never", "--network", "none", "--cap-add", "AUDIT_WRITE,MKNOD,NET_RAW"}
	for _, volume := range append([]string{"CASE/in:CASE/in", "CASE/out:CASE/out"}, c.volumes...) {
		parts := strings.Split(volume, ":")
		mount := fmt.Sprintf("type=bind,source=%s,target=%s", p.dir+fill(parts[0]), fill(parts[1]))
		args = append(args, "--mount", strings.Join(append([]string{mount}, parts[2:]...), ","))
	}
	for _, word := range slices.Concat(c.options, []string{"localhost/" + c.image}, c.args) {
		args = append(args, fill(word))
	}

	err := p.podman(t, args...)
	const podmanItself = 125 // its exit code when it has not started the container
	if exit, ok := errors.AsType[*exec.ExitError](err); (err != nil) != c.fails || ok && exit.ExitCode() == podmanItself {
		t.Fatalf("podman ended with: %v", err)
	}
	return p.read(t, p.dir+c.folder)
}

// A wakefsSide is a node with its mount.
type wakefsSide struct {
	twinUser
	archives string
}

func newWakefsSide(t *testing.T, user, archives string) *wakefsSide {
	n := newNode(t)
	s := &wakefsSide{twinUser{user, n.dir}, archives}

	// The checkout may be closed to the user.
	twinUser{"root", n.dir}.do(t, nil, "sh", "-ec", `cp "$1" wakefs; chown -R "$2" .; chmod 755 .`, "sh", n.bin, user)
	n.bin = filepath.Join(n.dir, "as-user")
	script := fmt.Sprintf("#!/bin/sh\nexec setpriv %s ./wakefs \"$@\"\n", strings.Join(s.setpriv(), " "))
	checkTwin(t, os.WriteFile(n.bin, []byte(script), 0o755))
	n.start()
	return s
}

func (s *wakefsSide) wakefs(args ...string) []string {
	return slices.Concat([]string{"env", "WAKEFS_DATA=data", "./wakefs"}, args)
}

func (s *wakefsSide) run(t *testing.T, c twinCase) map[string]twinFile {
	archive := "mnt/images/" + c.image + ".tar"
	s.do(t, nil, "sh", "-ec", `mkdir -p mnt/images; [ -e "$2" ] || cp "$1" "$2"`, "sh",
		filepath.Join(s.archives, c.image+".tar"), archive)
	s.extract(t, c.prepare(t, false), "mnt")

	name := c.folder[1:]
	args := []string{"function", "new", name, "--image", archive, "--in", "CASE/in", "--out", "CASE/out", "--match", path.Base(c.file)}
	for _, volume := range c.volumes {
		args = append(args, "--volume", volume)
	}
	args = slices.Concat(args, c.options, []string{"--"}, c.args)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "CASE", c.folder)
	}
	s.do(t, nil, s.wakefs(args...)...)
	s.do(t, nil, s.wakefs("function", "install", "./"+name, "--allow", "--yes")...)

	file := path.Join("mnt", c.folder, "in", c.file)
	s.do(t, strings.NewReader(c.text), "sh", "-ec", `umask 022; cat >"$1"`, "sh", file)
	_, err := s.try(t, nil, s.wakefs("function", "wait", "--file", file, "--timeout", "5m")...)
	if exit, ok := errors.AsType[*exec.ExitError](err); (err != nil) != c.fails || ok && exit.ExitCode() != exitAttention {
		t.Errorf("wakefs %q\nended with: %v\n%s", args, err, s.do(t, nil, s.wakefs("function", "log", name)...))
	}

	s.do(t, nil, s.wakefs("function", "remove", name, "--yes")...)
	return s.read(t, "mnt"+c.folder)
}

func checkTwin(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
