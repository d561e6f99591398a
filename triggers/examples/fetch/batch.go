package fetch

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// A batch is full at either size, but a unit is never split.
const (
	batchFiles = 500
	batchBytes = 256 << 20
)

// A unit is the files that come together.
type unit struct {
	name   string
	files  []string
	listed int  // how many it has with those that are left out
	early  bool // one has not rested, has just failed, or cannot be listed
}

// isWanted reports whether not all files are skipped.
func (u *unit) isWanted(l *ledger) bool {
	return slices.ContainsFunc(u.files, func(name string) bool { return l.entries[name].State == resting })
}

func unitOf(name string) string {
	if Unit == "folder" {
		name, _, _ = strings.Cut(name, "/")
	}
	return name
}

// group returns the files of the units in batches.
func group(c *wake.Context, l *ledger, units []*unit) (batches [][]string) {
	var size int64
	for _, u := range units {
		if !u.isWanted(l) {
			continue
		}
		if len(u.files) < u.listed {
			c.Logf("%q comes without the files that are temporary or left out: %d", u.name, u.listed-len(u.files))
		}

		if len(batches) == 0 || len(batches[len(batches)-1]) >= batchFiles || size >= batchBytes {
			batches = append(batches, nil)
			size = 0
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], u.files...)
		for _, name := range u.files {
			size += l.entries[name].Size
		}
	}
	return batches
}

// planSettings identifies the settings that choose the files of batches.
func planSettings() string {
	return fmt.Sprintf("%q\n", []string{Kind, Server, Folder, User, From, Options, Match, Skip, Mode, Unit, Quiet})
}

// plan writes the batches, and asks for a step that takes the first.
func plan(c *wake.Context, l *ledger, batches [][]string) error {
	if len(batches) == 0 {
		return nil
	}
	for i, batch := range batches {
		if err := write(c, fmt.Sprintf("%s/batches/%06d", State, i), l.named(batch)); err != nil {
			return err
		}
	}
	return errors.Join(c.WriteFile(State+"/planned", []byte(planSettings())), c.Again())
}

// plannedBatches returns the files of the batches. It drops those of other settings, or of release
// 0.8.0: the ledger has all that a new listing needs.
func plannedBatches(c *wake.Context) ([]wake.FileInfo, error) {
	batches, err := c.ReadDir(State + "/batches")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil || len(batches) == 0 {
		return nil, err
	}

	planned, err := c.ReadFile(State + "/planned")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if string(planned) != planSettings() {
		return nil, errors.Join(c.RemoveAll(State+"/batches"), setDownloadsAside(c))
	}
	return batches, nil
}

// advance takes step 2 or 3 for a batch.
func advance(c *wake.Context, r *wakerclone.Remote, file string, more bool) error {
	var batch []entry
	if err := read(c, file, func(e entry) { batch = append(batch, e) }); err != nil {
		return err
	}

	var err error
	switch {
	case len(batch) == 0:
	case batch[0].State != toDelete:
		err = copyFiles(c, r, batch)
	case Mode == "move":
		batch, err = deleteFiles(c, r, batch)
	}
	if errors.Is(err, errKept) {
		return c.Again()
	}
	if err != nil {
		return err
	}
	if err := extend(c, State+"/ledger", batch); err != nil {
		return err
	}

	next := slices.DeleteFunc(batch, func(e entry) bool { return e.State != toDelete || e.Failures > 0 })
	switch {
	case len(next) > 0 && Mode == "move":
		return errors.Join(write(c, file, next), c.Again())
	case more:
		return errors.Join(c.Remove(file), c.Again())
	}
	return c.Remove(file)
}
