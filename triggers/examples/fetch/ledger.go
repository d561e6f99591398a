package fetch

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// The ledger is a file of entries. Steps only append to it, and the last line of a name counts.
type ledger struct {
	entries map[string]entry
	changed []string // the names whose entries the file lacks
	lines   int
	most    int // the most files that a listing has had; the line without a name has it as its Size
}

// spare is how many lines and entries the ledger may have beyond twice what it needs.
var spare = 10000

func readLedger(c *wake.Context) (*ledger, error) {
	l := &ledger{entries: map[string]entry{}}
	err := read(c, State+"/ledger", func(e entry) {
		l.lines++
		switch {
		case e.Name == "":
			l.most = int(e.Size)
		case e.State == deleted:
			delete(l.entries, e.Name)
		default:
			l.entries[e.Name] = e
		}
	})
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	return l, err
}

func (l *ledger) set(e entry) {
	l.entries[e.Name] = e
	l.changed = append(l.changed, e.Name)
}

func (l *ledger) named(names []string) (entries []entry) {
	for _, name := range names {
		entries = append(entries, l.entries[name])
	}
	return entries
}

// update adds the news of a listing to the ledger's file, or writes that anew if it is too long.
func (l *ledger) update(c *wake.Context, files []wakerclone.File) (err error) {
	hasGrown := l.lines == 0 || len(files) > l.most
	l.most = max(l.most, len(files))
	isFull := len(l.entries) > 2*l.most+spare
	if isFull {
		l.forgetOldest(files)
	}

	header := []entry{{Size: int64(l.most)}}
	if isFull || l.lines > 2*len(l.entries)+spare {
		l.changed = slices.Collect(maps.Keys(l.entries))
		err = write(c, State+"/ledger", header)
	} else if hasGrown {
		err = extend(c, State+"/ledger", header)
	}
	if err != nil {
		return err
	}

	for names := range slices.Chunk(l.changed, 10*batchFiles) { // all at once would double the memory
		if err := extend(c, State+"/ledger", l.named(names)); err != nil {
			return err
		}
	}
	return nil
}

// forgetOldest drops the oldest entries of the files that have gone. It keeps as many as the source
// has ever had, because a share that looks empty may come back.
func (l *ledger) forgetOldest(files []wakerclone.File) {
	listed := map[string]bool{}
	for _, f := range files {
		listed[f.Name] = true
	}
	var gone []entry
	for name, e := range l.entries {
		if !listed[name] {
			gone = append(gone, e)
		}
	}

	slices.SortFunc(gone, func(a, b entry) int { return cmp.Compare(b.Since, a.Since) })
	for _, e := range gone[l.most:] {
		delete(l.entries, e.Name)
	}
}

// read calls each for the entries in a file of JSON lines.
func read(c *wake.Context, file string, each func(entry)) error {
	f, err := c.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()

	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var e entry
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		each(e)
	}
	return lines.Err()
}

func write(c *wake.Context, file string, entries []entry) error {
	return errors.Join(c.WriteFile(file, nil), extend(c, file, entries))
}

func extend(c *wake.Context, file string, entries []entry) error {
	if len(entries) == 0 {
		return nil
	}
	w, err := c.Append(file)
	if err != nil {
		return err
	}

	lines := json.NewEncoder(w)
	for _, e := range entries {
		if err := lines.Encode(e); err != nil {
			return errors.Join(err, w.Close())
		}
	}
	return w.Close()
}
