package fetch

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// An entry is what is known of a file at the source.
type entry struct {
	Name    string
	Size    int64  `json:",omitempty"`
	Version string `json:",omitempty"` // its size and time
	Since   int64  `json:",omitempty"` // when its rest began, in Unix milliseconds
	State   state
	Reading string `json:",omitempty"` // the digest of a content that may still have been filling

	// The last version that was fetched. Release 0.8.0 has noted no Sum, Copy or Ino.
	Sum     string `json:",omitempty"` // the digest of its content
	Copy    string `json:",omitempty"` // its name in Out, if that differs
	Ino     uint64 `json:",omitempty"` // of that copy
	Gone    bool   `json:",omitempty"` // a listing has lacked the name since
	Was     state  `json:",omitempty"` // while a later version rests, its State
	Earlier string `json:",omitempty"` // and its Version

	Failures int    `json:",omitempty"`
	Error    string `json:",omitempty"` // of the last failure
	Retry    int64  `json:",omitempty"` // when to try again, like Since
}

type state string

const (
	resting  state = "resting"
	skipped  state = "skipped" // by Existing=skip
	fetched  state = "fetched"
	toDelete state = "to delete" // fetched with Mode=move
	deleted  state = "deleted"   // it is forgotten, so the same file may come again
)

// sumLength is how many digits of a SHA-256 digest an entry keeps.
const sumLength = 32

var errChanged = errors.New("it has changed or gone since it was listed")

func (e entry) isHere() bool { return e.State == fetched || e.State == toDelete }

// changedTo returns the entry for a new size or time of the file.
func (e entry) changedTo(f wakerclone.File, now int64) entry {
	next := entry{Name: f.Name, Size: f.Size, Version: f.Version, Since: now, State: resting}
	if e.State == toDelete && e.Gone { // it was deleted after all
		return next
	}

	next.Sum = e.Sum
	next.Copy = e.Copy
	next.Ino = e.Ino
	next.Gone = e.Gone
	next.Was = e.Was
	next.Earlier = e.Earlier
	if e.isHere() {
		next.Was = e.State
		next.Earlier = e.Version
	}
	return next
}

// hasShifted reports whether a file whose content is unknown has only moved to another time zone.
// Its new time must be a day before it was first listed, which the time of a later write is not.
func (e entry) hasShifted(f wakerclone.File) bool {
	if e.Sum != "" || (e.State != fetched && e.State != skipped) || e.Size != f.Size {
		return false
	}
	shift := timeOf(f.Version).Sub(timeOf(e.Version)).Abs()
	isOld := timeOf(f.Version).Before(time.UnixMilli(e.Since).Add(-24 * time.Hour))
	return isOld && shift <= 14*time.Hour && shift%(15*time.Minute) == 0
}

func timeOf(version string) time.Time {
	_, text, _ := strings.Cut(version, " ")
	nanoseconds, _ := strconv.ParseInt(text, 10, 64) // package wakerclone has written it
	return time.Unix(0, nanoseconds)
}

// settled returns the entry without what it needed while it rested or failed.
func (e entry) settled(s state) entry {
	return entry{
		Name: e.Name, Size: e.Size, Version: e.Version, Since: e.Since, State: s,
		Sum: e.Sum, Copy: e.Copy, Ino: e.Ino,
	}
}

// needsPerson reports whether an entry keeps failing. A writer may keep its file open for a day.
func (e entry) needsPerson(now int64) bool {
	if e.Error == wakerclone.ErrBusy.Error() {
		return now-e.Since > (24 * time.Hour).Milliseconds()
	}
	return e.Failures > 1
}

// fail notes a failure. The older the version is, the longer is the pause before the next try.
func (e *entry) fail(c *wake.Context, err error) {
	c.Logf("%q is left for a later try: %v", e.Name, err)
	now := c.Now().UnixMilli()
	e.Failures++
	e.Error = err.Error()
	e.Retry = now + min((now-e.Since)/4, (15*time.Minute).Milliseconds())
}

func names(batch []entry) (list []string) {
	for _, e := range batch {
		list = append(list, e.Name)
	}
	return list
}
