package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A glob that ends in a slash selects folders. A file that arrives below such a folder is an
// arrival of the folder, which then waits for the settle time. Other changes only restart a wait
// that is under way. A file with a temporary name may be a part in the making, or just the trace of
// a visitor. A file that leaves is mostly cleaned up, and a call without it would spoil the result.

// quietFolderOf returns the outermost folder above a path that a rule selects, or "". It does not
// if the rule excludes the path, other than by !temporary.
func (w *subscriber) quietFolderOf(p string) (folder string, temporary bool) {
	for end := 1; w.hasFolders && end < len(p); end++ {
		if p[end] != '/' {
			continue
		}
		for i := range w.on {
			rule := &w.on[i]
			if anyMatches(rule.folders, p[:end+1]) && !anyMatches(rule.named, p[:end]) && !anyMatches(rule.named, p) {
				return p[:end], anyMatches(rule.temporary, p)
			}
		}
	}
	return "", false
}

// stirFolder records the arrival of the file at a path.
func (ev *txEvents) stirFolder(w *subscriber, p string) error {
	folder, temporary := w.quietFolderOf(p)
	switch {
	case folder == "":
		return nil
	case temporary:
		return ev.postpone(w, folder)
	}
	return ev.arriveAsUnit(w, folder)
}

// prolongFolder records that a file has left a path, which may be "".
func (ev *txEvents) prolongFolder(w *subscriber, p string) error {
	folder, _ := w.quietFolderOf(p)
	if folder == "" {
		return nil
	}
	return ev.postpone(w, folder)
}

// postpone restarts the settle time of a head whose first call is still to come.
func (ev *txEvents) postpone(w *subscriber, head string) error {
	waiting, err := ev.queue.settlingAt(w.name, head)
	if err != nil || waiting == nil {
		return err
	}
	return orElse(ev.noteProlonged(w, waiting), ev.arriveLike(w, head, &waiting.Event, 0))
}

// noteOpenWrites counts the writes to files that are still open, such as logs, as changes of their
// folders. It does not begin a wait, since each of these files arrives when it is closed.
func (ev *txEvents) noteOpenWrites(inodes []*inode) error {
	for i := range ev.triggers.list {
		w := &ev.triggers.list[i]
		if !w.hasFolders || ev.isOwn(w) {
			continue
		}

		for _, n := range inodes {
			if !n.data || n.gone || n.Nlink == 0 || n.Arrived == n.DataVersion {
				continue
			}
			p, err := ev.tree.path(n)
			if err != nil {
				return err
			}
			if folder, _ := w.quietFolderOf(p); folder != "" {
				if err := ev.postpone(w, folder); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// folderFor returns the quiet folder that arrives for an event which fs.Enqueue brings, or "".
func (ev *txEvents) folderFor(w *subscriber, e *fs.Event) string {
	if w == nil || e.Type != fs.EventArrive || w.matches(fs.EventArrive, e.Path) {
		return ""
	}
	if e.Pass != 0 && w.matches(fs.EventEvery, e.Path) {
		return ""
	}

	folder, _ := w.quietFolderOf(e.Path)
	if folder == "" || !ev.revised() {
		return ""
	}
	return folder
}

// enqueueFolder queues the arrival of a quiet folder in place of that of its file. It returns the
// invocation, or 0 if the folder needs none. That is so for a pass if an arrival of the folder is
// settling, unless that may be skipped as a repetition.
func (ev *txEvents) enqueueFolder(w *subscriber, folder string, op *fs.Enqueue) (fs.InvocationID, error) {
	if op.Event.Pass != 0 {
		if stands, err := ev.hasStandIn(w, folder); stands || err != nil {
			return 0, err
		}
	}

	n, _, err := ev.find(folder)
	if err != nil {
		return 0, err
	}
	if handled, err := ev.queue.isHandled(op, n); handled || err != nil {
		return 0, err
	}

	settlesFrom := int64(0)
	if op.Event.Pass > fs.PassOfOne {
		settlesFrom = op.Event.PassBegan()
	}
	id := ev.c.NextInvocation
	if err := ev.arriveLike(w, folder, &op.Event, settlesFrom); err != nil || ev.c.NextInvocation == id {
		return 0, err
	}
	return id, nil
}

// hasStandIn reports whether an arrival of a folder is settling that will get a call.
func (ev *txEvents) hasStandIn(w *subscriber, folder string) (bool, error) {
	waiting, err := ev.queue.settlingAt(w.name, folder)
	if waiting == nil || err != nil {
		return false, err
	}
	rep, err := RepetitionOf(ev.v, w.name, waiting.ID, true)
	return rep.Call == 0, err
}

func selectsFolders(g glob) bool { return strings.HasSuffix(g.pattern, "/") }
