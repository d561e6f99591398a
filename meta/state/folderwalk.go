package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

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
		return slices.ContainsFunc(p.globs, func(g glob) bool { return Within(dir, g.dir) })
	})
}
