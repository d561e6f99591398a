package main

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/wakefs/wakefs/fs/testkit"
)

const mib = 1 << 20

// fails checks the kernel's error.
func (m *machine) fails(err error, want syscall.Errno) {
	m.t.Helper()
	if !errors.Is(err, want) {
		m.t.Errorf("got %v, want %v", err, want)
	}
}

// hasSize checks what df shows.
func (m *machine) hasSize(name string, want int64) {
	m.t.Helper()
	var st unix.Statfs_t
	m.check(unix.Statfs(m.path(name), &st))
	if got := int64(st.Blocks) * int64(st.Frsize); got != want {
		m.t.Errorf("%s has %d bytes, want %d", name, got, want)
	}
}

// TestSanity runs the conformance suite of the Kubernetes project, which is a tool in go.mod.
func TestSanity(t *testing.T) {
	m := newMachine(t)
	// `go tool` would ignore GOFLAGS, and so compile gRPC and the standard library again.
	out := m.output(exec.Command("go", "run", "github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity",
		"--ginkgo.no-color", "--csi.endpoint", m.endpoint(),
		"--csi.mountdir", m.path("target"), "--csi.stagingdir", m.path("staging")))
	// It skips the cases of capabilities that the driver does not announce.
	if got := regexp.MustCompile(`\d+ Passed`).FindString(out); got != "35 Passed" {
		t.Errorf("%s, want 35:\n%s", got, out)
	}
}

