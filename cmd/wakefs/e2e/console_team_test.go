package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestTeam is the main job in a folder that is closed to a team. After the first login, nobody
// uses a shell or a permission box.
func TestTeam(t *testing.T) {
	checked := map[string]bool{}
	newTeam(t, func(b *browser, page string) {
		if !checked[page] { // axe-core takes seconds
			b.accessible()
		}
		checked[page] = true
	}).work()
}

// A team has one browser for its administrator, and one at which the others take turns.
type team struct {
	*testNode
	boss, desk *browser
	look       func(b *browser, page string)
}

func newTeam(t *testing.T, look func(*browser, string)) *team {
	testkit.NeedRoot(t) // for functions that run as root
	n := startNode(t, "--web", testkit.Addr(t))
	team := &team{testNode: n, boss: newBrowser(t), desk: newBrowser(t), look: look}
	team.boss.logIn(n)
	team.desk.useSite(team.boss.site)
	team.desk.tolerate("status of 403")
	return team
}

func (tm *team) work() {
	tm.invite("ada", "office")
	tm.invite("bob", "office")
	tm.invite("eve", "")
	tm.setUpFolder()

	tm.convert("ada", "people.csv", "name,age\nAda,36\n", "people.json", `"Ada"`)
	tm.convert("bob", "broken.csv", "a,b\n1,\"2\n", "broken.json.error", "line 2")
	tm.desk.open("/files/team/people.csv") // a colleague's upload leads to its result too
	tm.desk.click("#provenance a", "people.json")
	tm.desk.see("#preview", `"Ada"`)
	tm.seesNothing("eve")

	tm.setGroups("bob", "")
	tm.setGroups("eve", "office")
	tm.seesNothing("bob")
	tm.sitDown("eve")
	tm.desk.open("/files/team/broken.csv")
	tm.desk.click("#provenance a", "broken.json.error")
	tm.desk.see("#preview", "line 2")
	tm.convert("eve", "new.csv", "x\n1\n", "new.json", `"x"`)
	tm.dropOnRow()

	tm.deletes("eve", "/team/broken.csv", "/team/results/broken.json.error", "/team/new.csv", "/team/results/new.json")
	tm.deletes("ada", "/team/people.csv", "/team/results/people.json", "/team/results")
	tm.logOutSlowly()
	tm.boss.open("/login") // any other page would report that the node is gone
}

// logOutSlowly withholds the response to a logout, so that the page's live updates notice it first.
// The next user must not be led to that page.
func (tm *team) logOutSlowly() {
	b := tm.desk
	b.tolerate("status of 40[13]")
	b.open("/account")
	b.await(`window.fetch = (send => (url, options) => send(url, options).then(
		response => options.method == "POST" ? new Promise(() => {}) : response))(fetch)`)
	b.click("header button", "Log out")
	b.see("h1", "Log in")
	if query, err := eval[string](b, "location.search"); err != nil || query != "" {
		tm.t.Errorf("the login page has the query %q: %v", query, err)
	}
}

func (tm *team) invite(name, groups string) {
	tm.boss.open("/users")
	tm.boss.fill("#add-user [name=name]", name)
	tm.boss.fill("#add-user [name=groups]", groups)
	tm.boss.click("#add-user button", "Add")
	if groups != "" && !strings.Contains(tm.ok("user", "list"), groups) {
		tm.boss.see("dialog", "Make 1 new group?")
		tm.boss.click("#confirm", "")
	}
	tm.desk.open(strings.TrimPrefix(tm.boss.copyable(), tm.boss.site))
	tm.desk.fill("[name=password]", password)
	tm.desk.fill("[name=again]", password)
	tm.desk.click("button", "Save")
	tm.desk.see("h1", name)
}

func (tm *team) setGroups(name, groups string) {
	tm.boss.open("/users/" + name)
	tm.boss.fill("[name=groups]", groups)
	tm.boss.click("main button", "Save")
	tm.boss.see(".banner", "Saved the changes")
}

// sitDown logs a user in at the desk.
func (tm *team) sitDown(name string) {
	b := tm.desk
	b.open("/account")
	b.click("header button", "Log out")
	b.fill("[name=key]", name)
	b.fill("[name=secret]", password)
	b.click("button", "Log in")
	b.see("h1", name)
	b.await(`[...document.querySelectorAll("header nav a")].map(a => a.textContent).join() == "Files,Shared"`)
}

