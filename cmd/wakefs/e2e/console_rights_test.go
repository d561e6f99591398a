package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// A bureau is a team whose people have fixed IDs, so that the kernel can judge what the pages say.
type bureau struct {
	*team
	s3 string // the address of the endpoint
}

// bureauIDs are the arguments of setpriv for each person. Bob and Dan are in the group office.
var bureauIDs = map[string]string{
	"ada":  "--reuid=20001 --regid=20001 --clear-groups",
	"bob":  "--reuid=20002 --regid=20002 --groups=20100",
	"dan":  "--reuid=20003 --regid=20003 --groups=20100",
	"eve":  "--reuid=20004 --regid=20004 --clear-groups",
	"root": "--clear-groups",
}

// newBureau opens a browser at a node's console, in which Ada is logged in last.
func newBureau(n *testNode) *bureau {
	u := &bureau{team: &team{testNode: n, desk: newBrowser(n.t)}}
	n.script("chmod 755 .")
	b := u.desk
	b.logIn(n)
	b.tolerate("status of 40[13]")
	n.ok("user", "add", "dan", "--uid", "20003", "--group", "office:20100", "--no-password")
	n.ok("user", "add", "eve", "--uid", "20004", "--no-password")
	for _, person := range [][]string{{"bob", "--uid", "20002", "--group", "office"}, {"ada", "--uid", "20001"}} {
		_, invitation, _ := strings.Cut(n.ok(append([]string{"user", "add"}, person...)...), "/invitation")
		b.open("/invitation" + strings.TrimSpace(invitation))
		b.fill("[name=password]", password)
		b.fill("[name=again]", password)
		b.click("button", "Save")
		b.see("h1", person[0])
	}
	return u
}