func TestLifeOfAVolume(t *testing.T) {
	m := newMachine(t)
	for range 2 {
		m.check(m.create("v", mib))
		m.check(m.publish("v", "a"))
		m.check(m.publish("v", "b"))
	}
	for name, want := range map[string]os.FileMode{"a": 0o777, "mnt/volumes": 0o700} {
		info, err := os.Stat(m.path(name))
		m.check(err)
		if info.Mode().Perm() != want {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
	m.hasSize("a", mib)
	m.fails(m.write("a/file", 3*mib), unix.EDQUOT)

	m.kill(m.driver)
	m.check(m.write("a/file", 1))
	m.startDriver()
	m.check(m.expand("v", 4*mib))
	m.check(m.expand("v", 2*mib))
	m.hasSize("b", 4*mib)
	m.check(m.write("a/file", 3*mib))
	m.check(m.stat("b/file"))
	stats, err := m.NodeGetVolumeStats(t.Context(), &csi.NodeGetVolumeStatsRequest{VolumeId: "v", VolumePath: m.path("b")})
	m.check(err)
	if u := stats.Usage[0]; u.Total != 4*mib || u.Used != 3*mib || u.Available != mib {
		t.Errorf("usage: %v", u)
	}

	for _, target := range []string{"a", "a", "b"} {
		m.check(m.unpublish("v", target))
		m.fails(m.stat(target), unix.ENOENT)
	}
	m.check(m.stat("mnt/volumes/v/file"))
	for range 2 {
		m.check(m.delete("v"))
		m.fails(m.stat("mnt/volumes/v"), unix.ENOENT)
	}

	// A driver was killed between the folder and its quota, below a quota for all volumes.
	m.output(m.wakefs("quota", "add", "/volumes", "1GiB"))
	m.check(os.Mkdir(m.path("mnt/volumes/v"), 0o777))
	m.check(m.create("v", 2*mib))
	m.hasSize("mnt/volumes/v", 2*mib)
	m.stop(m.driver)
}

func TestRestrictions(t *testing.T) {
	m := newMachine(t)
	m.check(m.create("v", mib))
	m.check(m.create("other", mib))
	// The host sees a container's mounts as copies, as in this peer of a shared mount.
	m.check(errors.Join(os.Mkdir(m.path("pods"), 0o755), os.Mkdir(m.path("host"), 0o755)))
	m.check(unix.Mount("", m.dir, "", unix.MS_SHARED, ""))
	m.check(unix.Mount(m.path("pods"), m.path("host"), "", unix.MS_BIND, ""))
	readOnlyMany := readWriteMany()
	readOnlyMany.AccessMode.Mode = csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
	for name, q := range map[string]*csi.NodePublishVolumeRequest{
		"field":  {VolumeCapability: readWriteMany(), Readonly: true},
		"option": {VolumeCapability: readWriteMany("ro")},
		"mode":   {VolumeCapability: readOnlyMany},
	} {
		q.VolumeId, q.TargetPath = "v", m.path("pods/"+name)
		for range 2 {
			_, err := m.NodePublishVolume(t.Context(), q)
			m.check(err)
		}
		m.refused(m.publish("v", "pods/"+name), codes.AlreadyExists)
		m.refused(m.publish("other", "pods/"+name, "ro"), codes.AlreadyExists)
		m.fails(m.write("pods/"+name+"/file", 1), unix.EROFS)
		m.fails(m.write("host/"+name+"/file", 1), unix.EROFS)
	}
	m.refused(m.publish("v", "a", "suid"), codes.InvalidArgument)
	m.check(m.publish("v", "a", "noexec"))
	m.check(m.write("a/program", 1))
	m.fails(unix.Access(m.path("a/program"), unix.X_OK), unix.EACCES)
}

// refusesAll checks that each call that needs the volume fails.
func (m *machine) refusesAll(id string, want codes.Code) {
	m.t.Helper()
	m.refused(m.create(id, mib), want)
	m.refused(m.expand(id, mib), want)
	m.refused(m.publish(id, "refused"), want)
	m.refused(m.delete(id), want)
	m.fails(m.stat("refused"), unix.ENOENT)
}

func TestStaysInItsFolder(t *testing.T) {
	m := newMachine(t)
	m.check(m.create("v", mib))
	m.check(os.MkdirAll(m.path("mnt/private/v"), 0o755))
	for _, id := range []string{".", "..", "../private", "v/", "/", "a\x00", strings.Repeat("x", 256)} {
		m.refusesAll(id, codes.InvalidArgument)
	}

	m.check(os.Symlink("../private", m.path("mnt/volumes/link")))
	m.refused(m.create("link", mib), codes.FailedPrecondition)
	m.refused(m.expand("link", mib), codes.FailedPrecondition)
	m.refused(m.publish("link", "a"), codes.FailedPrecondition)
	m.check(m.delete("link"))
	m.check(os.Symlink(m.path("mnt/private"), m.path("mnt/volumes/v/link")))
	m.check(m.delete("v"))

	m.check(os.Remove(m.path("mnt/volumes")))
	m.check(os.Symlink("private", m.path("mnt/volumes")))
	m.refusesAll("v", codes.FailedPrecondition)

	m.stop(m.driver)
	m.startDriver("--mount", m.path("mnt/private"), "--volumes", "/v")
	m.refusesAll("v", codes.Unavailable)
	m.check(m.stat("mnt/private/v"))
}

func TestMountIsDown(t *testing.T) {
	m := newMachine(t)
	m.check(m.create("v", mib))
	m.check(m.publish("v", "a"))
	m.check(m.publish("v", "b"))
	m.kill(m.mount)
	m.refused(m.publish("v", "c"), codes.Unavailable)
	m.refused(m.delete("v"), codes.Unavailable)
	m.check(m.unpublish("v", "b"))

	m.startMount("--reusable", "--quotas")
	m.check(m.publish("v", "a"))
	m.check(m.write("a/file", 1))
	m.check(m.stat("mnt/volumes/v/file"))
	m.check(m.unpublish("v", "a"))

	// The root of another file system, with the inode number of ours.
	m.check(os.MkdirAll(m.path("volumes/bare"), 0o755))
	m.stop(m.driver)
	m.startDriver("--mount", m.dir)
	m.refusesAll("bare", codes.Unavailable)
	m.check(m.stat("volumes/bare"))
}

func TestRepeatedCallWhilePaused(t *testing.T) {
	m := newMachine(t)
	m.check(m.create("v", mib))
	m.check(m.mount.Process.Signal(syscall.SIGSTOP))
	m.check(unix.Waitid(unix.P_PID, m.mount.Process.Pid, nil, unix.WSTOPPED, nil))
	results := make(chan error, 2)
	for range 2 {
		go func() { results <- m.publish("v", "a") }()
	}
	testkit.Until(t, "one call returns", func() bool { return len(results) > 0 })
	m.refused(<-results, codes.Aborted)
	m.check(m.mount.Process.Signal(syscall.SIGCONT))
	m.check(<-results)
	m.check(m.unpublish("v", "a"))
}

func TestTokenWithoutQuotas(t *testing.T) {
	m := newMachine(t)
	m.kill(m.mount)
	m.startMount("--reusable")
	m.refused(m.create("v", mib), codes.PermissionDenied)
	m.fails(m.stat("mnt/volumes/v"), unix.ENOENT)
}
