package e2e

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPackage builds the Debian package around a stand-in binary and checks its contents: valid
// settings, working units, links for mount(8), the manual with its link targets, and the licenses.
func TestPackage(t *testing.T) {
	bin := os.Getenv("WAKEFS_BIN")
	if bin == "" {
		t.Skip("WAKEFS_BIN is not set: there is no built wakefs")
	}
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("there is no dpkg-deb here: this is no Debian")
	}
	run := func(name string, args ...string) string {
		t.Helper()
		out, err := exec.Command(name, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	const serviceFile = "/etc/wakefs/wakefs.yaml"
	dir, root := t.TempDir(), t.TempDir()
	run("../dist/deb", "amd64", "/bin/true", bin, dir)
	made, err := filepath.Glob(dir + "/wakefs_*_amd64.deb")
	if err != nil || len(made) != 1 {
		t.Fatal(made, err)
	}
	run("dpkg-deb", "-x", made[0], root)
	if files := run("dpkg-deb", "-I", made[0], "conffiles"); files != serviceFile+"\n" {
		t.Errorf("dpkg keeps what people change in %s", files)
	}
	set := regexp.MustCompile(`(?m)^[^#\n].*$`).FindAllString(run(bin, "up", "--print-config", "--config", root+serviceFile),
		-1)
	if want := []string{"data: /var/lib/wakefs/node ", "mount: /mnt/wakefs "}; len(set) != 2 ||
		!strings.HasPrefix(set[0], want[0]) || !strings.HasPrefix(set[1], want[1]) {
		t.Errorf("the settings that it installs are %q", set)
	}
	unit, err := os.ReadFile(root + "/lib/systemd/system/wakefs.service")
	if err != nil {
		t.Fatal(err)
	}
	start := regexp.MustCompile(`(?m)^ExecStart=(\S+) up --config (\S+)$`).FindSubmatch(unit)
	if start == nil {
		t.Fatalf("the unit starts something else:\n%s", unit)
	}
	keeper, err := os.ReadFile(root + "/lib/systemd/system/wakefs-keeper.service")
	if err != nil {
		t.Fatal(err)
	}
	socket := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/wakefs keep (\S+)$`).FindSubmatch(keeper)
	if socket == nil || !strings.Contains(string(unit), "WAKEFS_KEEPER="+string(socket[1])+" ") {
		t.Errorf("the node does not use the socket of its keeper:\n%s\n%s", unit, keeper)
	}
	for _, file := range []string{
		string(start[1]), string(start[2]), "/usr/sbin/mount.wakefs", "/usr/share/man/man1/wakefs.1.gz",
		"/usr/share/doc/wakefs/docs/OPERATING.md", "/usr/share/doc/wakefs/docs/KNOWN-LIMITS.md",
		"/usr/share/doc/wakefs/docs/UPGRADING.md", "/usr/share/doc/wakefs/docs/reference/COMMANDS.md",
	} {
		if st, err := os.Stat(root + file); err != nil || st.Size() == 0 {
			t.Errorf("%s: %v", file, err)
		}
	}
	doc := root + "/usr/share/doc/wakefs"
	checkLinks(t, doc)
	info, err := buildinfo.ReadFile(bin)
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("the binary names no modules: %v", err)
	}
	for _, module := range info.Deps {
		if found, _ := filepath.Glob(doc + "/licenses/" + module.Path + "/[Ll][Ii]*"); len(found) == 0 {
			t.Errorf("the package has no license for %s", module.Path)
		}
	}
	if page := run("sh", "-c", "zcat "+root+"/usr/share/man/man1/wakefs.1.gz"); !strings.Contains(page,
		`.SS "wakefs function list"`) || !strings.Contains(page, `\-\-write\-buffers`) {
		t.Error("the manual page does not have all commands")
	}
}
