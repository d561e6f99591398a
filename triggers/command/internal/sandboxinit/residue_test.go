package sandboxinit

import (
	"embed"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"
)

//go:embed seccomp*.go
var filterSource embed.FS

// considered says, for each system call that the filter allows, why the next program of a kept
// sandbox cannot find what the call has done.
var considered = map[string]string{
	"It changes nothing.": `read readv pread64 preadv preadv2 lseek fstat newfstatat statx statfs fstatfs faccessat faccessat2
		getdents64 getcwd readlinkat getxattr lgetxattr fgetxattr listxattr llistxattr flistxattr mincore get_mempolicy getpid
		getppid gettid getuid geteuid getgid getegid getresuid getresgid getgroups getpgid getsid capget rt_sigpending
		clock_gettime clock_getres clock_nanosleep nanosleep gettimeofday times getitimer ppoll pselect6 getsockname getpeername
		getsockopt sched_yield sched_getaffinity sched_getparam sched_getscheduler sched_get_priority_max
		sched_get_priority_min getpriority getcpu getrlimit getrusage sysinfo uname getrandom sched_getattr
		sched_rr_get_interval ioprio_get stat lstat access getdents readlink getpgrp pause time poll select capset ioprio_set`,

	"Only /tmp and the view can be changed. The residue has /tmp, and the view is replaced.": `write writev pwrite64 pwritev
		pwritev2 openat mkdirat unlinkat renameat renameat2 linkat symlinkat mknodat fchmod fchmodat fchmodat2 fchown fchownat
		utimensat truncate ftruncate fallocate fsync fdatasync sync_file_range sendfile copy_file_range ioctl setxattr lsetxattr
		fsetxattr removexattr lremovexattr fremovexattr msync open creat mkdir rmdir unlink rename link symlink mknod chmod
		chown lchown utime utimes futimesat`,

	"It only fills or empties the cache of the machine's files, which all sandboxes share.": `fadvise64 readahead`,

	"It ends with the process, and none is left.": `chdir fchdir umask mmap munmap mprotect mremap madvise brk mlock mlock2
		mlockall munlock munlockall membarrier execve execveat exit exit_group wait4 waitid futex set_tid_address set_robust_list
		rseq prctl seccomp setpgid setsid setuid setgid setreuid setregid setresuid setresgid setfsuid setfsgid setgroups
		rt_sigaction rt_sigprocmask rt_sigreturn rt_sigsuspend rt_sigtimedwait sigaltstack restart_syscall setitimer
		timer_create timer_settime timer_gettime timer_getoverrun timer_delete setrlimit clone fork vfork arch_prctl alarm`,

	"It ends with a descriptor. Only a socket can keep one without a process, and the residue counts those.": `close
		close_range flock fcntl dup dup2 dup3 pipe pipe2 signalfd4 timerfd_create timerfd_settime timerfd_gettime epoll_create
		epoll_create1 epoll_ctl epoll_wait epoll_pwait epoll_pwait2 eventfd eventfd2 socket socketpair bind listen accept accept4
		connect shutdown setsockopt sendto recvfrom sendmsg recvmsg sendmmsg recvmmsg`,

	"The init process and a warm parent end or ignore it, and a child inherits no signal.": `kill tkill tgkill
		rt_sigqueueinfo rt_tgsigqueueinfo`,

	"It can change the init process or a warm parent. The inheritance has that, and the node the policy.": `prlimit64
		setpriority sched_setaffinity sched_setscheduler sched_setparam sched_setattr`,
}

func TestEachCallIsConsidered(t *testing.T) {
	var known []string
	for _, calls := range considered {
		known = append(known, strings.Fields(strings.ToUpper(calls))...)
	}

	refused := regexp.MustCompile(`(?s)var privilegedCalls = .*?\n}`)
	files, err := fs.Glob(filterSource, "*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := filterSource.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`unix\.SYS_(\w+)`).FindAllSubmatch(refused.ReplaceAll(source, nil), -1) {
			found++
			if !slices.Contains(known, string(match[1])) {
				t.Errorf("%s allows %s; find out what that can leave behind, extend the residue, and add it here", name, match[1])
			}
		}
	}
	if found < len(allowedCalls)+len(archCalls) {
		t.Errorf("only %d calls were found in the source", found)
	}
}
