package smbd

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// processWith starts a process that has a socket, behind many other descriptors.
func processWith(t *testing.T, family int) uint32 {
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	socket := os.NewFile(uintptr(fd), "socket")
	defer socket.Close()

	other, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()

	cmd := exec.CommandContext(t.Context(), "sleep", "3600")
	cmd.ExtraFiles = append(slices.Repeat([]*os.File{other}, 100), socket)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return uint32(cmd.Process.Pid)
}

func TestIdentify(t *testing.T) {
	connected := processWith(t, unix.AF_INET)
	for program, want := range map[string]Kind{
		"smbd": Connected, "smbd[192.168.10": Connected, "smbd-notifyd": Other, "cp": Other, "": Other,
	} {
		if got := Identify(connected, program); got != want {
			t.Errorf("%q has the kind %d, want %d", program, got, want)
		}
	}

	if got := Identify(processWith(t, unix.AF_UNIX), "smbd"); got != Local {
		t.Errorf("with only a Unix socket, smbd has the kind %d", got)
	}
}
