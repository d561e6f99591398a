package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// OutcomesOf visits the files that a trigger's rules select, depth first and in the order of their
// names. It then visits the other files for which the trigger has a record or an event, such as
// those that it has moved away. r must be a snapshot.
//
// It keeps 8 bytes for each file, and 16 for each queued event. Errors: KindNotFound if the trigger
// has no live version, KindInvalid if it has no rule for arrivals, and those of visit.
func OutcomesOf(r kv.Reader, trigger string, visit func(*fs.Outcome) error) error {
	withArrivals := false
	list, err := auditedFunctions(r, func(tr *fs.Trigger) bool {
		withArrivals = withArrivals || tr.Name == trigger && hasArrivals(tr)
		return tr.Name == trigger
	})
	switch {
	case err != nil:
		return err
	case len(list) == 0:
		return fs.E("files", fs.KindNotFound, "trigger "+trigger, nil)
	case !withArrivals:
		return fs.Errorf("files", fs.KindInvalid, trigger, "only the arrivals of files are recorded, and none "+
			"of its rules has ready, arrive or a schedule with globs; see `wakefs function logs`")
	}

	w := fileWalk{judge: judge{r, new(QueueIndex)}, f: &list[0], visit: visit}
	return wrapErr("files", trigger, w.run())
}

// A fileWalk is the state of OutcomesOf.
type fileWalk struct {
	judge
	f     *audited
	visit func(*fs.Outcome) error
	seen  []fs.Ino

	// The folder of the last file outside the rules. Such files are mostly together.
	lastFolder fs.Ino
	lastPath   string
}

func (w *fileWalk) run() error {
	if err := w.queue.update(w.r); err != nil {
		return err
	}
	root, err := getInode(w.r, fs.RootIno)
	if err != nil {
		return err
	}
	if err := w.descend(nil, root, "/"); err != nil {
		return err
	}

	if err := w.visitRecorded(); err != nil {
		return err
	}
	return w.visitQueued()
}

func (w *fileWalk) descend(parent *place, dir *inode, path string) error {
	in, err := w.enter(w.f, parent, dir, path)
	if err != nil {
		return err
	}

	return w.eachEntry(dir.Ino, func(name string, e *entry) error {
		p := below(path, name)
		selected := e.Type == fs.ModeRegular && w.f.selectsFile(p) || e.Type == fs.ModeDir && w.f.selectsFolder(p)
		hasMore := e.Type == fs.ModeDir && w.f.maySelectBelow(p)
		if !selected && !hasMore {
			return nil
		}

		n, err := getInode(w.r, e.Ino)
		if err != nil {
			return dangling(err, e.Ino)
		}
		if selected {
			err = w.report(&in, n, p)
		}
		if err != nil || !hasMore {
			return err
		}
		return w.descend(&in, n, p)
	})
}

func (w *fileWalk) report(in *place, n *inode, path string) error {
	w.seen = append(w.seen, n.Ino)
	c, err := w.candidateOf(n, path)
	if err != nil {
		return err
	}

	o, err := w.outcomeOf(w.f, in, &c)
	if err != nil || o.State == "" {
		return err
	}
	return w.visit(&o)
}

// unseen returns a test for the inodes that have not been reported so far.
func (w *fileWalk) unseen() func(fs.Ino) bool {
	slices.Sort(w.seen)
	count := len(w.seen)
	return func(ino fs.Ino) bool {
		_, found := slices.BinarySearch(w.seen[:count], ino)
		return !found
	}
}

func (w *fileWalk) visitRecorded() error {
	if w.f.id == 0 {
		return nil
	}

	isUnseen := w.unseen()
	return scan(w.r, []byte{tagOutcome}, tagEnd(tagOutcome), false, func(k, v []byte) (bool, error) {
		ino := fs.Ino(number(k))
		if !isUnseen(ino) {
			return true, nil
		}

		var list outcomes
		if err := parse(k, v, list.decode); err != nil || list.of(w.f.id) == nil {
			return true, err
		}
		return true, w.reportOutside(ino)
	})
}

func (w *fileWalk) visitQueued() error {
	isUnseen := w.unseen()
	last := fs.Ino(0)
	for _, q := range w.queue.queued {
		if q.ino != last && isUnseen(q.ino) {
			if err := w.reportOutside(q.ino); err != nil {
				return err
			}
		}
		last = q.ino
	}
	return nil
}

// reportOutside reports an inode that no rule selects, if it still has a name.
func (w *fileWalk) reportOutside(ino fs.Ino) error {
	n, err := getInode(w.r, ino)
	if err != nil || n.Nlink == 0 {
		return unlessNotFound(err)
	}

	if n.Parent != w.lastFolder {
		if w.lastPath, err = Path(w.r, n.Parent); err != nil {
			return err
		}
		w.lastFolder = n.Parent
	}
	return w.report(new(place), n, below(w.lastPath, n.Name))
}

// A FolderQuery selects files of one folder.
type FolderQuery struct {
	Folder string   // a clean, absolute path without symbolic links
	Names  []string // nil for all
	// Reader, unless it is nil, selects only the files that it may find and read. It also leaves out
	// that a function cannot see a file.
	Reader *fs.Cred
	// Heads adds the files in the same folder that need one of Names as a mate.
	Heads bool
}

