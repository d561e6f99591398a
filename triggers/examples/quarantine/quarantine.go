// Moves files whose SHA-256 is on a blocklist to Out, where only the script's owner can read them.
// The list is hashes.txt in Out. It has one hash per line, alone or as sha256sum prints it, and #
// starts a comment. The rule has arrive instead of ready, so that temporary and unfinished files
// are checked too: any writer can make a file look like one.
//
//wake:on arrive,folder ${In}/**
//wake:ignore own
//wake:allow write ${In} ${Out}
//wake:budget cpu=60s wall=300s memory=64MiB read=64GiB write=1MiB ops=1000000
//wake:concurrency 8
package quarantine

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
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
	//wake:param
	Encoding = "utf-8"
)

// Handle quarantines the file that arrived if its hash is on the list.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Size == 0 {
		return nil
	}
	sum, err := c.SHA256(e.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the file was removed after the event
	}
	if err != nil {
		return err
	}
	why, err := lookup(c, sum)
	if err != nil || why == "" {
		return err
	}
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

// lookup returns the line of the list that has the hash, or "" if there is none.
func lookup(c *wake.Context, sum string) (why string, err error) {
	if err := c.SetEncoding(Encoding); err != nil {
		return "", err
	}
	err = c.Grep(path.Join(Out, "hashes.txt"), `(?i)^\s*`+sum, func(m wake.Match) error {
		why = strings.TrimSpace(m.Text)
		return fs.SkipAll
	})
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return why, err
}
