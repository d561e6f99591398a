package fetch

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

func isAside(name string) bool   { return strings.HasPrefix(name, wakerclone.Aside+"/") }
func inPlace(name string) string { return strings.TrimPrefix(name, wakerclone.Aside+"/") }
func aside(name string) string   { return wakerclone.Aside + "/" + inPlace(name) }

var errBehind = errors.New("an earlier version is still in the folder " + wakerclone.Aside)

// A deletion is step 3 for one batch.
//
// Nothing is ever renamed back, since that could replace a still newer version. A file that stays
// aside is listed and fetched from there.
type deletion struct {
	c    *wake.Context
	r    *wakerclone.Remote
	news []entry // for the ledger
}

// deleteFiles is step 3. It returns the entries that have changed.
func deleteFiles(c *wake.Context, r *wakerclone.Remote, batch []entry) ([]entry, error) {
	d := &deletion{c: c, r: r}
	folder := path.Join(From, wakerclone.Aside)
	if !r.CanRename(From, folder) {
		err := d.deleteInPlace(batch)
		return d.news, err
	}

	moved, stuck, err := d.putAside(batch, folder)
	if err != nil {
		return nil, err
	}
	if moved, err = d.withFetchedContent(moved); err != nil {
		return nil, err
	}
	if err := d.delete(moved); err != nil {
		return nil, err
	}
	if err := d.deleteInPlace(stuck); err != nil {
		return nil, err
	}

	// The next batch uses the folder again, so it may stay.
	if err := r.RemoveEmpty(folder); err != nil {
		c.Logf("the folder %q stays on the server: %v", folder, err)
	}
	return d.news, nil
}

// putAside renames the files that look unchanged. It returns those that are now aside, and those
// that the account cannot rename.
func (d *deletion) putAside(batch []entry, folder string) (moved, stuck []entry, err error) {
	var both []string
	for _, e := range batch {
		both = append(both, inPlace(e.Name), aside(e.Name))
	}
	present, unknown, err := d.r.Lookup(From, both)
	if err != nil {
		return nil, nil, err
	}

	var due []entry
	for _, e := range batch {
		_, isTaken := present[aside(e.Name)]
		switch {
		case isAside(e.Name):
			moved = append(moved, e)
		case present[e.Name].Version != e.Version: // the entry stays: the share may be empty for a while
			d.fail(e, cmp.Or(unknown[e.Name], errChanged))
		case isTaken:
			d.fail(e, errBehind)
		case unknown[aside(e.Name)] != nil:
			stuck = append(stuck, e)
		default:
			due = append(due, e)
		}
	}

	failed, err := d.r.Move(From, names(due), folder, false)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range due {
		switch reason := failed[e.Name]; reason {
		case nil:
			d.forget(e)
			e.Name = aside(e.Name)
			moved = append(moved, e)
		case wakerclone.ErrBusy, wakerclone.ErrPassedOver:
			d.fail(e, reason)
		default:
			stuck = append(stuck, e)
		}
	}
	return moved, stuck, nil
}

// withFetchedContent reads files, and returns those that have the content that was fetched. The
// others rest anew.
func (d *deletion) withFetchedContent(batch []entry) (same []entry, err error) {
	sums, failed, err := d.r.Hash(From, names(batch))
	if err != nil {
		return nil, err
	}
	// Of a file that release 0.8.0 has fetched, only the size and the time are known.
	old := slices.DeleteFunc(slices.Clone(batch), func(e entry) bool { return e.Sum != "" })
	present, unknown, err := d.r.Lookup(From, names(old))
	if err != nil {
		return nil, err
	}

	for _, e := range batch {
		isSame := strings.HasPrefix(sums[e.Name], e.Sum)
		if e.Sum == "" {
			isSame = present[e.Name].Version == e.Version
		}

		switch reason := cmp.Or(failed[e.Name], unknown[e.Name]); {
		case reason != nil:
			d.fail(e, reason)
		case isSame:
			same = append(same, e)
		default:
			d.c.Logf("%q has changed since it was fetched, and comes again", e.Name)
			d.news = append(d.news, entry{Name: e.Name, State: resting})
		}
	}
	return same, nil
}

// deleteInPlace deletes files that writers can still replace, so it looks at each just before.
func (d *deletion) deleteInPlace(batch []entry) error {
	same, err := d.withFetchedContent(batch)
	if err != nil {
		return err
	}

	for _, e := range same {
		present, unknown, err := d.r.Lookup(From, []string{e.Name})
		if err != nil {
			return err
		}
		if present[e.Name].Version != e.Version {
			d.fail(e, cmp.Or(unknown[e.Name], errChanged))
		} else if err := d.delete([]entry{e}); err != nil {
			return err
		}
	}
	return nil
}

func (d *deletion) delete(batch []entry) error {
	failed, err := d.r.Delete(From, names(batch))
	if err != nil {
		return err
	}

	for _, e := range batch {
		if failed[e.Name] != nil {
			d.fail(e, failed[e.Name])
		} else {
			d.forget(e)
		}
	}
	return nil
}

func (d *deletion) forget(e entry) { d.news = append(d.news, entry{Name: e.Name, State: deleted}) }

func (d *deletion) fail(e entry, reason error) {
	e.fail(d.c, reason)
	d.news = append(d.news, e)
}
