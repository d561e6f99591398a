//go:build release

package e2e

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// A checkout is a clone of the last commit, in which a test makes the release 9.8.7.
type checkout struct {
	t   *testing.T
	dir string
}

const (
	makeRelease = "make release VERSION=9.8.7"
	commitAll   = "; git -c user.name=test -c user.email=test@example.com commit -qam test"
)

func cloneOf(t *testing.T, origin string) checkout {
	origin, err := filepath.Abs(origin)
	succeed(t, err)
	c := checkout{t, t.TempDir()}
	c.ok("git clone -q '" + origin + "' .")
	return c
}

func (c checkout) run(line string) (string, error) {
	cmd := exec.Command("bash", "-ec", line)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c checkout) ok(line string) string {
	c.t.Helper()
	out, err := c.run(line)
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}

func TestMakeRelease(t *testing.T) {
	c := cloneOf(t, repoRoot)
	for _, step := range []struct{ change, refusal string }{
		{"touch stray", "commit or remove"},
		{"rm stray", "fs/wire/release.go"},
		{`sed -i 's/^const ReleaseVersion = .*/const ReleaseVersion = "9.8.7"/' fs/wire/release.go` + commitAll, "first section"},
		{`sed -i '1a ## 9.8.7 (2027-01-01)' CHANGELOG.md` + commitAll, "no change"},
		{`sed -i '2a ### Fixed\n### Fixed\n- A [fault](README.md).' CHANGELOG.md` + commitAll, "twice"},
		{`sed -i 3d CHANGELOG.md` + commitAll, "table of releases"},
		{`git tag v9.8.7; echo '| 9.8.7 | v9.8.7 |' >>docs/UPGRADING.md` + commitAll, "another commit"},
	} {
		c.ok(step.change)
		if out, err := c.run(makeRelease); err == nil || !strings.Contains(out, step.refusal) {
			t.Fatalf("after %s, want a refusal with %q: %v\n%s", step.change, step.refusal, err, out)
		}
	}
	c.ok("git tag -f v9.8.7; " + makeRelease)

	files := checkout{t, c.dir + "/bin/release/9.8.7"}
	if out := files.ok("sha256sum -c SHA256SUMS"); strings.Count(out, ": OK") != 4 {
		t.Errorf("the files are:\n%s", out)
	}
	files.ok("grep -xF -e '- A fault.' NOTES.md")
	cloneOf(t, c.dir).ok("umask 077; TZ=Asia/Tokyo " + makeRelease + "; diff -r bin/release/9.8.7 " + files.dir)

	unpacked := t.TempDir()
	for _, arch := range []string{"amd64", "arm64"} {
		files.ok("tar -xf wakefs-9.8.7-linux-" + arch + ".tar.gz -C " + unpacked)
		checkArchive(t, unpacked+"/wakefs-9.8.7-linux-"+arch, arch)
	}

	native := checkout{t, unpacked + "/wakefs-9.8.7-linux-" + runtime.GOARCH}
	firstMinuteIn(t, native.dir)
	installFrom(native)
}

// installFrom follows the manual's steps for a system without dpkg, with a folder in place of /.
func installFrom(archive checkout) {
	steps := archive.ok("sed -n '/^install bin/,/^```/p' docs/reference/INSTALL.md | sed '$d; s| /| root/|g'")
	archive.ok("mkdir -p root/usr/bin root/etc/systemd/system\n" + steps)
	archive.ok("ls root/etc/systemd/system/wakefs{,-keeper}.service")

	settings := archive.ok("root/usr/bin/wakefs up --config root/etc/wakefs/wakefs.yaml --print-config")
	for _, want := range []string{"\ndata: /var/lib/wakefs/node", "\nmount: /mnt/wakefs"} {
		if !strings.Contains(settings, want) {
			archive.t.Errorf("the installed settings lack %q:\n%s", want, settings)
		}
	}
}

func checkArchive(t *testing.T, dir, arch string) {
	checkLinks(t, dir)
	for _, program := range []string{"wakefs", "wakefs-csi"} {
		info, err := buildinfo.ReadFile(dir + "/bin/" + program)
		succeed(t, err)
		if !strings.Contains(info.String(), "GOARCH="+arch) {
			t.Errorf("%s is not for %s", program, arch)
		}
		for _, module := range info.Deps {
			if found, _ := filepath.Glob(dir + "/licenses/" + module.Path + "/[Ll][Ii]*"); len(found) == 0 {
				t.Errorf("the archive for %s has no license for %s", arch, module.Path)
			}
		}
	}
}

// firstMinuteIn follows the README of an unpacked archive, with neither Go nor make in PATH.
func firstMinuteIn(t *testing.T, dir string) {
	tools := t.TempDir()
	for _, name := range []string{"cat", "cp", "ls", "fusermount3"} {
		if file, err := exec.LookPath(name); err == nil {
			succeed(t, os.Symlink(file, tools+"/"+name))
		}
	}
	u := &readmeUser{t: t, dir: dir, env: []string{"PATH=" + tools, "HOME=" + dir, "TERM=dumb"}, stop: func() {}}
	t.Cleanup(func() { u.stop() })

	readme, err := os.ReadFile(u.path("README.md"))
	succeed(t, err)
	up := strings.Trim(regexp.MustCompile("`bin/wakefs up .*`").FindString(string(readme)), "`")
	u.run(strings.Replace(up, ":7480", ":0", 1))

	_, minute, _ := strings.Cut(string(readme), "## A first minute\n")
	minute, _, _ = strings.Cut(minute, "\n## ")
	out := u.follow(minute) + u.paste("    bin/wakefs version\n")
	for _, want := range []string{`"Ada"`, "wakefs 9.8.7 "} {
		if !strings.Contains(out, want) {
			t.Errorf("the first minute lacks %q:\n%s", want, out)
		}
	}

	// The photo has a thumbnail, and the rejected file an explanation.
	if got := (checkout{t, dir}).ok("ls -A mnt/photos/thumbs"); got != "bad.jpg.txt\nflow.png\n" {
		t.Errorf("the folder of thumbnails has:\n%s", got)
	}
}
