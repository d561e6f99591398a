package command

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
)

func TestCertificatesOfRedHat(t *testing.T) {
	const bundle, key = "pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "pki/tls/private/localhost.key"
	etc := t.TempDir()
	writeFiles(t, etc, map[string]string{bundle: "", key: "", "pki/tls/certs/README": "", "ssl/README": ""})
	if err := errors.Join(
		os.Symlink("../pki/tls/certs", etc+"/ssl/certs"),
		os.Symlink("/etc/"+bundle, etc+"/pki/tls/certs/ca-bundle.crt"),
		os.Symlink("/etc/"+bundle, etc+"/pki/tls/cert.pem"),
	); err != nil {
		t.Fatal(err)
	}

	testkit.NeedRoot(t)
	runtime.LockOSThread() // for good, so that the namespace ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Skip("needs a mount namespace:", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(etc, "/etc", "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}

	binds := new(Policy).binds(true)
	shown := func(at string) bool {
		return slices.ContainsFunc(binds, func(b sandboxinit.Bind) bool { return script.Within(at, b.Path) })
	}
	for _, at := range []string{"/etc/ssl/certs/ca-bundle.crt", "/etc/pki/tls/cert.pem"} {
		if target, err := filepath.EvalSymlinks(at); err != nil || !shown(at) || !shown(target) {
			t.Errorf("a program cannot read %s, which leads to %s (%v)", at, target, err)
		}
	}
	if shown("/etc/" + key) {
		t.Error("a program sees the machine's keys")
	}
}
