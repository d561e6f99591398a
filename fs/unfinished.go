package fs

import (
	"fmt"
	"strings"
)

// UnfinishedXattr marks a file whose content is known to be incomplete, because its writer was
// killed or has failed. Its value is "INO.DATAVERSION reason", so a later write makes it void, and
// it says nothing about a copy.
const UnfinishedXattr = "user.wakefs.unfinished"

// MarkUnfinished returns the operation that marks the content that a describes.
func MarkUnfinished(a *Attr, reason string) *SetXattr {
	return &SetXattr{Ino: a.Ino, Name: UnfinishedXattr, Value: []byte(unfinishedPrefix(a) + reason)}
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
