package worker

import "golang.org/x/sys/unix"

// archRules returns the rules for system calls specific to this architecture. Numbers of the x32
// ABI have an extra high bit, so they match no rule.
func archRules() []rule {
	return []rule{
		{nr: unix.SYS_EPOLL_WAIT, verb: ruleAllow},
		{nr: unix.SYS_OPEN, verb: ruleDeny},
		{nr: unix.SYS_STAT, verb: ruleDeny},
		{nr: unix.SYS_LSTAT, verb: ruleDeny},
		{nr: unix.SYS_READLINK, verb: ruleDeny},
		{nr: unix.SYS_ACCESS, verb: ruleDeny},
		{nr: unix.SYS_ARCH_PRCTL, verb: ruleNoSys},
	}
}

// largeFileFlag is the kernel's O_LARGEFILE, which code that was translated from C passes.
const largeFileFlag = 0x8000

// archCompiledRules returns the part of compiledRules that is specific to this architecture.
func archCompiledRules() []rule {
	const archSetFS = 0x1002
	return []rule{
		{unix.SYS_ARCH_PRCTL, ruleEqual, 0, archSetFS},
		{unix.SYS_OPEN, ruleOnly, 1, readFlags},
	}
}