func (tm *team) setUpFolder() {
	b := tm.boss
	b.open("/files/")
	b.tap("#toolbar button", "New folder")
	b.fill("#new-folder [name=name]", "team")
	b.fill("#new-folder [name=with]", "office")
	tm.look(b, "new-folder")
	b.click("#new-folder button", "Create")
	b.see(".banner", "closed to all but the group office")
	b.open("/files/")
	b.see(rowOf("team"), "shared")
	b.see(rowOf("home"), "open to all")
	tm.look(b, "rows")

	b.open("/library/csv2json")
	b.fill(`[name="value.In"]`, "/team")
	b.fill(`[name="value.Out"]`, "/team/results")
	b.click("#review", "")
	b.click("#confirm", "")
	b.see(".banner", "Installed as version")
}

// localFile returns a file of the user's machine.
func (tm *team) localFile(name, text string) string {
	p := filepath.Join(tm.t.TempDir(), name)
	if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
		tm.t.Fatal(err)
	}
	return p
}

// convert uploads a table, and follows its page to the result. A call takes only milliseconds, so
// the administrator holds the function until the user has seen her file wait.
func (tm *team) convert(user, name, text, result, content string) {
	tm.boss.open("/functions/csv2json")
	tm.boss.click(".title button", "Disable")
	tm.boss.see("h1", "disabled")

	b := tm.desk
	tm.sitDown(user)
	b.click("nav a", "Shared")
	b.click("#shared a", "team")
	b.drop("#toolbar", tm.localFile(name, text))
	b.see(rowOf(name), "shared")
	b.await(`uploading == 0`)
	b.click(".entries a", name)
	b.see("#results", "Waiting to be processed by the function csv2json")
	tm.look(b, "waiting")

	tm.boss.click(".title button", "Enable")
	b.see("#results a", result)
	b.see("#provenance a", result)
	b.await(`!document.querySelector("main a[href*='/functions']") && !document.body.innerText.includes("Waiting")`)
	tm.look(b, "processed")
	b.click("#provenance a", result)
	b.see("#preview", content)
}

func (tm *team) seesNothing(user string) {
	b := tm.desk
	tm.sitDown(user)
	b.click("nav a", "Shared")
	b.see("#shared .empty", "")
	for _, p := range []string{"", "/people.csv", "/broken.csv", "/results/people.json", "/results/broken.json.error"} {
		b.open("/files/team" + p)
		b.see("h1", "Not allowed")
	}
}

// dropOnRow drops an old file onto the row of a folder, and then gives it a new version.
func (tm *team) dropOnRow() {
	b := tm.desk
	written := time.Date(2020, 2, 3, 4, 5, 6, 0, time.UTC)
	notes := tm.localFile("notes.txt", "first")
	if err := os.Chtimes(notes, written, written); err != nil {
		tm.t.Fatal(err)
	}
	b.open("/files/team")
	b.drop(rowOf("results"), notes)
	tm.expect("team/results/notes.txt", "first")
	if info, err := os.Stat(tm.path("team/results/notes.txt")); err != nil || !info.ModTime().Equal(written) {
		tm.t.Errorf("the upload has lost its time: %v, %v", info, err)
	}
	b.await(`uploading == 0`)

	b.open("/files/team/results/notes.txt")
	b.see("#replace button", "Upload a new version")
	b.await(`(input => {
		const chosen = new DataTransfer();
		chosen.items.add(new File(["second"], "another name.txt"));
		input.files = chosen.files;
		return input.dispatchEvent(new Event("change", {bubbles: true}));
	})(document.querySelector("#upload-version"))`)
	b.see("#preview", "second")
	b.await(`uploading == 0`)
}

func (tm *team) deletes(user string, paths ...string) {
	b := tm.desk
	tm.sitDown(user)
	for _, p := range paths {
		b.open("/files" + p)
		b.tap("#more", "")
		b.click("#delete", "")
		b.click("#confirm", "")
		b.see(".banner", "Deleted")
		tm.holds("test ! -e ." + p)
	}
}
