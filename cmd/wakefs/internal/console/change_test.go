package console_test

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/examples"
)

// TestChanges installs, configures, upgrades and edits functions as a user with a key.
func TestChanges(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.chmod("/triggers", 0o1777)
	w.write(ada, "/home/.keep", "", 0o644)
	v := w.logIn(w.addKey(admin.S3Key{Name: "ada", Buckets: []string{"home", "triggers"}}))
	for _, part := range []func(*world, *visitor){installing, changingValues, missingValues, upgrading, editingFiles, largeVersions} {
		part(w, v)
	}
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)">`)

// agreed returns the form that a review submits.
func (r response) agreed() string {
	form := url.Values{}
	for _, m := range hiddenField.FindAllStringSubmatch(r.text, -1) {
		form.Add(html.UnescapeString(m[1]), html.UnescapeString(m[2]))
	}
	return form.Encode()
}

func (w *world) show(name string) admin.FunctionDetail {
	w.t.Helper()
	return ask[admin.FunctionDetail](w, "trigger.show", admin.FunctionRequest{Trigger: name, Brief: true})
}

// wantValues checks the live version's file of values.
func (w *world) wantValues(name, want string) {
	w.t.Helper()
	if got := w.show(name).Files[name+".params"]; got != want {
		w.t.Errorf("%s has the values %q, want %q", name, got, want)
	}
}

func installing(w *world, v *visitor) {
	const at, folder = "/library/thumbnail", `/home/<b>"a" [1]`
	t := w.t
	v.get(at).want(t, 200, "The longer side of a thumbnail").want(t, 200, `type="number"`)
	v.get("/library/photosort").want(t, 200, "<option selected>month")
	v.post(at, "name=a/b&value.In=home&value.Size=big").want(t, 400, `value="home"`).want(t, 400, `value="big"`).
		want(t, 400, "does not start with /").want(t, 400, "is not a whole number").want(t, 400, "cannot be the name")
	w.write(0, "/home/roots/.keep", "", 0o644)
	w.chmod("/home/roots", 0o755)
	v.post(at, "name=small&value.In=/home/roots/in").want(t, 403, "permission denied")

	review := v.post(at, url.Values{"name": {"small"}, "value.In": {folder}, "value.Size": {"256"}}.Encode())
	review.want(t, 200, "user 1001").want(t, 200, "<bdi>"+html.EscapeString(folder))
	v.post(at, review.agreed()+"&do=back").want(t, 200, `value="`+html.EscapeString(folder))
	v.post(at, strings.Replace(review.agreed(), "256", "64", 1)).want(t, 409, "since your review")
	if _, err := w.stat(folder); err == nil {
		t.Error("a review has created the folder")
	}
	v.get("/functions/small").want(t, 404, "")

	v.post(at, review.agreed()).want(t, 303, "")
	v.get("/functions/small").want(t, 200, "Installed as version").want(t, 200, "<code>"+html.EscapeString(folder))
	w.wantValues("small", "In: "+folder+"\n")
	if a, err := w.stat(folder); err != nil || a.UID != ada || w.show("small").Owner != ada {
		t.Errorf("the folder or the function is not the user's: %+v, %v", a, err)
	}
	v.post(at, review.agreed()).want(t, 400, "you have a function of this name")

	w.chmod("/triggers", 0o755)
	v.post(at, "name=other&value.In=/home").want(t, 409, "permission denied")
	w.chmod("/triggers", 0o1777)
}

func changingValues(w *world, v *visitor) {
	const at = "/functions/small/values"
	t, first := w.t, w.show("small").Version
	v.post(at, "value.Size=256").want(t, 303, "")
	v.post(at, v.post(at, "value.Size=64").want(t, 200, "256 → 64").agreed()).want(t, 303, "")

	review := v.post(at, "value.In=/home&value.Size=256").want(t, 200, "Wider than before")
	v.post(at, review.agreed()).want(t, 400, "you have not agreed")
	v.get(at).want(t, 200, `value="64"`)
	v.post(at, review.agreed()+"&wider=on").want(t, 303, "")
	w.wantValues("small", "In: /home\n")

	review = v.post(at, "value.Size=32")
	v.post("/functions/small/rollback?version="+first, "").want(t, 303, "")
	v.get(at).want(t, 200, "starts from the live version")
	v.post(at, review.agreed()).want(t, 409, "since your review")
	if w.show("small").Version != first {
		t.Error("new values have ended the rollback")
	}
}

// missingValues completes a function that is refused for want of values.
func missingValues(w *world, v *visitor) {
	const at = "/functions/kinds/values"
	t := w.t
	w.write(ada, "/triggers/kinds.go", copier("/home/kinds/*", "/home/out", "")+`
var (
	// <script>alert(1)</script>
	//wake:param
	Name string
	//wake:param
	Loud = true
	//wake:param
	Lines = "a\nb"
)`, 0o644)
	w.settle()
	v.get("/functions/kinds").want(t, 200, "Set its parameters")
	v.get(at).want(t, 200, "&lt;script&gt;").want(t, 200, `value="true" checked`).want(t, 200, "has control characters")
	v.post(at, "value.Name=").want(t, 400, "it needs a value")
	v.post(at, "value.Name=%1b").want(t, 400, "set such a value in a shell")
	v.post(at, v.post(at, "value.Name=x&value.Loud=false").agreed()+"&wider=on").want(t, 303, "")
	w.wantValues("kinds", "Name: x\nLoud: false\n")
}

