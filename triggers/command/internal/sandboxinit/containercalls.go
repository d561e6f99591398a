package sandboxinit

import (
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// containerCalls are what Docker's default profile allows besides allowedCalls. That profile is
// seccomp/default.json of moby/profiles. A container serves one job, so these may leave a residue.
var containerCalls = []uint32{
	// files
	unix.SYS_OPENAT2, unix.SYS_SPLICE, unix.SYS_TEE, unix.SYS_VMSPLICE, unix.SYS_CACHESTAT, unix.SYS_NAME_TO_HANDLE_AT,
	unix.SYS_INOTIFY_INIT1, unix.SYS_INOTIFY_ADD_WATCH, unix.SYS_INOTIFY_RM_WATCH, unix.SYS_FANOTIFY_MARK, unix.SYS_IO_SETUP,
	unix.SYS_IO_DESTROY, unix.SYS_IO_SUBMIT, unix.SYS_IO_CANCEL, unix.SYS_IO_GETEVENTS, unix.SYS_IO_PGETEVENTS,
	unix.SYS_GETXATTRAT, unix.SYS_SETXATTRAT, unix.SYS_LISTXATTRAT, unix.SYS_REMOVEXATTRAT, unix.SYS_STATMOUNT,
	unix.SYS_LISTMOUNT, unix.SYS_CHROOT,
	// memory; see unnamed.go in package command for how it is counted
	unix.SYS_MEMFD_CREATE, unix.SYS_MEMFD_SECRET, unix.SYS_MSEAL, unix.SYS_REMAP_FILE_PAGES, unix.SYS_MAP_SHADOW_STACK,
	unix.SYS_PKEY_ALLOC, unix.SYS_PKEY_FREE, unix.SYS_PKEY_MPROTECT, unix.SYS_PROCESS_MRELEASE,
	// System V objects and message queues
	unix.SYS_SHMGET, unix.SYS_SHMAT, unix.SYS_SHMDT, unix.SYS_SHMCTL, unix.SYS_SEMGET, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP,
	unix.SYS_SEMCTL, unix.SYS_MSGGET, unix.SYS_MSGSND, unix.SYS_MSGRCV, unix.SYS_MSGCTL, unix.SYS_MQ_OPEN, unix.SYS_MQ_UNLINK,
	unix.SYS_MQ_TIMEDSEND, unix.SYS_MQ_TIMEDRECEIVE, unix.SYS_MQ_NOTIFY, unix.SYS_MQ_GETSETATTR,
	// processes; the init process has a capability more than any other, so none can trace it
	unix.SYS_CAPSET, unix.SYS_PIDFD_OPEN, unix.SYS_PIDFD_SEND_SIGNAL, unix.SYS_PTRACE, unix.SYS_PROCESS_VM_READV,
	unix.SYS_PROCESS_VM_WRITEV, unix.SYS_GET_ROBUST_LIST, unix.SYS_FUTEX_WAIT, unix.SYS_FUTEX_WAKE, unix.SYS_FUTEX_REQUEUE,
	unix.SYS_FUTEX_WAITV, unix.SYS_LANDLOCK_CREATE_RULESET, unix.SYS_LANDLOCK_ADD_RULE, unix.SYS_LANDLOCK_RESTRICT_SELF,
	// the clock, which no user namespace can set
	unix.SYS_ADJTIMEX, unix.SYS_CLOCK_ADJTIME,
}

// personalities are the arguments of personality(2) that Docker allows: Linux with 64 or 32 bits,
// each also with the version number of 2.6, and the query.
var personalities = []uint32{0, 0x8, 0x20000, 0x20008, 0xffffffff}

var (
	allowCall = bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}
	skipCall  = bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO} // it succeeds, and does nothing
)

// ifEqual returns rules that apply if the loaded value is the given one.
func ifEqual(value uint32, rules ...bpf.Instruction) []bpf.Instruction {
	return append([]bpf.Instruction{bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipFalse: uint8(len(rules))}}, rules...)
}

// ifArgument returns rules that load an argument, and give the verdict for any of its values.
func ifArgument(i uint32, verdict bpf.Instruction, values ...uint32) []bpf.Instruction {
	rules := []bpf.Instruction{confine.LoadArgument(i)}
	for _, value := range values {
		rules = append(rules, ifEqual(value, verdict)...)
	}
	return rules
}

// containerRules precede the filter.
func containerRules(p *Plan, isSupervised bool) (rules []bpf.Instruction) {
	if p.Image == nil {
		return nil
	}
	add := func(call uint32, then ...bpf.Instruction) { rules = append(rules, ifEqual(call, then...)...) }

	for _, call := range slices.Concat(containerCalls, archContainerCalls) {
		add(call, allowCall)
	}
	add(unix.SYS_PERSONALITY, append(ifArgument(0, allowCall, personalities...), confine.LoadNumber())...)

	// These would make the machine's disks wait. Nothing is durable before the transaction anyway.
	add(unix.SYS_SYNC, skipCall)
	add(unix.SYS_SYNCFS, skipCall)

	// Netlink lists the interfaces and devices. Its other protocols could make the kernel load a
	// module. su, sudo and usermod abort unless the kernel seems to lack the one for audits.
	netlink := append(ifArgument(2, allowCall, unix.NETLINK_ROUTE, unix.NETLINK_KOBJECT_UEVENT),
		bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(unix.EPROTONOSUPPORT)})
	add(unix.SYS_SOCKET, slices.Concat(
		[]bpf.Instruction{confine.LoadArgument(0)}, ifEqual(unix.AF_NETLINK, netlink...), []bpf.Instruction{confine.LoadNumber()})...)

	if !p.Image.HasUsers {
		rules = append(rules, oneUserRules(uint32(p.UID), isSupervised)...)
	}
	return rules
}
