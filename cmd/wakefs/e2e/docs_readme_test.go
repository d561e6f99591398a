package e2e

import (
	"bytes"
	"image"
	"image/jpeg"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// pasteReadme pastes the commands of a section of README into a shell, all at once, and returns
// their output.
func (n *testNode) pasteReadme(title string) []byte {
	t := n.t
	t.Helper()
	readme, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, ok := strings.Cut(string(readme), "\n## "+title+"\n")
	section, _, ends := strings.Cut(section, "\n## ")
	if !ok || !ends {
		t.Fatalf("README has no section %q", title)
	}
	var commands strings.Builder
	for line := range strings.Lines(section) {
		if code, ok := strings.CutPrefix(line, "    "); ok || line == "\n" {
			commands.WriteString(code)
		}
	}
	bin, err := os.Readlink("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(n.dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(bin, filepath.Join(n.dir, "bin/wakefs")); err != nil {
		t.Fatal(err)
	}
	sh := exec.Command("bash", "-e")
	sh.Dir = n.dir
	sh.Env = append(os.Environ(), beWakefs+"=1", "WAKEFS_DATA="+n.data)
	sh.Stdin = strings.NewReader(commands.String())
	out, err := sh.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, commands.String(), out)
	}
	return out
}

func TestReadme(t *testing.T) {
	n := startNode(t, "--samples")
	var photo bytes.Buffer
	if err := jpeg.Encode(&photo, image.NewRGBA(image.Rect(0, 0, 640, 480)), nil); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(n.dir, "holiday.jpg"), photo.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	out := n.pasteReadme("A first minute")
	for _, want := range []string{`{"name": "Ada", "age": "36"}`, "\nHELLO\n", "thumbnail"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("%q is not in the output:\n%s", want, out)
		}
	}
	if _, err := os.Stat(n.path("photos/thumbs/holiday.jpg")); err != nil {
		t.Error(err)
	}
	if done := n.triggers()["shout"].Done; done != 1 {
		t.Errorf("one file woke the new function %d times", done)
	}
	n.stop()
}

func TestReadmeFFmpeg(t *testing.T) {
	n := startNode(t, allowRun(t, "ffmpeg")...)
	makeVideo(t, filepath.Join(n.dir, "holiday.mov"))
	n.pasteReadme("ffmpeg, exactly once")
	checkVideo(t, n.path("web/holiday.mov.mp4"))
}
