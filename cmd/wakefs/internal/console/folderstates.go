package console

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The states of a folder's files are not in the page that the browser loads, so that it costs no
// more for them. They come with its event stream, which a hidden page closes. The stream renders
// the page up to once a second, but asks for the states only at the pace that their cost allows.

// The longest times between two queries: while a file of the page waits, and otherwise.
const maxIdleWaiting, maxIdle = 2 * time.Second, 8 * time.Second

// folderStates is what a stream knows about the files of its folder.
type folderStates struct {
	rows  rowStates
	aside asideStates
}

// asideStates are the result of the last query about the files that were moved aside.
type asideStates struct {
	pace
	folders []asideFolder
	version fs.Version // of the page's folder, which changes with each move
	begun   time.Time
	err     error
}

func (s *asideStates) update(r *request, d *folderData) {
	isCurrent := s.err == nil && r.isSettled(s.begun)
	if !d.Watched || isCurrent || !s.ready(s.version != d.Attr.Version) {
		return
	}

	s.begun = time.Now()
	folders, err := r.asideOf(d.Path)
	s.ended(s.begun, !slices.Equal(folders, s.folders), maxIdle)
	s.folders, s.version, s.err = folders, d.Attr.Version, err
}

// An attention is the line beside the title.
type attention struct {
	Files    int  // that need a person
	Counting bool // there may be more
	Aside    []asideFolder
	Err      error
}

// addStates gives the rows their states, and counts the files that need a person.
func (d *folderData) addStates(r *request, s *folderStates) {
	functions, _ := r.allFunctions() // the folder is worth showing without them
	if len(functions) == 0 {
		return
	}

	news := s.rows.update(r, d)
	hasStates := false
	for _, row := range d.Rows {
		o, ok := s.rows.outcomes[row.Name]
		if !ok || s.rows.stamps[row.Name] != stampOf(row.Attr) {
			continue
		}
		row.Outcome, hasStates = &o, true
		if o.State.NeedsPerson() {
			d.Attention.Files++
		}
	}
	s.aside.update(r, d)
	d.Attention.Aside = s.aside.folders
	d.Attention.Err = cmp.Or(s.rows.err, s.aside.err)

	isAllOnPage := !d.Unsorted && len(d.Rows) == d.Sum.Entries()
	deep := d.Watched || hasStates // the subfolders of any other folder would cost too much
	if !deep {
		d.addNeedyBelow(r)
	}
	hasSubfolders := slices.ContainsFunc(d.Rows, func(row *fileRow) bool { return row.Attr.IsDir() })
	isWorthCounting := deep || !d.Unsorted
	if (isAllOnPage && !(deep && hasSubfolders)) || !isWorthCounting || s.rows.err != nil {
		return
	}

	t := r.tallyOf(d.Path, deep)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.countFurtherLocked(r, d, deep, news)
	for _, row := range d.Rows {
		if deep && row.Attr.IsDir() {
			row.Needy = max(t.below[row.Name], t.belowSoFar[row.Name])
		}
	}
	d.Attention.Counting = !t.complete
	d.Attention.Files = max(d.Attention.Files, t.files, t.soFar)
	d.Attention.Err = cmp.Or(d.Attention.Err, t.err)
}

// A stamp changes when a file's outcome stops being valid, or the right to read it may have.
type stamp struct {
	ino     fs.Ino
	version fs.Version
}

func stampOf(a *fs.Attr) stamp {
	if a.IsDir() { // its version changes with each entry
		return stamp{ino: a.Ino}
	}
	return stamp{a.Ino, a.Version}
}

// rowStates are the result of the last query about the rows of a page, by name.
type rowStates struct {
	pace
	stamps   map[string]stamp
	outcomes map[string]fileOutcome
	err      error
}

// update repeats the query if it is time, and reports whether a state has changed.
func (s *rowStates) update(r *request, d *folderData) (news bool) {
	stamps := make(map[string]stamp, len(d.Rows))
	for _, row := range d.Rows {
		stamps[row.Name] = stampOf(row.Attr)
	}
	if !s.ready(!maps.Equal(stamps, s.stamps)) {
		return false
	}

	begun := time.Now()
	list, err := r.outcomes(d.Path, slices.Collect(maps.Keys(stamps))...)
	outcomes, idle := map[string]fileOutcome{}, maxIdle
	for _, o := range mostUrgent(list) {
		outcomes[path.Base(o.Path)] = o
		if o.State == fs.FileWaiting {
			idle = maxIdleWaiting
		}
	}

	news = !maps.Equal(outcomes, s.outcomes)
	s.stamps, s.outcomes, s.err = stamps, outcomes, err
	s.ended(begun, news, idle)
	return news
}

// A tally counts the files that need a person in a folder that has subfolders, or several pages.
type tally struct {
	streams int // that share it; guarded by Server.mu

	mu sync.Mutex // is held during a query
	pace
	files    int            // as of the last complete count
	below    map[string]int // those of them in each subfolder, by its name
	took     int            // the steps of that count
	complete bool
	err      error
	version  fs.Version // of the folder, at the last query
	begun    time.Time  // the last count, which may be under way

	// The count that is under way in a large folder.
	after      string
	soFar      int
	belowSoFar map[string]int
	steps      int
	spent      time.Duration
}

// stepsAtOnce is how many steps through a large folder follow each other without a rest.
const stepsAtOnce = 4

// countFurtherLocked counts the next part of a large folder. The leader serves one query about
// folders at a time, so a single one about a million files would hold up all other pages.
func (t *tally) countFurtherLocked(r *request, d *folderData, deep, news bool) {
	isSmall := !d.Unsorted && t.took <= stepsAtOnce // so it can follow each change
	defer func() {
		if t.after != "" {
			r.renderBy(latest(t.rested, t.due))
		}
	}()
	isCurrent := t.after == "" && t.err == nil && r.isSettled(t.begun)
	if isCurrent || !t.ready(isSmall && (news || t.version != d.Attr.Version)) {
		return
	}
	t.version = d.Attr.Version

	begun, more := time.Now(), true
	for i := 0; i < stepsAtOnce && more; i++ {
		step, err := r.stepThrough(d.Path, t.after, deep)
		if r.Context().Err() != nil { // the other pages go on from here
			return
		}
		t.err = err
		if err != nil {
			t.ended(begun, false, maxIdle)
			return
		}
		if t.steps == 0 {
			t.begun = begun
		}
		t.soFar, t.steps = t.soFar+len(step.files), t.steps+1
		t.countBelow(d.Path, step.files)
		t.after, more = step.next, step.next != ""
	}
	t.spent += time.Since(begun)
	t.ended(begun, more || t.soFar != t.files, maxIdle)
	if more {
		return
	}

	t.due = t.due.Add(restFactor * t.spent)
	t.files, t.complete = t.soFar, true
	t.below = t.belowSoFar
	t.belowSoFar = nil
	t.took, t.steps, t.soFar, t.spent = t.steps, 0, 0, 0
}

// countBelow adds files to the subfolders that have them. It counts at most maxSorted
// subfolders.
func (t *tally) countBelow(dir string, files []fileOutcome) {
	if t.belowSoFar == nil {
		t.belowSoFar = map[string]int{}
	}
	for i := range files {
		name, _, isBelow := strings.Cut(relative(dir, files[i].Path), "/")
		if isBelow && (t.belowSoFar[name] > 0 || len(t.belowSoFar) < maxSorted) {
			t.belowSoFar[name]++
		}
	}
}
