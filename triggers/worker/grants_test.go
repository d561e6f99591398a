package worker

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestPathsAreGrantedByUser(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	programs, err := AllowPrograms([]string{"sh"}, []string{"/usr"})
	if err != nil {
		t.Fatal(err)
	}
	if err := programs.AllowDeclared(nil, map[string]string{dir: dir}, map[string][]uint32{dir: {1501}}); err != nil {
		t.Fatal(err)
	}
	p := newProgramPool(t)
	p.SetPrograms(programs)

	runnable := p.Runnable()
	for user, want := range map[uint32]bool{0: true, 1501: true, 1502: false} {
		if runnable.Gives(Grant{Kind: GrantPath, Name: dir}, user) != want || !runnable.Gives(Grant{Kind: GrantPath, Name: "/usr"}, user) {
			t.Errorf("user %d, with %v", user, runnable)
		}
	}

	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	runnable = p.Runnable()
	for user, isTold := range map[uint32]bool{0: true, 1501: true, 1502: false} {
		why := runnable.Find(Grant{Kind: GrantPath, Name: dir}, user).Failure
		if runnable.Gives(Grant{Kind: GrantPath, Name: dir}, user) || strings.Contains(why, "does not have") != isTold {
			t.Errorf("of the missing path, user %d learns %q, with %v", user, why, runnable)
		}
	}
}

func TestRunnableSaysWhyTheSandboxFails(t *testing.T) {
	p := newProgramPool(t)
	programs, err := AllowPrograms([]string{"sh"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	p.SetPrograms(programs)
	p.launcher.Load().Spawn = func(string, *os.ProcAttr) (*os.Process, error) { return nil, syscall.EACCES }

	runnable := p.Runnable()
	if runnable.Gives(Grant{Kind: GrantProgram, Name: "sh"}, 0) || !strings.Contains(runnable.SandboxFailure, "namespaces: permission denied") {
		t.Errorf("got %v", runnable)
	}
}
