// Moves files whose SHA-256 is on a blocklist to Out, where only the script's owner can read them.
// The list is hashes.txt in Out. It has one hash per line, alone or as sha256sum prints it, and #
// starts a comment. The rule has arrive instead of ready, so that temporary and unfinished files
// are checked too: any writer can make a file look like one.
//
//wake:on arrive,folder ${In}/**
//wake:ignore own
//wake:batch 1000 20ms
//wake:allow write ${In} ${Out}
//wake:budget cpu=60s wall=300s memory=64MiB read=64GiB write=16MiB ops=1000000
//wake:concurrency 8
package quarantine

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder whose files are checked.
	//
	//wake:param folder
	In = "/"
	// Where listed files are moved. The list is hashes.txt in this folder.
	//
	//wake:param folder
	Out = "/quarantine"
	// The encoding of hashes.txt, such as windows-1252, unless it has a byte order mark.
	//
	//wake:param encoding
	Encoding = "utf-8"
)

// batchBytes is how much a call reads before it leaves its other files to the next call.
const batchBytes = 1 << 30

// HandleBatch quarantines the files whose hashes are on the list. It reads the list only once.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	files := map[string][]wake.Event{} // by hash
	isHashed := map[string]bool{}      // by path
	var read int64
	for _, e := range slices.Backward(events) { // the newest event of a path describes its file
		if e.Size == 0 || isHashed[e.Path] {
			continue
		}
		if read > 0 && read+e.Size > batchBytes {
			if err := c.Postpone(e, 0, ""); err != nil {
				return err
			}
			continue
		}

		read += e.Size
		isHashed[e.Path] = true
		sum, err := c.SHA256(e.Path)
		if err == nil {
			files[sum] = append(files[sum], e)
		} else if !errors.Is(err, fs.ErrNotExist) { // the file may have gone since the event
			return err
		}
	}

	lines, err := lookup(c, files)
	if err != nil {
		return err
	}
	for sum, line := range lines {
		for _, e := range files[sum] {
			if err := quarantine(c, e, sum, line); err != nil {
				return err
			}
		}
	}
	return nil
}

// quarantine moves a file away. why is its line of the list.
func quarantine(c *wake.Context, e wake.Event, sum, why string) error {
	folder := path.Join(Out, sum)
	if strings.HasPrefix(e.Path, folder+"/") {
		return nil // it is in quarantine already
	}
	if err := errors.Join(c.MkdirAll(folder), c.Chmod(folder, 0o700)); err != nil {
		return err
	}
	// The same file can arrive several times, so each copy gets its own folder.
	to := path.Join(folder, fmt.Sprint(e.Ino), e.Name)
	if err := errors.Join(c.Rename(e.Path, to), c.Chmod(to, 0o600)); err != nil {
		return err
	}
	note := fmt.Sprintf("was %s\nowner %d\nfound %s\nlisted as %s\n",
		e.Path, e.UID, e.Time.UTC().Format("2006-01-02 15:04:05"), why)
	c.Logf("%s is in quarantine: %s", e.Path, why)
	return c.WriteFile(to+".note", []byte(note))
}

// lookup returns the first line of the list for each hash of files that is listed.
func lookup(c *wake.Context, files map[string][]wake.Event) (map[string]string, error) {
	if err := c.SetEncoding(Encoding); err != nil || len(files) == 0 {
		return nil, err
	}

	// Grep is compiled code, and passes on only the few lines that begin like one of the hashes.
	const digits, compared = 64, 8
	starts := slices.Sorted(maps.Keys(files))
	for i := range starts {
		starts[i] = starts[i][:compared]
	}
	expr := fmt.Sprintf(`(?i)^\s*((?:%s)[0-9a-f]{%d})`, strings.Join(starts, "|"), digits-compared)

	lines := map[string]string{}
	err := c.Grep(path.Join(Out, "hashes.txt"), expr, func(m wake.Match) error {
		if sum := strings.ToLower(m.Group[1]); files[sum] != nil && lines[sum] == "" {
			lines[sum] = strings.TrimSpace(m.Text)
		}
		if len(lines) == len(files) {
			return fs.SkipAll
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return lines, err
}
