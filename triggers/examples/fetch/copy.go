package fetch

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// copyFiles is step 2. It changes the entries.
func copyFiles(c *wake.Context, r *wakerclone.Remote, batch []entry) (err error) {
	stage := path.Join(Out, "."+c.Key()+".part") // in Out, whose group and ACL the files inherit
	missing, err := makeStage(c, stage, batch)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(c.RemoveAll(stage), err) }()

	failed, err := r.Download(From, missing, stage)
	if err != nil {
		return keepDownloads(c, stage, batch, missing, err)
	}
	present, unknown, err := r.Lookup(From, names(batch))
	if err != nil {
		return keepDownloads(c, stage, batch, missing, err)
	}

	var arrivals []arrival
	incomplete := map[string]bool{}
	for i, e := range batch {
		_, isPresent := present[e.Name]
		a := arrival{entry: &batch[i], staged: path.Join(stage, e.Name), isOnlyCopy: !isPresent}
		reason := cmp.Or(failed[e.Name], unknown[e.Name])
		if reason == nil {
			reason = a.inspect(c, present[e.Name])
		}

		switch {
		case reason == nil:
			arrivals = append(arrivals, a)
			continue
		case reason == errFilling:
			c.Logf("%q rests again: %v", e.Name, reason)
			batch[i].Reading = a.sum
			batch[i].Since = c.Now().UnixMilli()
		default:
			batch[i].fail(c, reason)
		}
		incomplete[unitOf(e.Name)] = true
	}
	return publish(c, arrivals, incomplete)
}

// An arrival is a file that has been copied, and is not in Out yet.
type arrival struct {
	entry  *entry
	staged string // its path
	sum    string

	// The source has gone since the download. The file then comes at once, even without its unit.
	isOnlyCopy bool
}

var errFilling = errors.New("it has a run of zeros, like a file that is still being filled, " +
	"and comes once two readings agree")

// inspect sets the sum, and returns why the file cannot come yet.
func (a *arrival) inspect(c *wake.Context, atSource wakerclone.File) error {
	e := a.entry
	info, err := c.Lstat(a.staged)
	if err != nil || info.Size() != e.Size || (!a.isOnlyCopy && atSource.Version != e.Version) {
		return errChanged
	}
	if a.sum, err = sumOf(c, a.staged); err != nil {
		return err
	}
	if a.isOnlyCopy {
		return nil
	}

	if a.sum != e.Sum && a.sum != e.Reading && quiet() > 0 {
		hasGap, err := hasZeros(c, a.staged)
		if err != nil {
			return err
		}
		if hasGap {
			return errFilling
		}
	}
	return checkWay(c, e.Name)
}

func sumOf(c *wake.Context, file string) (string, error) {
	sum, err := c.SHA256(file)
	if err != nil {
		return "", err
	}
	return sum[:sumLength], nil
}

// A server may show the same size and time while a preallocated file is filled. Its gaps are zeros,
// so a file with this many in a row is read twice. Whole files, like ZIP archives, end in a few.
const (
	zerosWithin = 4096
	zerosAtEnd  = 16
)

func hasZeros(c *wake.Context, file string) (bool, error) {
	f, err := c.Open(file)
	if err != nil {
		return false, err
	}
	defer f.Close()

	zeros := make([]byte, zerosWithin)
	buffer := make([]byte, min(f.Size()+1, 1<<20))
	for offset := int64(0); ; offset += int64(len(buffer) - zerosWithin) {
		n, err := f.ReadAt(buffer, offset)
		switch {
		case err != nil && err != io.EOF:
			return false, err
		case bytes.Contains(buffer[:n], zeros):
			return true, nil
		case err == io.EOF:
			return bytes.HasSuffix(buffer[:n], zeros[:zerosAtEnd]), nil
		}
	}
}
