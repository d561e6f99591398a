package deliver

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

const vanished = "it has vanished from the server before it was renamed into place; " +
	"ask whether a virus scanner or an importer takes it, and for the latter set Temp"

// A survey is what the hidden folder has. It asks for each name, because a server may list a file
// under another.
type survey struct {
	present map[string]wakerclone.File
	unknown wakerclone.Failures
	begun   bool // the witness has been renamed, so files may have been too
}

func (s survey) has(name string) bool {
	_, ok := s.present[name]
	return ok
}

// markFolder is the folder into which the witness is renamed.
func (c *call) markFolder() string { return c.at.Hidden + ".begun" }

func (c *call) survey(names []string) (s survey, err error) {
	witness := c.at.Hidden
	renamed := path.Join(c.markFolder(), witness)
	s.present, s.unknown, err = c.remote.Lookup(c.at.Uploaded, append([]string{witness, renamed}, names...))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}

	s.begun = s.has(renamed) || !c.at.Marks
	if !s.has(witness) && !s.has(renamed) {
		return s, c.uncertain(names[0], fmt.Errorf("%q has gone from the server", c.at.Uploaded))
	}
	return s, nil
}

func (c *call) uncertain(name string, reason error) error {
	return fmt.Errorf("%v, so it is not known whether %q was delivered; if that lasts, remove %s/progress "+
		"in wakefs to send the batch again, or %[3]s/sending to go on without it", reason, name, State)
}

// publish is step 2.
func (c *call) publish() error {
	names, err := c.namesIn(sending, 0, 0)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		c.endBatch()
		return nil
	}
	before, err := c.survey(names)
	if err != nil {
		return err
	}

	if !before.begun {
		// This commits before the witness is renamed, after which they would count as delivered.
		if missing := slices.DeleteFunc(slices.Clone(names), before.has); len(missing) > 0 {
			return errors.Join(c.holdAll(missing, sending, vanished), c.Again())
		}
		failed, err := c.remote.Move(c.at.Uploaded, []string{c.at.Hidden}, path.Join(c.at.Uploaded, c.markFolder()), false)
		if err != nil {
			return err
		}
		if reason := failed[c.at.Hidden]; reason != nil {
			c.endBatch()
			return c.holdAll(names, sending, reason.Error()+plainAdvice)
		}
	}

	reasons, err := c.renameIntoPlace(names, before.begun)
	if err != nil {
		return err
	}
	c.endBatch()
	return c.settle(names, reasons)
}

// renameIntoPlace returns why any file has not been delivered, now or by an earlier attempt.
func (c *call) renameIntoPlace(names []string, isRepeated bool) (failed wakerclone.Failures, err error) {
	if c.arrivesWhole(c.at.Uploaded) {
		failed, err = c.remote.Move(c.at.Uploaded, names, To, Taken == "replace")
	} else { // To has changed since the upload
		failed = wakerclone.Failures{}
		for _, name := range names {
			failed[name] = errors.New(otherShare)
		}
	}
	if err != nil || len(failed) == 0 {
		return nil, err
	}

	unconfirmed := slices.Sorted(maps.Keys(failed))
	after, err := c.survey(unconfirmed)
	if err != nil {
		return nil, err
	}
	for _, name := range unconfirmed {
		wasPassedOver := failed[name] == wakerclone.ErrPassedOver
		switch {
		case after.unknown[name] != nil:
			return nil, c.uncertain(name, after.unknown[name])
		case after.has(name) && wasPassedOver:
			failed[name] = errors.New(nameTaken)
		case after.has(name):
		case wasPassedOver && !isRepeated:
			failed[name] = errors.New(vanished)
		default: // a rename has been sent, and the file has left
			delete(failed, name)
		}
	}
	return failed, nil
}

// settle holds the files that have failed, and counts the others as delivered.
func (c *call) settle(names []string, failed wakerclone.Failures) (err error) {
	for _, name := range names {
		if failed[name] != nil {
			err = c.hold(name, sending, failed[name].Error())
		} else {
			err = c.delivered(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *call) endBatch() {
	c.at.Spent = path.Dir(c.at.Uploaded)
	c.at.Uploaded = ""
}
