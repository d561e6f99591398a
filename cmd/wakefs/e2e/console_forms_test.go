package e2e

import (
	"encoding/json"
	"strings"

	"github.com/chromedp/chromedp/kb"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// formsByKeyboard goes through an error, a notice and a question, and then back.
func formsByKeyboard(n *testNode, b *browser) {
	b.tolerate("status of 40[09]")
	b.enter("nav a", "History")
	b.typeInto("[name=name]", "daily")
	b.enter("#snapshot", "")
	b.see("#notice:focus", "Took the snapshot daily")
	b.typeInto("[name=name]", "daily")
	b.enter("#snapshot", "")
	b.see("form:has(#snapshot) .form-error", "“daily” already exists: choose another name")
	b.await(`document.querySelector("[name=name]").value == "daily"`)
	b.accessible()

	const remove = `[action$="name=daily"] button`
	b.enter(remove, "")
	b.press(kb.Escape)
	b.see(remove+":focus", "")
	b.enter(remove, "")
	b.enter("#confirm", "")
	b.see("#notice", "Deleted the snapshot")
	b.enter("nav a", "Cluster")
	b.await(`location.pathname != "/cluster" || (history.back(), true)`)
	b.await(`document.querySelector("#snapshots") && !document.querySelector(".modal")`)
	b.leave(func() { b.await(`!window.left || (location.reload(), true)`) })
	b.see("#snapshots", "")
	b.await(`!document.querySelector("#notice")`)
	if list := n.ok("snapshot", "list"); strings.Contains(list, "daily") {
		n.t.Errorf("a form was sent again:\n%s", list)
	}

	// An error and its input outlast the updates of a live page.
	b.open("/functions/thumbnail")
	b.typeInto("[name=over]", "/photos/[")
	b.enter("button", "Run over them")
	b.see("#tools .form-error", "")
	n.write("photos/lake.jpg", landscape(n.t, 2, 600))
	b.see("#calls", "/photos/lake.jpg")
	b.see("#tools .form-error", "")
	b.await(`document.querySelector("[name=over]").value == "/photos/["`)
	b.accessible()
}

// editByKeyboard types into a script, loses the login, and tries the draft on a photo. Another
// user who logs in meanwhile is not offered the draft.
func editByKeyboard(n *testNode, b *browser) {
	b.enter("#edit", "")
	b.tabTo("#text", "")
	b.press(kb.End, kb.ModifierCtrl)
	b.press(`const mine = "<b>" // if`)
	b.see("#colors > :last-child .keyword", "const")
	b.see("#colors > :last-child .string", `"<b>"`)
	b.see("#colors > :last-child .comment", "// if")
	b.press(kb.Enter)
	b.await(`[...document.querySelector("#colors").children].map(e => e.textContent).join("\n") ==
		document.querySelector("#text").value`)

	b.tolerate("401 .Unauthorized.")
	n.ok("web", "--log-out")
	b.see("h1", "Log in")
	var key admin.NewS3Key
	out := n.ok("s3", "key", "add", "colleague", "--json", "--bucket", "triggers")
	if err := json.Unmarshal([]byte(out), &key); err != nil {
		n.t.Fatal(err)
	}
	b.fill("[name=key]", key.ID)
	b.fill("[name=secret]", key.Secret)
	b.enter("button", "Log in")
	b.await(`document.querySelector("#colors") && document.querySelector("#draft").hidden`)
	b.logIn(n)
	b.open("/functions/thumbnail/edit")
	b.tabTo("#restore", "")
	b.press(kb.Enter)
	b.see("#colors .string", `"<b>"`)

	for _, step := range [][2]string{
		{"#pick", ""}, {"#picker a", "Parent folder"}, {"#picker li a", "photos"},
		{"#picker li button", "hills.jpg"},
	} {
		b.tabTo(step[0], step[1])
		b.press(kb.Enter)
	}
	b.enter("#try:focus", "")
	b.see("#tried .results", "/photos/thumbs/hills.jpg")
	b.await(`document.querySelector("#tried canvas").width == 256`)
	b.accessible()
	b.leave(func() { b.press("s", kb.ModifierCtrl) })
	b.see("#notice", "Saved as version")
	b.await(`!Object.keys(localStorage).some(key => key.startsWith("draft"))`)

	b.open("/functions/thumbnail/edit")
	b.tabTo("#text", "")
	b.press("// unsaved")
	b.await(`JSON.stringify(localStorage).includes("unsaved")`)
	b.press(kb.Escape)
	b.enter(".who button", "Log out")
	b.see("h1", "Log in")
	b.await(`!JSON.stringify(localStorage).includes("unsaved")`)
	b.logIn(n)
}
