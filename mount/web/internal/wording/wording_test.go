package wording

import (
	"cmp"
	"errors"
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestOf(t *testing.T) {
	denied := fs.E("unlink", fs.KindAccess, "/a_b --force", nil)
	for _, c := range []struct {
		err         error
		admin, user string // user is empty if it is the same
	}{
		{denied, "you may not do this with /a_b --force (permission denied): " +
			"ask its owner or an administrator", ""},
		{fs.KindIsDir, "it is a folder: name a file", ""},
		{
			fmt.Errorf("2 of 3 were moved: %w", fs.E("rename", fs.KindExists, "/b", nil)),
			"2 of 3 were moved: /b already exists: choose another name", "",
		},
		{
			fs.E("commit", fs.KindExists, "daily", errors.New("snapshot daily: already exists")),
			"“daily” already exists: choose another name", "",
		},
		{
			fs.E("put", fs.KindNoSpace, "/a",
				fs.Errorf("store stripe", fs.KindNoSpace, "", "the disks are full; see `wakefs status`")),
			"there is no space left for /a: the disks are full; Overview says what to do",
			"there is no space left for /a: the disks are full; ask an administrator",
		},
		{
			fs.Errorf("", fs.KindUnsupported, "", "this needs metadata format 5; run `wakefs upgrade`"),
			"this needs metadata format 5; run `wakefs upgrade`",
			"this needs metadata format 5; ask an administrator",
		},
		{
			errors.New("the function exists; choose another --name, or use `wakefs function upgrade`"),
			"the function exists; choose another name, or upgrade it on its page", "",
		},
		{
			errors.New("its files were edited, or replaced by `set --force`; --force discards that"),
			"its files were edited; " +
				"install the sample under another name, or change the function in the editor", "",
		},
	} {
		for admin, want := range map[bool]string{true: c.admin, false: cmp.Or(c.user, c.admin)} {
			if got := Of(c.err, admin); got != want {
				t.Errorf("%v, for an administrator %v:\n got %s\nwant %s", c.err, admin, got, want)
			}
		}
	}
}
