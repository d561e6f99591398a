package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestGettingThingsBack(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"versions": versionsFollowRenames, "many versions": olderVersionsAreOffered, "over changes": restoreOverChangedFiles,
		"quota": restoredFolderHasItsQuota, "one deletion": folderReturnsAsItWasDeleted, "snapshots": snapshotsOfAFolder,
		"full trash": trashListsNewestDeletion,
	})
}

func (v *visitor) replace(name, text string) {
	v.w.t.Helper()
	v.post("/put"+name+"?replace=yes", text).want(v.w.t, 204, "")
}

// wantVersions checks what `wakefs log` lists, by reading each version.
func (o *office) wantVersions(name string, want ...string) {
	o.t.Helper()
	var got []string
	for _, v := range ask[[]admin.FileVersion](o.world, string(admin.ListVersions), admin.VersionsRequest{Path: []byte(name), Limit: 20}) {
		got = append(got, o.ada.get("/download"+v.Path).want(o.t, 200, "").text)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		o.t.Errorf("%s has the versions %q, want %q", name, got, want)
	}
}

func versionsFollowRenames(o *office) {
	o.ada.replace("/home/ada/v/a/draft", "one")
	o.ada.replace("/home/ada/v/a/draft", "two")
	o.ada.acts("/rename/home/ada/v/a", "to=b", "Renamed")
	o.ada.replace("/home/ada/v/b/draft", "three")
	o.ada.acts("/rename/home/ada/v/b/draft", "to=final", "Renamed")

	o.wantVersions("/home/ada/v/b/final", "three", "two", "one")
	if page := o.ada.get("/files/home/ada/v/b/final"); strings.Count(page.text, ">Restore<") != 2 {
		o.t.Errorf("the page does not offer two versions:\n%s", page.text)
	}
	o.ada.get("/trash/home/ada/v").want(o.t, 200, "Nothing to bring back")
	o.bob.reads(403, "/.past/deleted/home/ada/v/a/draft")

	o.ada.acts("/delete/home/ada/v/b/final", "confirmed=yes", "Deleted")
	o.wantVersions("/home/ada/v/b/final", "three", "two", "one")
	o.ada.get("/trash/home/ada/v").want(o.t, 200, "<bdi>final<").lacks(o.t, "<bdi>draft<")
}

func olderVersionsAreOffered(o *office) {
	for i := range 14 {
		o.ada.replace("/home/ada/often", fmt.Sprint(i))
	}
	o.ada.get("/files/home/ada/often").want(o.t, 200, "History has older versions")
	page := o.ada.get("/files/home/ada/often?older=yes").lacks(o.t, "History has older versions")
	if n := strings.Count(page.text, ">Restore<"); n != 13 {
		o.t.Errorf("the page offers %d versions", n)
	}
}

func restoreOverChangedFiles(o *office) {
	const dir, restore = "/home/ada/over", "/restore/.past/over/home/ada/over"
	for _, name := range []string{"same", "sub/changed", "deleted", "late"} {
		o.ada.replace(dir+"/"+name, "then")
	}
	o.snapshot("over")
	o.ada.replace(dir+"/sub/changed", "now")
	o.ada.replace(dir+"/added", "now")
	o.ada.acts("/delete"+dir+"/deleted", "confirmed=yes", "Deleted")

	question := o.ada.post(restore, "").want(o.t, 200, "replaces 1 changed file").want(o.t, 200, dir+"/sub/changed")
	o.ada.replace(dir+"/late", "unseen")
	o.ada.post(restore, "confirmed=yes&replace=yes"+question.seen(o.t, "/restore")).want(o.t, 409, hasChanged)
	o.ada.post(restore, "confirmed=yes&replace=yes&keep=yes").want(o.t, 200, "Nothing was replaced")
	o.holds(dir, "added", "now", "deleted", "then", "late", "unseen", "same", "then", "sub/changed", "now")

	question = o.ada.post(restore, "").want(o.t, 200, "replaces 2 changed files")
	o.ada.acts(restore, "confirmed=yes&replace=yes"+question.seen(o.t, "/restore"), "Replaced 2 changed files. Kept 2 unchanged")
	o.holds(dir, "added", "now", "deleted", "then", "late", "then", "same", "then", "sub/changed", "then")
	o.wantVersions(dir+"/late", "then", "unseen", "then")
	o.ada.acts(restore, "", "Kept 4 unchanged files")
}

