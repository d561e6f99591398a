package state

import (
	"bytes"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// OutcomesOf visits the files that a trigger's rules select, depth first and in the order of their
// names. It then visits the other files for which the trigger has a record or an event, such as
// those that it has moved away, its lost versions and its strays. r must be a snapshot.
//
// It keeps 8 bytes for each file, 24 for each queued event, and maxFound. Errors: KindNotFound if
// the trigger has no live version, KindInvalid if it has no rule for arrivals, and those of visit.
func OutcomesOf(r kv.Reader, trigger string, visit func(*fs.Outcome) error) error {
	withArrivals := false
	list, err := auditedFunctions(r, func(tr *fs.Trigger) bool {
		withArrivals = withArrivals || (tr.Name == trigger && hasArrivals(tr))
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

	w := fileWalk{judge: judge{r, new(QueueIndex)}, f: &list[0], visit: visit, linked: make(map[fs.Ino]bool)}
	return wrapErr("files", trigger, w.run())
}

// A fileWalk is the state of OutcomesOf.
type fileWalk struct {
	judge
	f     *audited
	visit func(*fs.Outcome) error
	seen  []fs.Ino
	// linked has the files with several names, once those outside the rules have been visited.
	linked map[fs.Ino]bool

	found      []foundFile
	foundBytes int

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
	if err := w.visitQueued(); err != nil {
		return err
	}
	if err := w.flush(); err != nil {
		return err
	}

	lost := slices.Concat(slices.Collect(maps.Values(w.queue.lost))...)
	slices.Sort(lost)
	if err := w.visitLost(w.f, lost, func(*fs.Invocation) bool { return true }, w.visit); err != nil {
		return err
	}
	return w.visitStrays()
}

func (w *fileWalk) descend(parent *place, dir *inode, path string) error {
	in, err := w.enter(w.f, parent, dir, path)
	if err != nil {
		return err
	}

	return w.eachEntry(dir.Ino, func(name string, e *entry) error {
		p := below(path, name)
		selected := (e.Type == fs.ModeRegular && w.f.selectsFile(p)) || (e.Type == fs.ModeDir && w.f.selectsFolder(p))
		hasMore := e.Type == fs.ModeDir && w.f.maySelectBelow(p)
		if selected {
			if err := w.report(&in, e.Ino, p); err != nil {
				return err
			}
		}
		if !hasMore {
			return nil
		}

		n, err := getInode(w.r, e.Ino)
		if err != nil {
			return dangling(err, e.Ino)
		}
		return w.descend(&in, n, p)
	})
}

// A foundFile is one whose records have yet to be read. in is nil if no rule selects it.
type foundFile struct {
	in   *place
	ino  fs.Ino
	path string
}

// The files that are read together take about maxFound bytes, each its path and perFound.
const maxFound, perFound = 16 << 20, 512

// report visits a file, after those that were reported before.
func (w *fileWalk) report(in *place, ino fs.Ino, path string) error {
	w.seen = append(w.seen, ino)
	w.found = append(w.found, foundFile{in, ino, path})
	w.foundBytes += perFound + len(path)
	if w.foundBytes < maxFound {
		return nil
	}
	return w.flush()
}

// flush visits the files that have been reported.
func (w *fileWalk) flush() error {
	records, err := w.readFound()
	for i := 0; i < len(w.found) && err == nil; i++ {
		err = w.visitFound(&w.found[i], records[w.found[i].ino])
	}

	w.found, w.foundBytes = w.found[:0], 0
	return err
}

// readFound returns the inodes of the files that have been reported, with the function's outcomes.
func (w *fileWalk) readFound() (map[fs.Ino]*candidate, error) {
	inodes := make([]fs.Ino, len(w.found))
	for i := range w.found {
		inodes[i] = w.found[i].ino
	}
	slices.Sort(inodes)

	records := make(map[fs.Ino]*candidate, len(inodes))
	err := readEach(w.r, tagInode, inodes, func(ino fs.Ino, k, v []byte) error {
		records[ino] = &candidate{n: new(inode)}
		return parse(k, bytes.Clone(v), records[ino].n.decode)
	})
	if err != nil {
		return nil, err
	}

	return records, readEach(w.r, tagOutcome, inodes, func(ino fs.Ino, k, v []byte) error {
		var list outcomes
		err := parse(k, v, list.decode)
		if records[ino] != nil {
			records[ino].outcomes = slices.DeleteFunc(list, func(o outcome) bool { return o.ledger != w.f.id })
		}
		return err
	})
}

func (w *fileWalk) visitFound(f *foundFile, c *candidate) (err error) {
	switch {
	case f.in != nil && c == nil:
		return dangling(fs.KindNotFound, f.ino)
	case f.in != nil:
		c.path, c.selected = f.path, true
	case c == nil || c.n.Nlink == 0:
		return nil
	case c.n.hasLinks():
		return w.visitLinks(c, true)
	default:
		f.in, c.selected = new(place), false
		if c.path, err = w.pathOutside(nameIn{c.n.Parent, c.n.Name}); err != nil {
			return err
		}
	}

	if err := w.visitName(f.in, c); err != nil || !c.n.hasLinks() {
		return err
	}
	return w.visitLinks(c, false)
}

// visitName visits a file at c.path. It leaves the strays to visitStrays.
func (w *fileWalk) visitName(in *place, c *candidate) (err error) {
	if c.events, err = w.eventsOf(c.n, c.path); err != nil {
		return err
	}

	o, err := w.outcomeOf(w.f, in, c)
	if err != nil || o.State == "" || (o.Stray != nil && o.Outside) {
		return err
	}
	return w.visit(&o)
}

// visitLinks visits the names of a file that no rule selects, and that have an entry of their own.
// With newest, it also visits the file's newest name.
func (w *fileWalk) visitLinks(c *candidate, newest bool) error {
	if w.linked[c.n.Ino] {
		return nil
	}
	w.linked[c.n.Ino] = true

	return eachLink(w.r, c.n, func(at nameIn) (err error) {
		hasEntry := slices.ContainsFunc(c.outcomes, func(o outcome) bool { return o.link == at.link() })
		if !hasEntry && !(newest && at == nameIn{c.n.Parent, c.n.Name}) {
			return nil
		}

		other := candidate{n: c.n, outcomes: c.outcomes}
		if other.path, err = w.pathOutside(at); err != nil || w.f.selects(c.n, other.path) {
			return err
		}
		return w.visitName(new(place), &other)
	})
}

// visitStrays visits the files that have nearly woken the function.
func (w *fileWalk) visitStrays() error {
	prefix := fs.StrayNote(w.f.name, "")
	return scanNotesFrom(w.r, prefix, func(k, _ []byte) (bool, error) {
		p := string(k[1+len(prefix):])
		_, ino, err := entryAt(w.r, p)
		if err != nil || ino == 0 {
			return true, err
		}
		n, err := getInode(w.r, ino)
		if err != nil {
			return false, dangling(err, ino)
		}
		c, err := w.candidateOf(n, p)
		if err != nil {
			return false, err
		}

		o, err := w.outcomeOf(w.f, new(place), &c)
		if err != nil || o.Stray == nil || !o.Outside {
			return true, err
		}
		return true, w.visit(&o)
	})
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
		if err := parse(k, v, list.decode); err != nil || list.count(w.f.id) == 0 {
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
func (w *fileWalk) reportOutside(ino fs.Ino) error { return w.report(nil, ino, "") }

// pathOutside returns the path of one of its names.
func (w *fileWalk) pathOutside(at nameIn) (path string, err error) {
	if at.dir != w.lastFolder {
		if w.lastPath, err = Path(w.r, at.dir); err != nil {
			return "", err
		}
		w.lastFolder = at.dir
	}
	return below(w.lastPath, at.name), nil
}

// maxGap is how many inode numbers a scan passes over, rather than to seek.
const maxGap = 128

// readEach visits the records with a tag that some sorted inodes have. A seek takes as long as
// hundreds of steps, so it scans across those that are close together.
func readEach(r kv.Reader, tag byte, inodes []fs.Ino, visit func(ino fs.Ino, k, v []byte) error) error {
	for len(inodes) > 0 {
		end := 1
		for end < len(inodes) && inodes[end]-inodes[end-1] <= maxGap {
			end++
		}
		run := inodes[:end]
		inodes = inodes[end:]

		err := scan(r, key1(nil, tag, run[0]), key1(nil, tag, run[end-1]+1), false, func(k, v []byte) (bool, error) {
			ino := fs.Ino(number(k))
			if _, isWanted := slices.BinarySearch(run, ino); !isWanted {
				return true, nil
			}
			return true, visit(ino, k, v)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
