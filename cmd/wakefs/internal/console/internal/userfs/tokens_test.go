package userfs

import (
	"path"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

const tokenID = "01234567"

// addToken makes a token for a folder.
func (a *album) addToken(p string) {
	dir, err := a.Stat(a.t.Context(), p)
	a.must(err)
	a.propose(&fs.PutMember{Member: fs.Member{ID: tokenID, Epoch: 1, Folder: dir.Ino}})
}

func (a *album) propose(ops ...fs.Op) {
	_, err := a.Files.Meta().Propose(a.t.Context(), &fs.Tx{Time: a.Clock(), Ops: ops}, fs.Committed)
	a.must(err)
}

func (a *album) move(from, to string) {
	_, err := a.Move(a.t.Context(), []string{from}, MoveOptions{}, func(string) string { return to })
	a.must(err)
}

// tokenFolder returns the path of the token's folder, or "" if that is gone.
func (a *album) tokenFolder() string {
	members, err := a.Files.Meta().Members(a.t.Context())
	a.must(err)
	p, err := a.Files.Meta().Path(a.t.Context(), members[0].Folder)
	if fs.KindOf(err) != fs.KindNotFound {
		a.must(err)
	}
	return p
}

func TestTokenSurvivesAnUndo(t *testing.T) {
	const owner, colleague = 7, 8
	type users struct{ deletes, undoes uint32 }
	for who, want := range map[users]string{
		{0, 0}: "/inbox/lab", {owner, owner}: "/inbox/lab", {colleague, colleague}: "/inbox/lab",
		{colleague, owner}: "/inbox/lab", {owner, colleague}: "", // these two make copies
	} {
		ctx := t.Context()
		a := newAlbum(t, "/inbox/other")
		a.provide(owner, "/inbox/lab/scan")
		a.addToken("/inbox/lab")
		a.Cred.UID = who.deletes
		_, during, err := a.RemoveAll(ctx, []string{"/inbox/lab"})
		a.must(err)
		kept, err := a.FindDeleted(ctx, []string{"/inbox/lab"}, during)
		a.must(err)

		a.Cred.UID = who.undoes
		_, err = a.RestoreAll(ctx, []Choice{{kept[0], during}})
		a.must(err)
		if got := a.tokenFolder(); got != want || !a.has("/inbox/lab/scan") {
			t.Errorf("with the users %+v, the token is for %q, want %q", who, got, want)
		}
	}
}

func TestCopyOfAMovedFolderTakesNoToken(t *testing.T) {
	ctx := t.Context()
	a := newAlbum(t, "/lab/scan")
	a.addToken("/lab")
	a.propose(&fs.Snapshot{Name: "s"})
	a.move("/lab", "/moved")

	a.must(a.Restore(ctx, Past+"/s/lab/scan", "/lab/scan", false))
	if got := a.tokenFolder(); got != "/moved" {
		t.Errorf("the token is for %q", got)
	}
}

func TestTokenSurvivesAMoveToAnotherQuota(t *testing.T) {
	for moved, want := range map[string]string{"/inbox/lab": "/limited/lab", "/inbox": "/limited/inbox/lab"} {
		a := newAlbum(t, "/inbox/lab/run/scan", "/limited/other")
		a.addToken("/inbox/lab")
		limited, err := a.Stat(t.Context(), "/limited")
		a.must(err)
		a.propose(&fs.SetQuota{Dir: limited.Ino, MaxFiles: 100})

		a.move(moved, "/limited/"+path.Base(moved))
		if got := a.tokenFolder(); got != want || !a.has(want+"/run/scan") {
			t.Errorf("after the move of %s, the token is for %q", moved, got)
		}
	}
}
