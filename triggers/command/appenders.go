package command

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
)

// A server that has appended to a result may append more at any time, so the end of a container
// must not kill it (sandboxinit/containerend.go). Only the view sees which process opens a file.

// appenders has the results that each process of a container, or a descendant of it, has opened for
// appending.
type appenders struct {
	byProcess map[int][]*node
	pruneAt   int // the length from which the processes that have ended are forgotten
}

// maxAppended is how many results are remembered for a process. Only two can be its logs.
const maxAppended = 3

// noteAppender is for a thread that has opened a file for appending.
func (v *view) noteAppender(thread uint32, n *node) {
	if !v.typed.isInImage() || script.IsNamedAsLog(n.path()) || v.layers.InState(n.path()) {
		return
	}

	a := &v.appenders
	if len(a.byProcess) >= a.pruneAt {
		live := map[int][]*node{}
		for id, files := range a.byProcess {
			if process, _ := v.lineage(id); process != 0 {
				live[id] = files
			}
		}
		a.byProcess, a.pruneAt = live, 2*len(live)+1000
	}

	for id, parent := v.lineage(int(thread)); id > 1; id, parent = v.lineage(parent) {
		files := slices.DeleteFunc(a.byProcess[id], func(old *node) bool { return old == n || old.path() == "" })
		a.byProcess[id] = append(files[max(0, len(files)+1-maxAppended):], n)
	}
}

// appendedBy returns a result to which one of the servers has appended, or "".
func (v *view) appendedBy(q *sandboxinit.AppendQuery) string {
	for _, id := range q.Servers {
		for _, n := range v.appenders.byProcess[id] {
			if n.path() != "" && !slices.Contains(q.Logs, n.id) {
				return n.path()
			}
		}
	}
	return ""
}

// lineage returns the IDs of a thread's process and of its parent, or zeros if it has ended.
func (p *Process) lineage(thread int) (process, parent int) {
	<-p.hasDirs
	if p.dirs == nil {
		return 0, 0
	}

	status, _ := os.ReadFile(fmt.Sprintf("/proc/self/fd/%d/%d/status", p.dirs[0], thread))
	for field, id := range map[string]*int{"\nTgid:": &process, "\nPPid:": &parent} {
		_, value, _ := strings.Cut(string(status), field)
		_, _ = fmt.Sscan(value, id) // it stays 0 without the file
	}
	return process, parent
}
