package script

import (
	"strings"
	"sync"

	"github.com/bmatcuk/doublestar/v4"

	pathglob "github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/triggers/internal/filenames"
)

// Temporary is the exclusion that !temporary stands for in a //wake:on directive. It matches the
// names that programs use for incomplete files and for auxiliary files next to a user's own. A file
// that is later renamed to its final name arrives under that name.
var Temporary = filenames.Temporary

// Guessed matches those names of Temporary that only look random. A person is told of such a file
// if it stays.
var Guessed = filenames.Guessed

// Doubtful matches the temporary names of Excel and nginx, which devices also give to the files
// that they number. Under !temporary, the events of these names wait to see if they stay.
var Doubtful = "/**/{" + strings.Repeat("[0-9a-fA-F]", 6) + "00,*.*.000" + strings.Repeat("[0-9]", 7) + "}"

// IsTemporary reports whether !temporary excludes a path.
func IsTemporary(path string) bool { return temporary().Matches(path) }

var temporary = sync.OnceValue(func() pathglob.Set { return pathglob.Compile(Temporary) })

// IsEvidentlyTemporary is like IsTemporary, but ignores the names that only look random.
func IsEvidentlyTemporary(path string) bool {
	return doublestar.MatchUnvalidated(filenames.Evident, path)
}

// wordTemporary is the exclusion's name in a directive.
const wordTemporary = "temporary"

// ExclusionText returns a rule's exclusion as written in a directive, without the exclamation mark.
func ExclusionText(glob string) string {
	if filenames.IsTemporaryGlob(glob) {
		return wordTemporary
	}
	return glob
}

// Numbered returns the name that a file gets if n-1 others have come with its name, such as
// "a (2).tar.gz". Upload links and functions number alike, so that the same rules match.
func Numbered(name string, n int) string { return filenames.Numbered(name, n) }