// OutcomesIn visits what each trigger has made of some files, or quiet folders. r must be a
// snapshot. A folder or a name that does not exist is no error.
func OutcomesIn(r kv.Reader, queue *QueueIndex, q *FolderQuery, visit func(*fs.Outcome) error) error {
	functions, err := auditedFunctions(r, hasArrivals)
	if err != nil || len(functions) == 0 {
		return err
	}
	if err := queue.update(r); err != nil {
		return wrapErr("files", q.Folder, err)
	}

	w := folderWalk{judge: judge{r, queue}, q: q, functions: functions, visit: visit}
	return wrapErr("files", q.Folder, w.run())
}

// A folderWalk is the state of OutcomesIn.
type folderWalk struct {
	judge
	q         *FolderQuery
	functions []audited
	places    []place // the folder, as each of them sees it
	visit     func(*fs.Outcome) error
}

func (w *folderWalk) run() error {
	dir, err := w.resolve()
	if err != nil || dir == nil {
		return err
	}

	if w.q.Names == nil {
		if ok, err := w.mayRead(dir, MayRead); !ok {
			return err
		}
		return w.eachEntry(dir.Ino, w.report)
	}

	for _, name := range w.q.Names {
		var e entry
		found, err := load(w.r, keyName(nil, tagEntry, dir.Ino, name), e.decode)
		if err == nil && found {
			err = w.report(name, &e)
		}
		if err != nil {
			return err
		}
	}
	if !w.q.Heads {
		return nil
	}

	w.functions, w.places = w.withMates()
	if len(w.functions) == 0 {
		return nil
	}
	return w.eachEntry(dir.Ino, w.reportHead)
}

// withMates returns the functions that need mates, and their places.
func (w *folderWalk) withMates() (functions []audited, places []place) {
	for i := range w.functions {
		if len(w.functions[i].needs) > 0 {
			functions = append(functions, w.functions[i])
			places = append(places, w.places[i])
		}
	}
	return functions, places
}

// reportHead reports an entry for each function by which it needs one of the query's names.
func (w *folderWalk) reportHead(name string, e *entry) error {
	for i := range w.functions {
		f := &w.functions[i]
		isNeeded := func(n need) bool {
			mate := f.matePath(n, below(w.q.Folder, name))
			return dirOf(mate) == w.q.Folder && baseOf(mate) != name && slices.Contains(w.q.Names, baseOf(mate))
		}
		if !slices.ContainsFunc(f.needs, isNeeded) {
			continue
		}

		one := *w
		one.functions = w.functions[i : i+1]
		one.places = w.places[i : i+1]
		if err := one.report(name, e); err != nil {
			return err
		}
	}
	return nil
}

// resolve walks to the folder, and sets its places. It returns nil if the reader finds none.
func (w *folderWalk) resolve() (*inode, error) {
	w.places = make([]place, len(w.functions))
	ino, path, rest := fs.RootIno, "/", strings.TrimPrefix(w.q.Folder, "/")
	for {
		dir, err := getInode(w.r, ino)
		if err != nil {
			return nil, dangling(err, ino)
		}
		if ok, err := w.mayRead(dir, MayExec); !ok {
			return nil, err
		}

		for i := range w.places {
			parent := &w.places[i]
			if ino == fs.RootIno {
				parent = nil
			}
			if w.places[i], err = w.enter(&w.functions[i], parent, dir, path); err != nil {
				return nil, err
			}
		}
		if rest == "" {
			return dir, nil
		}

		var name string
		name, rest, _ = strings.Cut(rest, "/")
		var e entry
		if found, err := load(w.r, keyName(nil, tagEntry, ino, name), e.decode); !found || e.Type != fs.ModeDir {
			return nil, err
		}
		ino = e.Ino
		path = below(path, name)
	}
}

func (w *folderWalk) mayRead(n *inode, mask uint32) (bool, error) {
	if w.q.Reader == nil {
		return true, nil
	}
	return w.permits(w.q.Reader, n, mask)
}

func (w *folderWalk) report(name string, e *entry) error {
	if e.Type != fs.ModeRegular && e.Type != fs.ModeDir {
		return nil
	}
	n, err := getInode(w.r, e.Ino)
	if err != nil {
		return dangling(err, e.Ino)
	}
	if ok, err := w.mayRead(n, MayRead); !ok {
		return err
	}
	c, err := w.candidateOf(n, below(w.q.Folder, name))
	if err != nil {
		return err
	}

	for i := range w.functions {
		o, err := w.outcomeOf(&w.functions[i], &w.places[i], &c)
		isShown := o.State != "" && (w.q.Reader == nil || o.Cause != fs.CauseHidden)
		if err == nil && isShown {
			err = w.visit(&o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AsideOf returns the other folders into which the triggers that watch a folder have lately moved
// rejected files, sorted.
func AsideOf(r kv.Reader, folder string) (list []string, err error) {
	functions, err := auditedFunctions(r, hasArrivals)
	if err != nil {
		return nil, err
	}

	for i := range functions {
		f := &functions[i]
		for _, dir := range f.aside {
			if dir == 0 || !f.watchesFolder(folder) {
				break
			}
			p, err := Path(r, dir)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return nil, err
			}
			if err == nil && p != folder {
				list = append(list, p)
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list), nil
}

// watchesFolder reports whether a folder is that of one of the trigger's globs, or lies below it.
func (w *subscriber) watchesFolder(dir string) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool {
		return slices.ContainsFunc(p.globs, func(g glob) bool { return isBelow(dir, g.dir) })
	})
}
