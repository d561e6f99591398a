package command

import (
	"errors"
	"fmt"
	"testing"

	"golang.org/x/sys/unix"
)

// checkRefusals is an action. The kernel itself would answer each call otherwise.
func checkRefusals([]string) (err error) {
	expect := func(what string, got, want error) {
		if got != want {
			err = errors.Join(err, fmt.Errorf("%s: got %v, want %v", what, got, want))
		}
	}
	_, got := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_ROUTE)
	expect("netlink", got, unix.EOPNOTSUPP)
	_, got = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, 0)
	expect("packets", got, unix.EAFNOSUPPORT)
	_, got = unix.MemfdCreate("x", 0)
	expect("memfd_create", got, unix.ENOSYS)
	expect("unshare", unix.Unshare(0), unix.EPERM)
	expect("chroot", unix.Chroot(""), unix.EPERM)

	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	sets := [2]unix.CapUserData{{Permitted: 1 << unix.CAP_CHOWN}}
	expect("capset", unix.Capset(&header, &sets[0]), nil)
	expect("capget", unix.Capget(&header, &sets[0]), nil)
	if sets != [2]unix.CapUserData{} {
		err = errors.Join(err, fmt.Errorf("the program has the capabilities %+v", sets))
	}
	return err
}

func TestErrorsOfRefusedCalls(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	w.launcher.Policy.Loopback = true
	spec := act("refusals")
	w.ok(spec)
	spec.Loopback = true
	w.ok(spec)
}
