package fetch

import (
	"cmp"
	"errors"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// Some servers remove a file once it has been read, so a whole download may be the only copy. If
// the server fails in the middle of step 2, the whole downloads wait in State for the next attempt.

func keptDownloads() string { return State + "/downloads" }

// makeStage creates the folder for a batch's downloads, with those of earlier attempts. It returns
// the names of the files that are still to be downloaded.
func makeStage(c *wake.Context, stage string, batch []entry) (missing []string, err error) {
	if !c.Exists(keptDownloads()) {
		return names(batch), c.MkdirAll(stage)
	}

	err = errors.Join(c.MkdirAll(path.Dir(stage)), c.Rename(keptDownloads(), stage))
	return notWhole(c, stage, batch), err
}

// notWhole returns the names of the files that the stage lacks. rclone sets a file's time last.
func notWhole(c *wake.Context, stage string, batch []entry) []string {
	return names(slices.DeleteFunc(slices.Clone(batch), func(e entry) bool {
		info, err := c.Lstat(path.Join(stage, e.Name))
		return err == nil && versionOf(info) == e.Version
	}))
}

// errKept ends a step that must commit its downloads. The next step meets the server's failure
// again, and waits.
var errKept = errors.New("the whole downloads are kept")

// keepDownloads takes the failure of the server. It returns errKept if this attempt has completed
// any of the missing files, and otherwise that failure.
func keepDownloads(c *wake.Context, stage string, batch []entry, missing []string, failure error) error {
	partial := notWhole(c, stage, batch)
	if len(partial) == len(missing) || errors.Is(failure, wake.ErrNoSpace) {
		if len(missing) == len(batch) {
			return failure
		}
		// Some failures commit the step; see wakerclone.Server.Run.
		return cmp.Or(c.Rename(stage, keptDownloads()), failure)
	}

	for _, name := range partial {
		if err := c.RemoveAll(path.Join(stage, name)); err != nil {
			return err
		}
	}
	if err := c.Rename(stage, keptDownloads()); err != nil {
		return err
	}
	c.Logf("the transfer has broken off, and %d whole files wait for the others: %v", len(batch)-len(partial), failure)
	return errKept
}

// setDownloadsAside keeps the downloads of a batch that new settings have ended.
func setDownloadsAside(c *wake.Context) error {
	if !c.Exists(keptDownloads()) {
		return nil
	}
	to, err := wakerclone.FreeName(c, State+"/unchecked")
	if err != nil {
		return err
	}

	c.Logf("the downloads of the earlier settings are in %s; remove them if their server still has the files", to)
	return c.Rename(keptDownloads(), to)
}
