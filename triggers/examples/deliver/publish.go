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

var errGone = errors.New("the hidden folder has gone from the server")

func (c *call) survey(names []string) (s survey, err error) {
	witness := c.at.Hidden
	renamed := path.Join(c.markFolder(), witness)
	s.present, s.unknown, err = c.remote.Lookup(c.at.Uploaded, append([]string{witness, renamed}, names...))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}

	s.begun = s.has(renamed) || !c.at.Marks
	if !s.has(witness) && !s.has(renamed) {
		return s, c.uncertain(names[0], fmt.Errorf("%w (%q)", errGone, c.at.Uploaded))
	}
	return s, nil
}

func (c *call) uncertain(name string, reason error) error {
	return fmt.Errorf("%w, so it is not known whether %q was delivered; if that lasts, drop the events of the files "+
		"that the partner has, and then remove %s/progress in wakefs to send the others again", reason, name, State)
}

// publish is step 2. It renames only the files that this call may send. The event of another file
// of the batch was dropped, or comes in a later call, which uploads the file again.
func (c *call) publish() error {
	batch, wanted := c.at.Batch, c.mayBeSent(c.at.Batch)
	if len(batch) == 0 {
		c.endBatch()
		return nil
	}

	if len(wanted) == len(batch) && c.at.Marks {
		if isOver, err := c.publishAtOnce(); isOver || err != nil {
			return err
		}
	}

	before, err := c.survey(namesOf(batch))
	isForeign := len(wanted) == 0 && c.at.Partner != partnerID()
	if isForeign && (errors.Is(err, errGone) || errors.Is(err, fs.ErrPermission)) {
		c.at.Uploaded, c.at.Batch, c.at.Hidden = "", nil, "" // an earlier installation has left it
		return nil
	}
	if err != nil {
		return err
	}

	if !before.begun {
		if mayRename, err := c.renameWitness(before, wanted); !mayRename {
			return err
		}
	}
	failed, err := c.renameIntoPlace(namesOf(batch), namesOf(wanted), before.begun)
	if err != nil {
		return err
	}

	c.endBatch()
	return c.settle(batch, failed)
}

// renameWitness reports whether the files may be renamed now. Otherwise the step is over.
func (c *call) renameWitness(s survey, wanted []delivery) (bool, error) {
	// This commits before the witness is renamed, after which missing files would count as delivered.
	isPresent := func(d delivery) bool { return s.has(d.Name) }
	if missing := slices.DeleteFunc(slices.Clone(c.at.Batch), isPresent); len(missing) > 0 {
		c.at.Batch = slices.DeleteFunc(c.at.Batch, func(d delivery) bool { return !isPresent(d) })
		return false, c.holdAll(c.mayBeSent(missing), vanished)
	}
	if len(wanted) == 0 {
		c.endBatch()
		return false, nil
	}

	failed, err := c.remote.Move(c.at.Uploaded, []string{c.at.Hidden}, path.Join(c.at.Uploaded, c.markFolder()), false)
	if err != nil {
		return false, err
	}
	if reason := failed[c.at.Hidden]; reason != nil {
		c.endBatch()
		return false, c.holdAll(wanted, reason.Error()+plainAdvice)
	}
	return true, nil
}

// errUnwanted is the result for a file of the batch that this call has left in the hidden folder.
var errUnwanted = errors.New("the call may not send it")

// renameIntoPlace renames the wanted files. It returns why any file of the batch has not been
// delivered, now or by an earlier attempt.
func (c *call) renameIntoPlace(names, wanted []string, isRepeated bool) (wakerclone.Failures, error) {
	failed := wakerclone.Failures{}
	for _, name := range names {
		if !slices.Contains(wanted, name) {
			failed[name] = errUnwanted
		} else if !c.arrivesWhole(c.at.Uploaded) { // To has changed since the upload
			failed[name] = errors.New(otherShare)
		}
	}
	if c.arrivesWhole(c.at.Uploaded) {
		unmoved, err := c.remote.Move(c.at.Uploaded, wanted, To, Taken == "replace")
		if err != nil {
			return nil, err
		}
		maps.Copy(failed, unmoved)
	}
	return c.explain(failed, isRepeated)
}

// explain finds out what has become of the files whose renames were not confirmed.
func (c *call) explain(failed wakerclone.Failures, isRepeated bool) (wakerclone.Failures, error) {
	if len(failed) == 0 {
		return nil, nil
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
		case after.has(name), failed[name] == errUnwanted && !isRepeated:
		case wasPassedOver && !isRepeated:
			failed[name] = errors.New(vanished)
		default: // a rename has been sent, and the file has left
			delete(failed, name)
		}
	}
	return failed, nil
}

// settle holds the files that have failed, and counts the others as delivered.
func (c *call) settle(batch []delivery, failed wakerclone.Failures) (err error) {
	for _, d := range batch {
		if failed[d.Name] == nil {
			err = c.delivered(d)
		} else if failed[d.Name] != errUnwanted {
			err = c.hold(d, failed[d.Name].Error())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *call) endBatch() {
	c.at.Spent = path.Dir(c.at.Uploaded)
	c.at.Uploaded, c.at.Batch = "", nil
}