func restoredFolderHasItsQuota(o *office) {
	o.ada.put("/home/ada/limited/file", 204)
	o.admin.acts("/history/quota", "folder=/home/ada/limited&size=1MiB", "is set")
	o.snapshot("limited")
	o.ada.acts("/delete/home/ada/limited", "confirmed=yes", "Deleted")
	o.ada.acts("/restore/.past/limited/home/ada/limited", "", "Restored 1 quota too")
	o.ada.post("/put/home/ada/limited/large", strings.Repeat("x", 2<<20)).want(o.t, 507, "quota")
}

func folderReturnsAsItWasDeleted(o *office) {
	const dir = "/home/ada/once"
	for _, name := range []string{"kept", "sub/kept", "sub/unwanted"} {
		o.ada.put(dir+"/"+name, 204)
	}
	o.ada.acts("/delete"+dir+"/sub/unwanted", "confirmed=yes", "Deleted")
	o.ada.acts("/delete"+dir, "confirmed=yes", "Deleted")
	o.ada.post("/restore/.past/deleted"+dir, "").want(o.t, 200, "Also restore 1 item")
	o.ada.acts("/restore/.past/deleted"+dir, "confirmed=yes", "Restored")
	o.holds(dir, "kept", "text", "sub/kept", "text")
}

func snapshotsOfAFolder(o *office) {
	o.snapshot("without")
	o.ada.put("/home/ada/snapped/file", 204)
	o.snapshot("with")
	o.ada.get("/files/home/ada/snapped").want(o.t, 200, `href="?snapshots=yes"`)
	page := o.ada.get("/files/home/ada/snapped?snapshots=yes").want(o.t, 200, `href="/files/.past/with/home/ada/snapped"`)
	page.lacks(o.t, "/.past/without")
	for _, s := range ask[[]admin.Snapshot](o.world, string(admin.ListSnapshots), nil) {
		page.want(o.t, 200, s.Taken.UTC().Format("2006-01-02T15:04:05"))
	}
	o.bob.get("/files/home/ada/snapped?snapshots=yes").want(o.t, 403, "")
}

func trashListsNewestDeletion(o *office) {
	o.folderOf(adaID, "/busy", 0o755)
	remove := func(dir, name string) {
		o.write(adaID, dir+"/"+name, "", 0o644)
		a, err := o.stat(dir)
		check(o.t, err)
		tx := &fs.Tx{Time: time.Now().UnixNano(), Cred: *cred(adaID), Check: true, Ops: []fs.Op{&fs.Unlink{Parent: a.Ino, Name: name}}}
		_, err = o.files.Meta().Propose(o.t.Context(), tx, fs.Accepted)
		check(o.t, err)
	}
	for i := range 400 {
		remove(fmt.Sprint("/busy/d", i%200), fmt.Sprint("f", i))
	}
	remove("/busy/z/deep", "newest")
	o.write(adaID, "/busy/z/passage/stays", "", 0o644)
	o.chmod("/busy/z/passage", 0o333)
	remove("/busy/z/passage", "HIDDEN")
	check(o.t, o.files.Meta().Sync(o.t.Context()))

	o.ada.get("/trash/busy").want(o.t, 200, "There may be more").want(o.t, 200, "<bdi>newest<").lacks(o.t, "HIDDEN")
	o.ada.get("/trash/busy?q=newest").want(o.t, 200, "<bdi>newest<").lacks(o.t, "<bdi>f399<")
}
