package sandboxinit

import (
	"fmt"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Without Image.HasUsers, a container has one user. What an entry script does to get to another
// succeeds, and changes nothing. Many such scripts start themselves again until they are no longer
// root, so the init process counts the programs in a row that ask for another user.

// userCalls change the real user of a process, which is their first argument.
var userCalls = []uint32{unix.SYS_SETUID, unix.SYS_SETREUID, unix.SYS_SETRESUID}

// maxUserChanges is how many programs may ask, each started by the one before. With real users, the
// first would lose the right to ask.
const maxUserChanges = 8

func oneUserRules(own uint32, isSupervised bool) (rules []bpf.Instruction) {
	onChange := skipCall
	if isSupervised {
		onChange = bpf.RetConstant{Val: unix.SECCOMP_RET_USER_NOTIF}
	}
	for _, call := range userCalls {
		rules = append(rules, ifEqual(call, append(ifArgument(0, skipCall, own, NoID), onChange)...)...)
	}

	skipped := []uint32{unix.SYS_SETGID, unix.SYS_SETREGID, unix.SYS_SETRESGID, unix.SYS_SETGROUPS}
	for _, c := range chownCalls {
		skipped = append(skipped, c.number)
	}
	for _, call := range skipped {
		rules = append(rules, ifEqual(call, skipCall)...)
	}
	return rules
}

// userChanges has the last change of each process.
type userChanges map[processKey]userChange

// A processKey tells apart the processes that have had one ID.
type processKey struct {
	id      int
	started uint64
}

type userChange struct {
	stack uint64 // see process
	count int    // of the programs that have asked, in this process and its ancestors
}

// add records that a thread asks for another user, and returns the count.
func (all userChanges) add(thread int) int {
	const maxProcesses, maxAncestors = 4096, 1024

	var line []process // the caller and its ancestors
	for id := processOf(thread); id > 1 && len(line) < maxAncestors; {
		p, ok := readProcess(fmt.Sprintf("/proc/%d/stat", id))
		if !ok {
			break
		}
		line, id = append(line, p), p.parent
	}
	if line == nil {
		return 0
	}

	var last userChange
	if i := slices.IndexFunc(line, func(p process) bool { return all[p.key()].count > 0 }); i >= 0 {
		last = all[line[i].key()]
	}
	if last.stack != line[0].stack { // one program may ask many times, as in each of its threads
		last = userChange{line[0].stack, last.count + 1}
	}

	if len(all) == maxProcesses {
		clear(all)
	}
	all[line[0].key()] = last
	return last.count
}

// changeUser ends the job if it keeps changing its user.
func (s *supervisor) changeUser(n *notification) {
	if s.changes.add(int(n.pid)) > maxUserChanges {
		s.keepsChangingUser.Store(true)
		signalAll(unix.SIGKILL)
	}
}
