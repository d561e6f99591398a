package command

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestScratch(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w, dir := newWorld(t, nil), t.TempDir()
	w.launcher.Policy.Scratch, w.call.Limits.Memory = dir, 16<<20
	scratch := func(script string) Spec {
		spec := shell(script)
		spec.Scratch = 24 << 20
		return spec
	}
	const big = "head -c 20971520 /dev/zero >" // BusyBox knows no 20M
	w.refused(shell(big + "/tmp/big"))
	w.ok(scratch(big + "/tmp/big; ln /tmp/big /tmp/same; mkdir -p /tmp/a/b; chmod 0 /tmp/a; ln -s /usr /tmp/usr"))
	w.refused(scratch(big + "/dev/shm/big"))
	for _, script := range []string{
		big + "/tmp/a; mkdir /tmp/d; " + big + "/tmp/d/b",
		"exec 3>/tmp/a 4>/tmp/b; rm /tmp/a /tmp/b; " + big + "&3; " + big + "&4; sleep 600",
	} {
		if _, _, err := w.run(scratch(script)); !errors.Is(err, ErrScratch) {
			t.Errorf("%s: %v", script, err)
		}
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// A starting node deletes what a killed one has left, but not what another uses.
func TestScratchIsSwept(t *testing.T) {
	w, dir := newWorld(t, nil), t.TempDir()
	w.launcher.Policy.Scratch = dir
	used, err := newScratch(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer used.remove()
	left, other := filepath.Join(dir, scratchPrefix+"1", "tmp"), filepath.Join(dir, "other")
	if err := errors.Join(os.MkdirAll(left, 0o700), os.Mkdir(other, 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, err := w.launcher.Probe(); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{filepath.Dir(left): false, other: true, used.tmp(): true} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: %v", path, err)
		}
	}
}