// upgrading begins with a sample as an earlier release might have had it.
func upgrading(w *world, v *visitor) {
	const at = "/functions/tables/upgrade"
	t, sample := w.t, examples.Library()[1]
	old := strings.Replace(string(sample.Source), "{csv,CSV,xlsx,XLSX}", "csv", 1)
	q := funcapi.InstallRequest{
		Action: funcapi.Install, Name: "tables", Files: map[string]string{"tables.go": old},
		Lock: funcapi.Lock{Source: sample.Name}, Values: map[string]string{"In": "/home/tables"},
	}
	ask[[]admin.Installed](w, "trigger.install", admin.InstallRequest{As: *cred(ada), Functions: []funcapi.InstallRequest{q}})
	v.get("/functions/tables").want(t, 200, "another version of csv2json")
	review := v.post(at, "").want(t, 200, "Wider than before").want(t, 200, `class="added"`)
	v.post(at, review.agreed()).want(t, 400, "you have not agreed")
	v.post(at, review.agreed()+"&wider=on").want(t, 303, "")
	w.wantValues("tables", "In: /home/tables\n")
	if w.show("tables").Files["tables.go"] != string(sample.Source) {
		t.Error("the sample's source is not live")
	}
	v.post(at, "").want(t, 400, "no newer version")
}

// editingFiles edits a function with values, a declared file and a package.
func editingFiles(w *world, v *visitor) {
	const at, script = "/functions/greet/edit", `//wake:on arrive /home/greet/*
//wake:files text/*.txt
package greet

import (
	"example.com/greet/words"
	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:param
var Name string

func Handle(c *wake.Context, e wake.Event) error {
	end, err := c.ReadText(c.File("text/end.txt"))
	c.Log(words.Hello + Name + end)
	return err
}
`
	t := w.t
	for name, text := range map[string]string{
		"greet.go": script, "greet.params": "Name: Ada\n", "text/end.txt": "!", "go.mod": "module example.com/greet\n",
		"words/words.go": "package words\n\nconst Hello = \"Hello \"\n", "more/more.go": "package more\n\nconst Hello = \"Hi \"\n",
	} {
		w.write(ada, "/triggers/greet/"+name, text, 0o644)
		w.chmod("/triggers/greet", 0o755)
	}
	w.settle()
	if r := v.get(at).want(t, 200, ">words/words.go<"); strings.Contains(r.text, "live version differs") {
		t.Errorf("the editor has other files than the live version: %s", w.show("greet").Refused)
	}
	try := func(file, text string) response {
		form := v.edit(at+"?file="+file, "try", text)
		form.Set("try", "/home/.keep")
		return v.post(at+"?file="+file, form.Encode())
	}
	try("", script).want(t, 200, "Hello Ada!")
	try("", strings.ReplaceAll(script, "words", "more")).want(t, 200, "Hi Ada!")
	try("text/end.txt", "?").want(t, 200, "Hello Ada?")
	try("words/words.go", "package words\n\nconst Hello = x\n").want(t, 200, ">Line 3</a>")
	try("greet.params", "\nNome: Bob\n").want(t, 200, ">Line 2</a>")
	v.get(at+"?file=../kinds.go").want(t, 404, "")

	v.post(at+"?file=text/end.txt", v.edit(at+"?file=text/end.txt", "save", "?\n").Encode()).want(t, 303, "")
	v.get("/functions/greet/source").want(t, 200, "Saved as version").want(t, 200, `"added">&#43;?`).want(t, 200, "Name: Ada")

	w.write(ada+1, "/triggers/greet/theirs.txt", "", 0o644)
	try("", "//wake:files theirs.txt\n"+script).want(t, 200, "must have the same owner")
}

// largeVersions checks that the pages of a function with many files stay light.
func largeVersions(w *world, v *visitor) {
	files := map[string]string{"large.go": "//wake:files data/*\n" + copier("/home/large/*", "/home/out", "")}
	for _, action := range []funcapi.Action{funcapi.Install, funcapi.Upgrade} {
		for i := range 150 {
			files[fmt.Sprint("data/", i)] = strings.Repeat(string(action)+"\n", 300)
		}
		q := funcapi.InstallRequest{Action: action, Name: "large", Files: files}
		ask[[]admin.Installed](w, "trigger.install", admin.InstallRequest{As: *cred(ada), Functions: []funcapi.InstallRequest{q}})
	}
	for target, text := range map[string]string{"source": "more lines", "source?file=data/99": "upgrade", "edit": ">data/1<"} {
		if r := v.get("/functions/large/"+target).want(w.t, 200, text); len(r.text) > 100_000 {
			w.t.Errorf("%s has %d bytes", target, len(r.text))
		}
	}
}
