package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/wakefs/wakefs/fs/testkit"
)

// beDriver makes this test binary act as wakefs-csi.
const beDriver = "WAKEFS_TEST_AS_DRIVER"

func TestMain(m *testing.M) {
	if os.Getenv(beDriver) != "" {
		main()
		return
	}
	m.Run()
}

// machine is a wakefs node, a mount that a token has admitted, and a driver, each in a process.
type machine struct {
	csi.ControllerClient
	csi.NodeClient
	t                   *testing.T
	dir                 string
	addr                string // the node's
	node, mount, driver *exec.Cmd
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	testkit.NeedRoot(t)
	testkit.NeedFUSE(t)
	if os.Getenv("WAKEFS_BIN") == "" {
		t.Skip("needs the binary that WAKEFS_BIN names, as in make test")
	}
	m := &machine{t: t, dir: t.TempDir(), addr: testkit.Addr(t)}
	// Detaching this takes along all mounts that a test leaves.
	m.check(unix.Mount("tmpfs", m.dir, "tmpfs", 0, ""))
	t.Cleanup(func() { m.check(unix.Unmount(m.dir, unix.MNT_DETACH)) })
	m.node = m.start(m.wakefs("up", "--disks", "1", "--listen", m.addr), "ready\n")
	m.startMount("--reusable", "--quotas")
	m.startDriver()
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.dir, name) }

func (m *machine) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// refused checks the code of a call's error.
func (m *machine) refused(err error, want codes.Code) {
	m.t.Helper()
	if status.Code(err) != want {
		m.t.Errorf("got %v, want the code %v", err, want)
	}
}

func (m *machine) wakefs(args ...string) *exec.Cmd {
	cmd := exec.Command(os.Getenv("WAKEFS_BIN"), args...)
	cmd.Env = append(os.Environ(), "WAKEFS_DATA="+m.path("data"))
	return cmd
}

// output runs a command that must succeed.
func (m *machine) output(cmd *exec.Cmd) string {
	m.t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		m.t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// start starts a server, and waits until it has printed ready.
func (m *machine) start(cmd *exec.Cmd, ready string) *exec.Cmd {
	m.t.Helper()
	log, err := os.CreateTemp(m.dir, "log")
	m.check(err)
	defer log.Close()
	printed := func() string {
		b, err := os.ReadFile(log.Name())
		m.check(err)
		return string(b)
	}
	cmd.Stdout, cmd.Stderr = log, log
	m.check(cmd.Start())
	m.t.Cleanup(func() {
		if cmd.ProcessState == nil {
			m.kill(cmd)
		}
		if m.t.Failed() {
			m.t.Logf("%v:\n%s", cmd, printed())
		}
	})
	testkit.Until(m.t, cmd.String()+" is ready", func() bool { return strings.Contains(printed(), ready) })
	return cmd
}

func (m *machine) kill(cmd *exec.Cmd) {
	m.t.Helper()
	m.check(cmd.Process.Kill())
	_ = cmd.Wait() // it reports the signal
}

// stop ends a server as Kubernetes does, and checks that it exits cleanly.
func (m *machine) stop(cmd *exec.Cmd) {
	m.t.Helper()
	m.check(cmd.Process.Signal(syscall.SIGTERM))
	m.check(cmd.Wait())
}

// startMount mounts mnt with a new token.
func (m *machine) startMount(terms ...string) {
	m.t.Helper()
	token := m.output(m.wakefs(append([]string{"token", "add", "--all-files"}, terms...)...))
	m.mount = m.start(m.wakefs("mount", m.addr, m.path("mnt"), "--token", token, "--state", m.path("state")), "ready\n")
}

func (m *machine) endpoint() string { return "unix://" + m.path("csi.sock") }

func (m *machine) startDriver(flags ...string) {
	m.t.Helper()
	cmd := exec.Command(os.Args[0], "--endpoint", m.endpoint(), "--mount", m.path("mnt"), "--node-id", "box",
		"--cluster", m.addr, "--state", m.path("state"))
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = append(os.Environ(), beDriver+"=1")
	m.driver = m.start(cmd, "serving")
	conn, err := grpc.NewClient(m.endpoint(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	m.check(err)
	m.t.Cleanup(func() { m.check(conn.Close()) })
	m.ControllerClient, m.NodeClient = csi.NewControllerClient(conn), csi.NewNodeClient(conn)
}

func readWriteMany(options ...string) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{MountFlags: options}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER},
	}
}

func (m *machine) create(id string, size int64) error {
	_, err := m.CreateVolume(m.t.Context(), &csi.CreateVolumeRequest{
		Name: id, CapacityRange: &csi.CapacityRange{RequiredBytes: size},
		VolumeCapabilities: []*csi.VolumeCapability{readWriteMany()},
	})
	return err
}

func (m *machine) expand(id string, size int64) error {
	_, err := m.ControllerExpandVolume(m.t.Context(), &csi.ControllerExpandVolumeRequest{
		VolumeId: id, CapacityRange: &csi.CapacityRange{RequiredBytes: size},
	})
	return err
}

func (m *machine) delete(id string) error {
	_, err := m.DeleteVolume(m.t.Context(), &csi.DeleteVolumeRequest{VolumeId: id})
	return err
}

func (m *machine) publish(id, target string, options ...string) error {
	_, err := m.NodePublishVolume(m.t.Context(), &csi.NodePublishVolumeRequest{
		VolumeId: id, TargetPath: m.path(target), VolumeCapability: readWriteMany(options...),
	})
	return err
}

func (m *machine) unpublish(id, target string) error {
	_, err := m.NodeUnpublishVolume(m.t.Context(), &csi.NodeUnpublishVolumeRequest{VolumeId: id, TargetPath: m.path(target)})
	return err
}

func (m *machine) write(name string, size int) error {
	return os.WriteFile(m.path(name), make([]byte, size), 0o755)
}

func (m *machine) stat(name string) error {
	_, err := os.Lstat(m.path(name))
	return err
}
