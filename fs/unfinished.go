package fs

import (
	"fmt"
	"strings"
)

// UnfinishedXattr marks a file whose content is known to be incomplete, because its writer was
// killed or has failed. Its value is "INO.DATAVERSION reason", so a later write makes it void, and
// it says nothing about a copy. Lists of extended attributes omit it.
const UnfinishedXattr = "user.wakefs.unfinished"

// MountEnded is the reason in the mark that the end or the suspension of a session sets. It is
// stored, and must not change.
const MountEnded = "its mount ended while it was being written"

// MarkUnfinished returns the operation that marks the content that a describes.
func MarkUnfinished(a *Attr, reason string) *SetXattr {
	return &SetXattr{Ino: a.Ino, Name: UnfinishedXattr, Value: []byte(unfinishedPrefix(a) + reason)}
}

// BreakOff returns the operation that marks whatever content the file has when the operation is
// applied. It causes no attrib event, but an arrival for the rules with EventReady.
func BreakOff(ino Ino, reason string) *SetXattr { return MarkUnfinished(&Attr{Ino: ino}, reason) }

// BreaksOff reports whether the operation is one from BreakOff, and returns its reason.
func (o *SetXattr) BreaksOff() (reason string, ok bool) {
	if o.Name != UnfinishedXattr || o.Flags != 0 {
		return "", false
	}
	return WhyUnfinished(&Attr{Ino: o.Ino}, o.Value)
}

// WhyUnfinished returns the reason in mark, which is the value of a file's UnfinishedXattr. It
// reports false if the mark is not about the content that a describes.
func WhyUnfinished(a *Attr, mark []byte) (reason string, ok bool) {
	reason, ok = strings.CutPrefix(string(mark), unfinishedPrefix(a))
	if !ok {
		return "", false
	}
	return reason, true
}

func unfinishedPrefix(a *Attr) string { return fmt.Sprintf("%d.%d ", a.Ino, a.DataVersion) }
