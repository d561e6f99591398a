//go:build kubernetes

package kubetest

import (
	"math"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

const (
	bin  = "../../../bin"
	logs = bin + "/results/kubernetes"

	// scratchVariable is set only within the namespaces. It names the directory for /var/lib.
	scratchVariable = "KUBETEST_SCRATCH"

	// machineIP is the address of the bridge that connects the pods. testdata repeats it.
	machineIP = "10.88.0.1"
)

// rerunInNamespaces runs the test as the first process of new namespaces. When that process exits,
// the kernel ends all others in them, and removes their mounts.
func rerunInNamespaces(t *testing.T) {
	testkit.NeedRoot(t)
	must(t, os.RemoveAll(logs))
	must(t, os.MkdirAll(logs, 0o755))
	// With the full range of IDs, kubelet and runc would not notice the user namespace.
	ids := []syscall.SysProcIDMap{{Size: math.MaxInt32}}
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	// No other variable is passed on: it might name a proxy or a real cluster.
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=/var/lib", scratchVariable + "=" + t.TempDir()}
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID |
			unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
		UidMappings:                ids,
		GidMappings:                ids,
		GidMappingsEnableSetgroups: true,
		Pdeathsig:                  unix.SIGKILL,
	}
	runtime.LockOSThread() // the end of this thread would send Pdeathsig
	defer runtime.UnlockOSThread()
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v; the logs are in bin/results/kubernetes", err)
	}
}

// prepareMachine makes the new namespaces look like a machine of their own.
func prepareMachine(t *testing.T, scratch string) {
	if os.Getpid() != 1 {
		t.Fatalf("$%s is set outside the test's namespaces; unset it", scratchVariable)
	}
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	must(t, unix.Mount("proc", "/proc", "proc", 0, ""))
	must(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, ""))
	must(t, unix.Mount(logs, "/var/log", "", unix.MS_BIND, ""))
	must(t, unix.Mount(scratch, "/var/lib", "", unix.MS_BIND, ""))

	// Otherwise kubelet would change the settings of the host's kernel, and runc its cgroups.
	readOnly := &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}
	must(t, unix.Mount("/proc/sys", "/proc/sys", "", unix.MS_BIND, ""))
	must(t, unix.MountSetattr(unix.AT_FDCWD, "/proc/sys", 0, readOnly))
	must(t, unix.MountSetattr(unix.AT_FDCWD, "/sys", unix.AT_RECURSIVE, readOnly))

	// Mounts propagate to and from containers, but no longer to the host.
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""))

	must(t, unix.Sethostname([]byte("machine")))
	sh(t, "ip link set lo up")
	// Without a fixed address, the bridge would change it as pods come and go.
	sh(t, "ip link add pods address 02:00:00:00:00:01 up type bridge")
	sh(t, "ip address add %s/24 dev pods", machineIP)
	sh(t, "ip route add default dev pods") // kubeadm finds the machine's address by it
}
