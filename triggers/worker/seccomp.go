package worker

import (
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// The seccomp filter is assembled here, because the library for that returns its default action
// after the first group of rules.

// rule is the filter's action for one system call.
type rule struct {
	nr   uint32
	verb ruleVerb
	arg  uint32 // the argument that the verb tests, if any
	val  uint32 // the value of its low 32 bits, or a mask
}

type ruleVerb uint8

const (
	ruleAllow   ruleVerb = iota
	ruleDeny             // fail with EACCES
	ruleNoSys            // fail with ENOSYS
	ruleEqual            // allow if the argument is val, else fail with EPERM
	ruleAtMost           // allow if the argument is at most val, else fail with EPERM
	ruleNotIf            // fail with EPERM if the argument is val, else go on to the next rules
	ruleNotWith          // likewise if a bit of val is set in the argument
	ruleZero             // allow if no bit of val is set in the argument, else kill
	ruleSet              // allow if all bits of val are set in the argument, else kill
	ruleOnly             // allow if the argument has only bits of val, else go on to the next rules
)

// rules allows what the Go runtime and an already open socket need: non-executable memory, threads
// but not processes, clocks, and signals to the process itself. Opening a file fails with an error,
// because some packages try to (for time zones). Any other system call kills the process.
func rules() []rule {
	all := func(verb ruleVerb, nrs ...uint32) (rs []rule) {
		for _, nr := range nrs {
			rs = append(rs, rule{nr: nr, verb: verb})
		}
		return rs
	}
	pid := uint32(unix.Getpid())
	rs := all(ruleAllow,
		unix.SYS_READ, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_EPOLL_PWAIT, unix.SYS_CLOCK_GETTIME,
		unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_SCHED_YIELD, unix.SYS_SCHED_GETAFFINITY,
		unix.SYS_MUNMAP, unix.SYS_MADVISE, unix.SYS_MINCORE, unix.SYS_BRK, unix.SYS_MREMAP,
		unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_SIGALTSTACK,
		unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_GETRANDOM, unix.SYS_GETTIMEOFDAY, unix.SYS_RESTART_SYSCALL,
		unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ, unix.SYS_SET_TID_ADDRESS, unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
		unix.SYS_CLOSE, unix.SYS_GETRUSAGE, unix.SYS_GETCPU, unix.SYS_EPOLL_CTL,
	)
	rs = append(rs,
		rule{unix.SYS_MMAP, ruleZero, 2, unix.PROT_EXEC},
		rule{unix.SYS_MPROTECT, ruleZero, 2, unix.PROT_EXEC},
		rule{unix.SYS_CLONE, ruleSet, 0, unix.CLONE_THREAD | unix.CLONE_VM | unix.CLONE_SIGHAND},
		rule{unix.SYS_TGKILL, ruleEqual, 0, pid},
		rule{unix.SYS_PRLIMIT64, ruleEqual, 0, 0},
		// The runtime names its mappings.
		rule{unix.SYS_PRCTL, ruleEqual, 0, unix.PR_SET_VMA},
	)
	rs = append(rs, all(ruleNoSys, unix.SYS_CLONE3, unix.SYS_MEMBARRIER)...)
	rs = append(rs, all(ruleDeny, unix.SYS_OPENAT, unix.SYS_NEWFSTATAT, unix.SYS_READLINKAT, unix.SYS_FSTAT,
		unix.SYS_FCNTL, unix.SYS_UNAME, unix.SYS_FACCESSAT, unix.SYS_GETCWD, unix.SYS_STATX)...)
	return append(rs, archRules()...)
}

// compiledRules precede the others for a compiled function. They let it start, once: it can neither
// open nor create another file to execute.
func compiledRules() []rule {
	return append([]rule{
		{unix.SYS_EXECVEAT, ruleEqual, 0, fdExecutable},
		{unix.SYS_FCNTL, ruleAtMost, 1, unix.F_GETFL},
		{nr: unix.SYS_EPOLL_CREATE1, verb: ruleAllow},
		{nr: unix.SYS_EVENTFD2, verb: ruleAllow},
		// No limit counts shared memory.
		{unix.SYS_MMAP, ruleNotWith, 3, unix.MAP_SHARED},
		// A library that probes for executable memory, such as wazero, can do without it.
		{unix.SYS_MMAP, ruleNotWith, 2, unix.PROT_EXEC},
		{unix.SYS_MPROTECT, ruleNotWith, 2, unix.PROT_EXEC},
		// Its root directory has only randomDevice, and is its working directory.
		{unix.SYS_OPENAT, ruleOnly, 2, readFlags},
		{nr: unix.SYS_GETCWD, verb: ruleAllow},
		// That signal would cancel the one which stops it between calls.
		{unix.SYS_TGKILL, ruleNotIf, 2, uint32(unix.SIGCONT)},
	}, archCompiledRules()...)
}

// readFlags are the flags with which a compiled function may open a file.
const readFlags = unix.O_RDONLY | unix.O_CLOEXEC | unix.O_NOFOLLOW | largeFileFlag

// filter assembles the BPF program. Each rule is a block of its own, so all jumps are short. The
// libraries of a compiled function may probe for what they would like to use, so its other calls
// fail instead of killing it.
func filter(compiled bool) []bpf.Instruction {
	const errno = uint32(unix.SECCOMP_RET_ERRNO)
	verdict := func(v uint32) bpf.Instruction { return bpf.RetConstant{Val: v} }
	kill := verdict(unix.SECCOMP_RET_KILL_PROCESS)
	allow := verdict(unix.SECCOMP_RET_ALLOW)
	refuse := verdict(errno | uint32(unix.EPERM))
	all, otherwise := rules(), kill
	if compiled {
		all, otherwise = append(compiledRules(), all...), refuse
	}

	var program []bpf.Instruction
	for _, r := range all {
		var block []bpf.Instruction
		load := confine.LoadArgument(r.arg)
		switch r.verb {
		case ruleAllow:
			block = []bpf.Instruction{allow}
		case ruleDeny:
			block = []bpf.Instruction{verdict(errno | uint32(unix.EACCES))}
		case ruleNoSys:
			block = []bpf.Instruction{verdict(errno | uint32(unix.ENOSYS))}
		case ruleEqual:
			block = []bpf.Instruction{load, bpf.JumpIf{Cond: bpf.JumpEqual, Val: r.val, SkipFalse: 1}, allow, refuse}
		case ruleAtMost:
			block = []bpf.Instruction{load, bpf.JumpIf{Cond: bpf.JumpLessOrEqual, Val: r.val, SkipFalse: 1}, allow, refuse}
		case ruleNotIf:
			block = []bpf.Instruction{load,
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: r.val, SkipFalse: 1}, refuse, confine.LoadNumber()}
		case ruleNotWith:
			block = []bpf.Instruction{load,
				bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: r.val, SkipFalse: 1}, refuse, confine.LoadNumber()}
		case ruleOnly:
			block = []bpf.Instruction{load,
				bpf.JumpIf{Cond: bpf.JumpBitsNotSet, Val: ^r.val, SkipFalse: 1}, allow, confine.LoadNumber()}
		case ruleZero:
			block = []bpf.Instruction{load,
				bpf.JumpIf{Cond: bpf.JumpBitsNotSet, Val: r.val, SkipFalse: 1}, allow, kill}
		case ruleSet:
			block = []bpf.Instruction{load, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: r.val},
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: r.val, SkipFalse: 1}, allow, kill}
		}
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: r.nr, SkipFalse: uint8(len(block))})
		program = append(program, block...)
	}
	return append(program, otherwise)
}
