// Package wording puts the errors of the file system and of the admin API into the console's words.
//
// Those errors are written for a terminal: they begin with an operation and a kind, and their
// advice names commands and flags. The kind decides what a page says instead. Only the advice is
// found in the text, by the names of the commands and flags, which are released interfaces.
package wording

import (
	"cmp"
	"errors"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A phrase says what has happened to an object, which stands in for its underscore, and what to do.
type phrase struct{ what, advice string }

const askAdmin = "ask an administrator"

var phrases = map[fs.Kind]phrase{
	fs.KindNotFound:   {"_ was not found", "check the name; it may have been moved or deleted"},
	fs.KindExists:     {"_ already exists", "choose another name"},
	fs.KindNotDir:     {"_ is not a folder, or lies below a file", "check the path"},
	fs.KindIsDir:      {"_ is a folder", "name a file"},
	fs.KindNotEmpty:   {"_ is not empty", "move or delete what is in it first"},
	fs.KindPermission: {"this is not permitted for _", "ask its owner or an administrator"},
	fs.KindAccess: {
		"you may not do this with _ (permission denied)", "ask its owner or an administrator",
	},
	fs.KindInvalid:     {"this is not possible for _", "check the name and the values"},
	fs.KindNameTooLong: {"_ has too long a name", "choose a shorter one"},
	fs.KindTooBig:      {"_ is too large", "divide it into smaller parts"},
	fs.KindNoSpace:     {"there is no space left for _", "delete files, or have a disk added"},
	fs.KindQuota:       {"_ does not fit (quota exceeded)", "delete files, or have the quota raised"},
	fs.KindLoop:        {"_ leads through a symbolic link", "use the path that the link points to"},
	fs.KindCrossDevice: {"_ cannot be moved there", "copy it, and delete the original"},
	fs.KindReadOnly:    {"_ is read-only", "work on a copy"},
	fs.KindConflict:    {"_ has changed in the meantime", "look at it again, and repeat the action"},
	fs.KindCorrupt:     {"_ has corrupt data", "restore an earlier version"},
	fs.KindUnsupported: {"this is not supported for _", "the nodes may need an upgrade"},
}

// Of returns the text of an error. An administrator, who has a shell, still gets the commands for
// which the console has no page.
func Of(err error, admin bool) string {
	// What a caller has added to an error stays.
	if e := new(fs.Error); errors.As(err, &e) && err.Error() != e.Error() {
		return strings.Replace(err.Error(), e.Error(), Of(e, admin), 1)
	}
	kind, object, detail := parse(err)
	detail = Advice(detail, admin)
	p, known := phrases[kind]
	switch kind {
	case fs.KindInvalid, fs.KindConflict, fs.KindUnsupported: // too general to add to a detail
		known = detail == ""
	}
	if known {
		return strings.Replace(p.what, "_", cmp.Or(object, "it"), 1) + ": " + cmp.Or(detail, p.advice)
	}
	detail = cmp.Or(detail, "the request has failed ("+kind.String()+"); try again")
	if strings.HasPrefix(object, "/") {
		return object + ": " + detail
	}
	return detail
}

// parse takes an error apart. object and detail may be empty.
func parse(err error) (kind fs.Kind, object, detail string) {
	kind = fs.KindOf(err)
	for e := new(fs.Error); errors.As(err, &e) && err.Error() == e.Error(); {
		object, err = cmp.Or(object, e.Path), e.Err
	}
	if object != "" && !strings.HasPrefix(object, "/") {
		object = "“" + object + "”"
	}
	if _, bare := err.(fs.Kind); bare || err == nil {
		return kind, object, ""
	}
	detail = err.Error()
	// Of an error within another, only the text crosses the wire.
	_, rest, ok := strings.Cut(": "+detail+": ", ": "+kind.String()+": ")
	if ok && kind != fs.KindOther {
		detail = strings.TrimSuffix(rest, ": ")
	}
	return kind, object, detail
}