// as waits until a script succeeds for a person, in Ada's home on the mount.
func (u *bureau) as(person, script string) {
	u.t.Helper()
	args := append(strings.Fields(bureauIDs[person]), "sh", "-ec", "A=$0/home/ada; "+script, u.path())
	u.eventually(person+": "+script, func() error {
		if out, err := exec.Command("setpriv", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

func (u *bureau) share(p, with, may string) {
	u.t.Helper()
	b := u.desk
	b.open("/permissions" + p)
	b.fill("#grant [name=with]", with)
	b.fill("#grant [name=may]", may)
	b.click("#grant button", "Share")
	b.see("#notice", "Shared with")
}

func (u *bureau) unshare(p, with string) {
	u.t.Helper()
	b := u.desk
	b.open("/permissions" + p)
	b.click("#colleagues button", with)
	b.see("form", "pass to ada")
	b.click("#confirm", "")
}

// move moves a folder with the picker, and leaves its checkbox as it is.
func (u *bureau) move(p, to string) {
	u.t.Helper()
	b := u.desk
	b.open("/files" + p)
	b.tap("#more", "")
	b.click("button", "Move this folder")
	b.fill("#destination [name=typed]", to)
	b.click("#destination button", "Go")
	b.click("#confirm", "Move to")
	b.see("#notice", "Moved")
}

func TestOwnerDecidesInBrowser(t *testing.T) {
	testkit.NeedRoot(t)
	ownerDecides(newBureau(startNode(t, "--web", testkit.Addr(t))))
}

func TestOwnerDecidesOnFollower(t *testing.T) {
	testkit.NeedRoot(t)
	ownerDecides(newBureau(startFollower(t)))
}

// startFollower starts two nodes that serve the console and S3, and returns the follower.
func startFollower(t *testing.T) *testNode {
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at, "--web", testkit.Addr(t), "--s3", testkit.Addr(t))
	second := first.join(at, "--web", testkit.Addr(t), "--s3", testkit.Addr(t))
	if first.leader(first, second) == second {
		return first
	}
	return second
}

func ownerDecides(u *bureau) {
	u.endShare()
	u.narrowShare()
	u.moveIntoPrivateFolder()
	u.colleagueMovesFolderOut()
	u.linksBelongToTheirFiles()
	u.formActsOnWhatItShowed()
	u.restoreOverChanges()
	u.linksFitAPhone()

	u.desk.open("/account")
	u.desk.click("header button", "Log out")
	u.desk.logIn(u.testNode)
	u.staleUserPage()
	u.staleRejection()
	u.rollbackHolds()
	u.restoreWithQuota()
	u.desk.open("/login") // any other page would report that the node is gone
}

func (u *bureau) endShare() {
	u.as("ada", "mkdir -p $A/audit/info; echo info >$A/audit/info/a.txt")
	u.share("/home/ada/audit", "office", "change")
	u.share("/home/ada/audit/info", "bob", "view")
	u.as("dan", "echo findings >$A/audit/notes.txt")
	u.as("bob", "grep findings $A/audit/notes.txt")

	u.unshare("/home/ada/audit", "office")
	u.desk.see("#notice", "apart from the owner: bob (info). Who can change something: nobody.")
	u.as("bob", "cat $A/audit/info/a.txt; test ! -r $A/audit/notes.txt -a ! -w $A/audit/notes.txt")
	u.as("ada", "test -O $A/audit/notes.txt; echo corrected >$A/audit/notes.txt")
}

func (u *bureau) narrowShare() {
	u.as("ada", "mkdir $A/budget")
	u.share("/home/ada/budget", "office", "change")
	u.as("dan", "mkdir -p $A/budget/dans; echo 1 >$A/budget/dans/upload")
	u.as("ada", "echo 2 >$A/budget/dans/hers")

	u.share("/home/ada/budget", "office", "view")
	u.desk.see("#notice", "apart from the owner: bob, dan, the group office. Who can change something: nobody.")
	u.share("/home/ada/budget", "eve", "view")
	for _, person := range []string{"bob", "dan", "eve"} {
		u.as(person, `cat $A/budget/dans/upload $A/budget/dans/hers; cd $A/budget
			test -z "$(find . -writable -o -user $(id -u))"`)
	}
}

func (u *bureau) moveIntoPrivateFolder() {
	u.as("ada", "mkdir -p $A/menus $A/private; chmod 700 $A/private; echo soup >$A/menus/monday")
	u.share("/home/ada/menus", "eve", "view")

	u.move("/home/ada/menus", "/home/ada/private")
	u.desk.see("#notice", "closed to eve, who can no longer open")
	u.as("eve", "test ! -r $A/private/menus/monday")
	u.share("/home/ada/private/menus", "eve", "view")
	u.as("eve", "grep soup $A/private/menus/monday")
}

func (u *bureau) colleagueMovesFolderOut() {
	b := u.desk
	u.as("ada", "mkdir -p $A/plan/contracts; echo signed >$A/plan/contracts/a.txt")
	u.share("/home/ada/plan", "office", "change")
	u.sitDown("bob")
	u.move("/home/ada/plan/contracts", "/home/bob")
	u.as("bob", "grep signed $0/home/bob/contracts/a.txt")

	u.sitDown("ada")
	u.unshare("/home/ada/plan", "office")
	b.open("/trash/home/ada/plan")
	b.click(rowOf("contracts")+" button", "Restore")
	u.as("ada", "grep signed $A/plan/contracts/a.txt")
	u.as("bob", "test ! -r $A/plan/contracts/a.txt")
}

// fetches checks the status that a stranger gets with curl.
func (u *bureau) fetches(status string, args ...string) {
	u.t.Helper()
	args = append([]string{"-qs", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}"}, args...)
	if out, err := exec.Command("curl", args...).Output(); err != nil || string(out) != status {
		u.t.Errorf("curl %q: %s, %v; want %s", args, out, err, status)
	}
}

func (u *bureau) publish(p string) string {
	u.desk.open("/files" + p)
	u.desk.tap("button", "Public link")
	u.desk.click("#public-link button", "Make a link")
	return u.desk.copyable()
}

func (u *bureau) linksBelongToTheirFiles() {
	b := u.desk
	u.as("ada", "mkdir $A/scans; echo 1 >$A/scans/a.txt; echo 2 >$A/scans/b.txt")
	first, second := u.publish("/home/ada/scans/a.txt"), u.publish("/home/ada/scans/b.txt")
	b.open("/links/home/ada/scans")
	b.click("#add-link button", "Make a link")
	upload := b.copyable()

	u.as("ada", "mv $A/scans $A/filed; cd $A/filed; sed -i s/1/3/ a.txt; mv a.txt c.txt; rm b.txt; echo 4 >b.txt")
	u.fetches("200", first)
	u.fetches("403", second)
	u.fetches("201", "-X", "PUT", "-d", "sent", upload+"/d.txt")
	u.as("ada", "grep sent $A/filed/d.txt; test ! -e $A/scans")

	b.open("/files/home/ada/filed")
	b.see(rowOf("c.txt"), "public link")
	b.see(rowOf("b.txt"), "private")
	b.open("/files/home/ada/filed/c.txt")
	b.accessible()
	b.click("#public-links button", "Revoke")
	b.see("#notice", "Revoked")
	u.fetches("403", first)
}

func (u *bureau) formActsOnWhatItShowed() {
	b := u.desk
	b.tolerate("status of 409")
	u.as("ada", "mkdir -m 755 $A/stale")
	b.open("/permissions/home/ada/stale")
	u.as("ada", "chmod 700 $A/stale")
	b.click("#mode button", "Save")
	b.see(".form-error", "has changed since this page was loaded")
	u.as("ada", "test $(stat -c %a $A/stale) = 700")
}

func (u *bureau) restoreOverChanges() {
	b := u.desk
	u.as("ada", "mkdir $A/books; echo then >$A/books/changed; echo then >$A/books/same")
	u.ok("snapshot", "add", "closing")
	u.as("ada", "echo now >$A/books/changed")
	b.open("/files/home/ada/books")
	b.tap("#more", "")
	b.click("#menu a", "Snapshots")
	b.click("#snapshots a", "closing")
	b.tap("#more", "")
	b.click("button", "Restore this folder")
	b.click("#confirm", "Replace")
	b.see("#notice", "Replaced 1 changed file. Kept 1 unchanged file.")
	u.as("ada", "grep then $A/books/changed")

	u.as("ada", "mv $A/books/changed $A/books/renamed; mv $A/books $A/shelf")
	b.open("/files/home/ada/shelf/renamed")
	b.see("#provenance", "Replaced at")
	b.open("/trash/home/ada/shelf")
	b.see("main", "Nothing to bring back")

	u.as("ada", "cd $A/shelf; for i in $(seq 13); do echo $i >new; mv new often; done")
	b.open("/files/home/ada/shelf/often")
	b.see("#provenance", "History has older versions")
}

func (u *bureau) linksFitAPhone() {
	b := u.desk
	u.must(chromedp.Do(b.ctx, chromedp.EmulateViewport(390, 800)))
	b.open("/links/home/ada/filed")
	b.await(`document.querySelector("#links tbody button").getBoundingClientRect().right <= 390`)
	u.must(chromedp.Do(b.ctx, chromedp.EmulateViewport(1280, 900)))
}

// The following steps are an administrator's.

func (u *bureau) staleUserPage() {
	b := u.desk
	b.open("/users/dan")
	u.ok("user", "set", "dan", "--group", "")
	b.fill("#change-user [name=quota]", "1GiB")
	b.click("#change-user button", "Save")
	b.see(".form-error", "has changed since this page was loaded")
	if row := regexp.MustCompile(`(?m)^dan .*`).FindString(u.ok("user", "list")); row == "" || strings.Contains(row, "office") {
		u.t.Errorf("dan is %q", row)
	}
}

// inspector rejects a file that is shorter than Least, and accepts any other.
const inspector = `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:param
var Least = 5

//wake:on arrive /orders/*
func Handle(c *wake.Context, e wake.Event) error {
	text, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	if len(text) < Least {
		return c.Reject(e, "too short: "+string(text))
	}
	return c.WriteFile("/accepted/"+e.Name, text)
}
`

// awaitState waits until the command lists the order in a state.
func (u *bureau) awaitState(state, reason string) {
	u.t.Helper()
	u.eventually("the order is "+state, func() error {
		list := jsonOf[[]admin.Outcome](u.testNode, "function", "files", "inspector")
		if len(list) != 1 || string(list[0].State) != state || !strings.Contains(list[0].Reason, reason) {
			return fmt.Errorf("the files are %+v", list)
		}
		return nil
	})
}

func (u *bureau) staleRejection() {
	b := u.desk
	u.deploy("inspector", inspector)
	u.write("orders/a", "one")
	u.awaitState("rejected", "short: one")
	b.open("/attention/orders")
	b.see("#needy", "short: one")
	u.write("orders/a", "two")
	u.awaitState("rejected", "short: two")
	b.click("#needy button", "Dismiss")
	b.see(".form-error", "has changed since this page was loaded")
	u.awaitState("rejected", "short: two")

	b.open("/files/orders/a")
	b.click("#results button", "Dismiss")
	u.awaitState("skipped", "")
	b.open("/files/orders")
	b.click(rowOf("a")+" button", "Run again")
	b.click("#confirm", "")
	u.awaitState("rejected", "short: two")
}

func (u *bureau) rollbackHolds() {
	b := u.desk
	b.open("/functions/inspector/values")
	b.fill("[name='value.Least']", "100")
	b.click("#review", "")
	b.click("#confirm", "Save")
	b.see("#notice", "Saved as version")
	u.ok("function", "rollback", "inspector")

	b.open("/functions/inspector/values")
	b.await(`document.querySelector("[name='value.Least']").value == "5"`)
	b.open("/functions/inspector/edit")
	b.see("#rolled-back", "")

	// The page never gets the response to a trial, so Save is pressed while one is under way.
	b.await(`(original => window.fetch = (url, options) => options.body?.get("do") != "try" ? original(url, options) :
		new Promise((_, reject) => options.signal?.addEventListener("abort", reject)))(window.fetch)`)
	b.fill("#text", inspector+"// edited\n")
	b.tap("#try", "")
	b.see("#try[aria-busy]", "")
	b.click("#save", "")
	b.see("#notice", "Saved as version")

	u.write("orders/b", "long enough")
	u.as("root", "grep enough $0/accepted/b; grep edited $0/triggers/inspector.go")
}

func (u *bureau) restoreWithQuota() {
	b := u.desk
	u.write("limited/file", "then")
	u.ok("quota", "add", u.path("limited"), "1MiB")
	u.ok("snapshot", "add", "limited")
	u.must(os.RemoveAll(u.path("limited")))
	b.open("/files/.past/limited/limited")
	b.tap("#more", "")
	b.click("button", "Restore this folder")
	b.see("#notice", "Restored 1 quota too")
	u.as("root", "cd $0/limited; grep then file; if head -c 3M /dev/urandom >large && sync large; then exit 1; fi")
}

// TestCredentialsFromConsole makes keys and a token in the browser, and then changes their users.
// It uses a follower, which passes each change to the leader.
func TestCredentialsFromConsole(t *testing.T) {
	testkit.NeedRoot(t)
	u := newBureau(startFollower(t))
	u.s3 = u.flag("--s3")
	u.boss = newBrowser(t)
	u.boss.logIn(u.testNode)
	u.as("ada", "mkdir $A/team; echo private >$A/diary")
	u.share("/home/ada/team", "office", "change")
	u.as("ada", "echo plan >$A/team/plan")

	u.tokenReadsAsBob()
	u.keysFollowGroupsAndRole()
	u.keyForRootEndsWithRole()
	u.desk.open("/login")
	u.boss.open("/login")
}

func (u *bureau) tokenReadsAsBob() {
	u.boss.open("/access")
	u.boss.fill("#tokens [name=folder]", "/home")
	u.boss.fill("#tokens [name=user]", "bob")
	u.boss.click("#addfoldertoken", "")
	token := regexp.MustCompile(`--token[ =](\S+)`).FindStringSubmatch(u.boss.copyable())
	if token == nil {
		u.t.Fatalf("no token is in %q", u.boss.copyable())
	}
	machine := newNode(u.t, "--state", u.t.TempDir(), "--token", token[1])
	machine.at = u.listen()
	machine.start()
	machine.prepare("grep plan home/ada/team/plan; if cat home/ada/diary; then exit 1; fi")

	u.setGroups("bob", "")
	u.as("ada", "echo later >$A/team/later")
	machine.prepare("ls home/bob; if cat home/ada/team/later; then exit 1; fi")
	machine.stop()
	u.setGroups("bob", "office")
}

// copiedKey returns a client with the key that a page shows.
func (u *bureau) copiedKey(b *browser) *s3test.Client {
	key := regexp.MustCompile(`(?s)(?:KEY_ID=|Access key: )(\S+).*(?:ACCESS_KEY=|Secret key: )(\S+)`).FindStringSubmatch(b.copyable())
	if key == nil {
		u.t.Fatalf("no key is in %q", b.copyable())
	}
	return s3test.New("http://"+u.s3, key[1], key[2])
}

func (u *bureau) addKey(b *browser, name, user string) *s3test.Client {
	b.open("/access")
	b.fill("#keys [name=name]", name)
	b.fill("#keys [name=user]", user)
	b.fill("#keys [name=buckets]", "home")
	b.click("#addkey", "")
	return u.copiedKey(b)
}

// keyMay checks whether a key reads a file, and whether it writes another beside that.
func (u *bureau) keyMay(key *s3test.Client, object string, read, write bool) {
	u.t.Helper()
	for method, want := range map[string]bool{"GET": read, "PUT": write} {
		target := object
		if method == "PUT" {
			target = path.Join(path.Dir(object), "by-key")
		}
		res, err := key.Do(u.t.Context(), method, target, nil)
		u.must(err)
		if wanted := map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[want]; res.Status != wanted {
			u.t.Errorf("%s %s: status %d, want %d", method, target, res.Status, wanted)
		}
	}
}

func (u *bureau) setRole(name, role string) {
	u.boss.open("/users/" + name)
	u.boss.fill("#change-user [name=role]", role)
	u.boss.click("main button", "Save")
	u.boss.see(".banner", "Saved the changes")
}

func (u *bureau) keysFollowGroupsAndRole() {
	const plan = "home/ada/team/plan"
	given := u.addKey(u.boss, "given", "bob")
	u.sitDown("bob")
	u.desk.open("/account")
	u.desk.fill("[action$='/account/key'] [name=name]", "laptop")
	u.desk.click("#addkey", "")
	own := u.copiedKey(u.desk)
	check := func(read, write bool, claim string) {
		u.t.Helper()
		u.keyMay(given, plan, read, write)
		u.keyMay(own, plan, read, write)
		u.boss.open("/access")
		u.boss.await(`[...document.querySelectorAll("#keys tbody tr")].filter(row => row.cells[3].innerText == %s).length == 2`, claim)
	}

	u.setGroups("bob", "")
	check(false, false, "read, write") // in his home, for example
	u.setGroups("bob", "office")
	check(true, true, "read, write")
	u.setRole("bob", "viewer")
	check(true, false, "read")
	u.setRole("bob", "user")
	check(true, true, "read, write")
}

func (u *bureau) keyForRootEndsWithRole() {
	const diary = "home/ada/diary"
	u.setRole("bob", "administrator")
	key := u.addKey(u.desk, "as-root", "0:0")
	u.keyMay(key, diary, true, true)
	u.desk.open("/account")

	u.setRole("bob", "user")
	u.keyMay(key, diary, false, false)
	u.boss.open("/access")
	u.boss.see("#keys tr", "suspended")
	u.setRole("bob", "administrator")
	u.keyMay(key, diary, true, true)
}
