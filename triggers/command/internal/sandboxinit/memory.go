package sandboxinit

import (
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Java sizes its heap by the machine's memory, and would collect no garbage before the budget ends
// it. Each variable that can give it an option makes it print a line, and no option for this suits
// all releases. But outside a cgroup that it can see, every release asks sysconf(_SC_PHYS_PAGES),
// which glibc and musl answer from sysinfo(2). So the init process answers that call, with the
// budget as the machine's memory.

// memoryRules pass on that call. They precede the filter.
var memoryRules = []bpf.Instruction{
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.SYS_SYSINFO, SkipFalse: 1},
	bpf.RetConstant{Val: unix.SECCOMP_RET_USER_NOTIF},
}

// reportMemory carries out the call, and reports whether it could.
func (s *supervisor) reportMemory(n *notification) bool {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return false
	}

	budget := uint64(s.memory.Load()) / uint64(info.Unit)
	for _, amount := range []*uint64{&info.Totalram, &info.Freeram} {
		*amount = min(*amount, budget)
	}
	info.Sharedram, info.Bufferram, info.Totalswap, info.Freeswap = 0, 0, 0, 0

	const size = unsafe.Sizeof(info)
	local := []unix.Iovec{{Base: (*byte)(unsafe.Pointer(&info)), Len: uint64(size)}}
	remote := []unix.RemoteIovec{{Base: uintptr(n.args[0]), Len: int(size)}}
	if s.ioctl(unix.SECCOMP_IOCTL_NOTIF_ID_VALID, unsafe.Pointer(&n.id)) != 0 { // the caller has gone
		return false
	}
	written, err := unix.ProcessVMWritev(int(n.pid), local, remote, 0)
	return err == nil && written == int(size)
}
