// Scans the files that arrive below In for viruses, and moves infected ones to Out. If the function
// creates that folder, only its owner can enter it. The log names each infected file.
//
// It needs a node with ClamAV and its signatures, which freshclam keeps up to date:
//
//	apt install clamav
//	wakefs function allow virusscan
//
// The rule has arrive instead of ready, so that temporary and unfinished files are scanned too: any
// writer can make a file look like one.
//
//wake:on arrive,folder ${In}/**
//wake:ignore own
//wake:allow read ${Signatures}
//wake:allow write ${In} ${Out}
//wake:allow run clamscan
//wake:allow path /var/lib/clamav
//wake:batch 100 2s
//wake:concurrency 1
//wake:budget cpu=20m wall=30m memory=3GiB
package virusscan

import (
	"errors"
	"io/fs"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the files arrive.
	//
	//wake:param folder
	In = "/uploads"
	// Where infected files are moved.
	//
	//wake:param folder
	Out = "/infected"
	// If this folder exists, its signatures are used in place of the node's.
	//
	//wake:param folder
	Signatures = "/signatures"
)

const found = 1 // clamscan's exit code if a file is infected

// HandleBatch scans many files at once, because loading the signatures takes many seconds.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	var files []string
	seen := map[string]bool{}
	for _, e := range events {
		info, err := c.Lstat(e.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err == nil && info.Mode().IsRegular() && !seen[e.Path] {
			files, seen[e.Path] = append(files, e.Path), true
		}
	}
	if len(files) == 0 {
		return nil
	}
	if _, err := c.Stat(Out); errors.Is(err, fs.ErrNotExist) {
		if err := errors.Join(c.MkdirAll(Out), c.Chmod(Out, 0o700)); err != nil {
			return err
		}
	}
	// A file that is too large to scan, or has a password, counts as infected: by default it would
	// pass.
	args := []string{
		"--no-summary", "--infected", "--move=" + Out,
		"--max-filesize=2000M", "--max-scansize=4000M", "--alert-exceeds-max", "--alert-encrypted",
	}
	if _, err := c.Stat(Signatures); err == nil {
		args = append(args, "--database="+Signatures)
	}
	err := c.Command("clamscan", append(args, files...)...).Run()
	var exit *wake.ExitError
	if errors.As(err, &exit) && exit.Code == found {
		return nil
	}
	return err
}
