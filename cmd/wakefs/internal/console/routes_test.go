package console_test

import (
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// The callers. Up to the administrator, who has used a link, each may do all that the ones before
// may. The others have accounts.
const (
	nobody = iota
	readOnlyKey
	narrowKey // for /home
	scriptKey // for /home and /triggers
	administrator
	member // ada
	viewer
	namedAdministrator

	accountWriter // is no caller, but stands for all who may write and use no key
)

// allowed reports whether a caller may use a route that is for least.
func allowed(caller, least int) bool {
	switch {
	case least == accountWriter:
		return caller >= administrator && caller != viewer
	case least == member:
		return caller >= member
	case least == viewer:
		return seesAll(caller)
	case caller == member:
		return least <= scriptKey
	case caller == viewer:
		return least <= readOnlyKey
	}
	return caller >= least
}

func seesAll(caller int) bool { return caller == administrator || caller >= viewer }

// A use is a request to a route, the least caller who may make it, and the status that all who may
// get.
type use struct {
	least        int
	target, form string
	status       int
}

// uses has every route. ID stands for a call of the function mine, VERSION for its version, NODE
// for the node and TOKEN for a token.
var uses = func() map[string]use {
	all := maps.Clone(siteUses)
	maps.Copy(all, fileUses)
	maps.Copy(all, linkUses)
	maps.Copy(all, functionUses)
	return all
}()

var siteUses = map[string]use{
	"GET /static/{name}": {nobody, "/static/console.css", "", 200},
	"GET /login":         {nobody, "/login", "", 200},
	"GET /login/link":    {nobody, "/login/link?token=wrong", "", 200},
	"POST /login/link":   {nobody, "/login/link", "token=wrong", 0},
	"POST /login":        {nobody, "/login", "key=wrong", 0},
	"POST /logout":       {readOnlyKey, "/logout", "", 303},
	"GET /pulse":         {readOnlyKey, "/pulse", "", 200},
	"GET /":              {readOnlyKey, "/nothing", "", 404},
	"GET /{$}":           {readOnlyKey, "/", "", 200},
	"GET /flow":          {readOnlyKey, "/flow", "", 200},

	"GET /cluster":                {viewer, "/cluster", "", 200},
	"GET /cluster/{node}":         {viewer, "/cluster/NODE", "", 200},
	"POST /cluster/add":           {administrator, "/cluster/add", "role=mount", 200},
	"POST /cluster/{node}/drain":  {administrator, "/cluster/NODE/drain", "", 200},
	"POST /cluster/{node}/remove": {administrator, "/cluster/NODE/remove", "", 200},

	"GET /history":                  {viewer, "/history", "", 200},
	"POST /history/on":              {administrator, "/history/on", "confirmed=yes", 303},
	"POST /history/snapshot":        {administrator, "/history/snapshot", "name=again", 303},
	"POST /history/snapshot/delete": {administrator, "/history/snapshot/delete?name=again", "confirmed=yes", 303},
	"POST /history/quota":           {administrator, "/history/quota", "folder=/home&size=1GiB&files=1000", 303},

	"GET /invitation":       {nobody, "/invitation?token=wrong", "", 403},
	"POST /invitation":      {nobody, "/invitation", "token=wrong&password=0123456789&again=0123456789", 403},
	"GET /public/{path...}": {nobody, "/public/home/in/good?token=wrong", "", 403},

	"GET /permissions/{path...}":  {readOnlyKey, "/permissions/home/in", "", 200},
	"POST /permissions/{path...}": {narrowKey, "/permissions/home/in/good", "bits=666", 303},
	"POST /chown/{path...}":       {narrowKey, "/chown/home/in/good", "group=ada", 303},
	"POST /grant/{path...}":       {narrowKey, "/grant/home/in/good", "with=vera", 303},
	"POST /revoke/{path...}":      {narrowKey, "/revoke/home/in/good", "with=vera", 303},
	"GET /shared":                 {member, "/shared", "", 200},

	"GET /account":               {member, "/account", "", 200},
	"POST /account/password":     {member, "/account/password", "password=short", 400},
	"POST /account/key":          {member, "/account/key", "name=laptop", 200},
	"POST /account/key/revoke":   {member, "/account/key/revoke?name=narrow", "confirmed=yes", 404},
	"POST /account/links/revoke": {member, "/account/links/revoke", "", 200},

	"GET /users":                 {administrator, "/users", "", 200},
	"POST /users":                {administrator, "/users", "name=new&role=viewer", 200},
	"GET /users/{user}":          {administrator, "/users/ada", "", 200},
	"POST /users/{user}":         {administrator, "/users/new", "role=user&groups=lab&confirmed=yes", 303},
	"POST /users/{user}/invite":  {administrator, "/users/new/invite", "", 200},
	"POST /users/{user}/suspend": {administrator, "/users/new/suspend", "", 200},
	"POST /users/{user}/resume":  {administrator, "/users/new/resume", "", 303},
	"POST /users/{user}/remove":  {administrator, "/users/new/remove", "", 200},
	"POST /groups/remove":        {administrator, "/groups/remove?name=lab", "", 200},

	"GET /access":                {administrator, "/access", "", 200},
	"POST /access/key":           {administrator, "/access/key", "name=new&user=7:8&buckets=home", 200},
	"POST /access/key/revoke":    {administrator, "/access/key/revoke?name=new", "", 200},
	"POST /access/token/revoke":  {administrator, "/access/token/revoke?id=TOKEN", "confirmed=yes", 303},
	"POST /access/secret":        {administrator, "/access/secret", "name=hook&value=HIDDEN-VALUE&owner=0", 303},
	"POST /access/secret/delete": {administrator, "/access/secret/delete?name=hook", "confirmed=yes", 303},
}

// furnished is a world in which all that ada's keys must not see has HIDDEN in its name or content.
// What only the key for the scripts may see has SCRIPTS.
type furnished struct {
	*world
	keys   map[int]admin.S3Key
	people map[int]*visitor
	filler *strings.Replacer // for uses
}

func furnish(t *testing.T) *furnished {
	w := &furnished{world: newWorld(t), keys: map[int]admin.S3Key{}}
	w.chmod("/triggers", 0o1777)
	w.write(0, "/other/in/.keep", "", 0o666)
	w.write(ada, "/home/in/.keep", "", 0o666)
	w.write(0, "/triggers/theirs.go", copier("/home/vault/*", "/home/vault/out", "HIDDEN"), 0o600)
	w.write(0, "/triggers/mine.go", copier("/home/vault/*", "/home/vault/mine", "HIDDEN"), 0o600)
	w.settle()
	w.write(0, "/home/vault/HIDDEN", "HIDDEN", 0o644)
	w.write(0, "/home/vault/bad", "HIDDEN", 0o644)
	w.chmod("/home/vault", 0o700)
	w.settle()
	// The function changes its owner.
	former := ask[admin.FunctionDetail](w.world, "trigger.show", admin.FunctionRequest{Trigger: "mine"}).Version
	w.write(ada, "/triggers/.new", copier("/home/in/* /other/in/*", "/home/out", "SCRIPTS"), 0o644)
	dir, _ := w.stat("/triggers")
	_, err := w.files.Rename(t.Context(), cred(0), &fs.Rename{Parent: dir.Ino, Name: ".new", NewParent: dir.Ino, NewName: "mine.go"})
	check(t, err)
	check(t, w.files.Meta().Sync(t.Context()))
	w.settle()
	for _, name := range []string{"/home/in/good", "/home/in/bad", "/other/in/bad"} {
		w.write(ada, name, "text", 0o666)
	}
	w.write(0, "/other/HIDDEN", "HIDDEN", 0o666)
	w.write(0, "/other/file", "HIDDEN", 0o666)
	w.write(0, "/home/private", "HIDDEN then", 0o644) // it becomes private below
	w.write(0, "/triggers.txt", "HIDDEN", 0o666)
	home, _ := w.stat("/home")
	_, err = w.files.Make(t.Context(), cred(ada), &fs.Create{Parent: home.Ino, Name: "link", Mode: fs.ModeSymlink | 0o777, Target: "/other"})
	check(t, err)
	w.settle()
	ask[admin.Snapshot](w.world, "snapshot.create", admin.SnapshotRequest{Name: []byte("before")})
	w.chmod("/home/private", 0o600)
	w.write(0, "/home/private", "HIDDEN now", 0o600)
	w.write(0, "/other/file", "HIDDEN again", 0o666)

	w.keys[readOnlyKey] = w.addKey(admin.S3Key{Name: "read", Buckets: []string{"home"}, ReadOnly: true})
	w.keys[narrowKey] = w.addKey(admin.S3Key{Name: "narrow", Buckets: []string{"home", "triggers.txt"}})
	w.keys[scriptKey] = w.addKey(admin.S3Key{Name: "scripts", Buckets: []string{"home", "triggers"}})
	w.people = map[int]*visitor{
		member:             w.addUser("name=ada&uid=1001&home=/home/in"),
		viewer:             w.addUser("name=vera&role=viewer"),
		namedAdministrator: w.addUser("name=boss&role=administrator&home=/other/boss"),
	}
	call := ask[admin.Recent](w.world, "trigger.recent", admin.RecentRequest{Path: []byte("/home/in/good"), Last: 1}).Entries[0]
	token := ask[admin.Token](w.world, "token.new", admin.TokenRequest{Expires: admin.MaxTokenLife})
	w.filler = strings.NewReplacer("ID", fmt.Sprint(call.Invocation), "VERSION", call.Version, "FORMER", former,
		"NODE", ask[admin.Status](w.world, "status", nil).Nodes[0].ID, "TOKEN", token.Member.ID)
	w.refresh()
	return w
}

func (w *furnished) visitor(caller int) *visitor {
	switch caller {
	case nobody:
		name, _, _ := strings.Cut(w.admin.cookie, "=")
		return &visitor{w: w.world, name: "nobody", cookie: name + "=forged"}
	case administrator:
		return w.logInAdmin()
	case member, viewer, namedAdministrator:
		return w.people[caller]
	}
	return w.logIn(w.keys[caller])
}

func (w *furnished) use(v *visitor, pattern string, u use, headers ...string) response {
	w.t.Helper()
	if strings.HasPrefix(pattern, "GET") {
		return v.send("GET", w.filler.Replace(u.target), nil, headers...)
	}
	if strings.HasPrefix(pattern, "PUT") {
		return v.send("PUT", u.target, strings.NewReader(u.form), headers...)
	}
	return v.post(w.filler.Replace(u.target), u.form, headers...)
}

func TestAccess(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := furnish(t)
	if got, want := slices.Sorted(maps.Keys(uses)), slices.Sorted(slices.Values(console.Patterns())); !slices.Equal(got, want) {
		t.Fatalf("the table has the routes\n%q\nand the console\n%q", got, want)
	}
	w.checkOrigins()
	w.checkGrants()
	w.checkLinks()
	w.checkRoles()
	w.checkRetry()
}

// inOrder returns the patterns, with that which ends a session last.
func inOrder() []string {
	return append(slices.DeleteFunc(console.Patterns(), func(p string) bool { return p == "POST /logout" }), "POST /logout")
}

// checkRoles makes every request as every caller.
func (w *furnished) checkRoles() {
	for caller := nobody; caller <= namedAdministrator; caller++ {
		v := w.visitor(caller)
		for _, pattern := range inOrder() {
			u, isGet := uses[pattern], strings.HasPrefix(pattern, "GET")
			if u.status == 0 {
				continue // logins in login_test.go has it
			}
			if caller == namedAdministrator && u.least == administrator && !isGet {
				// The other administrator has done it, and much cannot be done twice.
				if r := w.use(v, pattern, u); r.StatusCode == 401 || r.StatusCode == 403 || r.StatusCode >= 500 {
					w.t.Errorf("%s gives %s %d", pattern, v.name, r.StatusCode)
				}
				continue
			}
			status, refused := u.status, !allowed(caller, u.least)
			if caller == viewer && pattern == "GET /functions/{name}/source" {
				refused = false
			}
			if caller == nobody && u.least > nobody {
				status = map[bool]int{true: 303, false: 401}[isGet]
			} else if refused {
				status = 403
			}
			r := w.use(v, pattern, u).want(w.t, status, "")
			if status == 303 && refused && !strings.HasPrefix(r.Header.Get("Location"), "/login?") {
				w.t.Errorf("%s sends %s to %s", pattern, v.name, r.Header.Get("Location"))
			}
			if !isGet || u.least == nobody {
				continue
			}
			r = w.use(v, pattern, u, "Accept", "text/event-stream")
			switch {
			case caller == nobody:
				r.want(w.t, 401, "")
			case refused && !strings.Contains(r.text, "Not allowed"), !seesAll(caller) && strings.Contains(r.text, "HIDDEN"):
				w.t.Errorf("the stream of %s gives %s %d\n%s", pattern, v.name, r.StatusCode, r.text)
			}
		}
		v.get("/").want(w.t, 303, "") // after the logout
	}
}

// checkOrigins makes every request from pages elsewhere, with the administrator's cookie.
func (w *furnished) checkOrigins() {
	for pattern, u := range uses {
		for _, headers := range [][]string{
			{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "empty"},
			{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "iframe"},
			{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "empty", "Accept", "text/event-stream"},
			{"Origin", w.node.S3Endpoint()},
			{"Origin", "null"},
		} {
			w.use(w.admin, pattern, u, headers...).want(w.t, 403, "only its own pages")
		}
		if strings.HasPrefix(pattern, "POST") { // a form that the user is made to submit
			w.use(w.admin, pattern, u, "Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "document").want(w.t, 403, "only its own pages")
		}
	}
}

// checkGrants aims each route for paths and for functions at what is not the key's.
func (w *furnished) checkGrants() {
	v := w.visitor(scriptKey)
	refused := func(v *visitor, pattern string, u use) {
		w.t.Helper()
		if r := w.use(v, pattern, u); r.StatusCode != 403 && r.StatusCode != 404 || strings.Contains(r.text, "HIDDEN") {
			w.t.Errorf("%s gives %s %d for %s %s", pattern, v.name, r.StatusCode, u.target, u.form)
		}
	}
	for pattern, u := range uses {
		if before, _, ok := strings.Cut(pattern, "/{path...}"); ok && !strings.Contains(pattern, "upload") {
			for _, p := range []string{
				"/other/file", "/home/link/file", "/home/%2e%2e/other/file", "/home/vault/bad", "/.past/before/other/file",
				"/.past/deleted/other/file", "/.past/before/home/vault/bad",
			} {
				_, route, _ := strings.Cut(before, " ")
				refused(v, pattern, use{target: route + p + "?replace=yes", form: "to=/home/x&name=x&for=1h&since=1h&with=vera&group=ada&confirmed=yes"})
			}
		}
		if strings.Contains(pattern, "/functions/{name}") {
			refused(v, pattern, use{target: strings.Replace(u.target, "mine", "theirs", 1), form: u.form + "&confirmed=yes"})
		}
	}
	for _, target := range []string{
		"/download/home/private", "/download/.past/before/home/private", "/download/.past/deleted/home/private",
		"/download/triggers/theirs.go", "/functions/mine/source?version=FORMER", "/functions/mine/calls/1", "/functions/mine/calls/2",
		"/functions/their",
	} {
		refused(v, "GET", use{target: target})
	}
	for target, form := range map[string]string{
		"/rename/home/in/good": "to=/other/x", "/rename/home/in": "to=../x", "/mkdir/": "name=new", "/put/new/file": "", "/put/file": "",
		"/restore/.past/before/home/in/good": "to=/other/x", "/restore/.past/before/home/private": "to=/home/x",
		"/share/home/private": "for=1h", "/functions/mine/rollback?version=FORMER": "", "/put/triggers/theirs.go?replace=yes": "",
		"/library/thumbnail": "name=x&value.In=/other/x",
	} {
		refused(v, "POST", use{target: target, form: form})
	}
	for file, refusal := range map[string]string{"/other/file": "your key is not valid", "/home/private": "permission denied"} {
		trial := v.edit("/functions/mine/edit", "try", copier("/home/*", "/home/out", ""))
		trial.Set("try", file)
		v.post("/functions/mine/edit", trial.Encode()).want(w.t, 200, refusal)
	}
	for target, folder := range map[string]string{"/upload/other": "", "/upload/home/vault": "", "/upload/home": "/home/../other"} {
		body, kind := form(folder, "new", "text")
		v.send("POST", target, body, "Content-Type", kind).want(w.t, 403, "")
	}
	// These would run as root.
	w.write(0, "/home/roots/x.go", copier("/home/*", "/home/out", ""), 0o644)
	w.chmod("/home/roots", 0o777)
	refused(v, "POST", use{target: "/rename/home/roots/x.go", form: "to=/triggers/x.go"})
	refused(v, "POST", use{target: "/rename/home/roots", form: "to=/triggers/roots"})
	w.admin.post(w.filler.Replace("/functions/mine/rollback?version=FORMER"), "").want(w.t, 200, "as user ada?")
	narrow := w.visitor(narrowKey)
	refused(narrow, "GET", use{target: "/download/triggers.txt"})
	refused(narrow, "POST", use{target: "/put/triggers/x.go"})
}

var link = regexp.MustCompile(`(?:href|src)="(/[^"#]*)`)

// checkLinks follows all links as each caller. No page may be heavy, or have what is hidden.
func (w *furnished) checkLinks() {
	for caller, hidden := range map[int][]string{
		readOnlyKey: {"HIDDEN", "SCRIPTS", "/other/in/bad", "theirs"}, scriptKey: {"HIDDEN", "/functions/theirs"}, administrator: nil,
		member: {"vault/HIDDEN", "HIDDEN now", "HIDDEN then", "/functions/theirs"}, viewer: nil,
	} {
		v, seen, assets := w.visitor(caller), map[string]bool{"/": true}, 0
		for _, name := range []string{"console.css", "console.js", "icon.svg", "icons.svg", "file.svg", "folder.svg"} {
			assets += len(v.get("/static/"+name).want(w.t, 200, "").text)
		}
		for todo := []string{"/"}; len(todo) > 0; todo = todo[1:] {
			r := v.get(todo[0])
			if r.StatusCode >= 500 || seesAll(caller) && r.StatusCode == 403 || len(r.text)+assets > 150_000 {
				w.t.Errorf("%s gives %s %d with %d bytes", todo[0], v.name, r.StatusCode, len(r.text))
			}
			for _, word := range hidden {
				if i := strings.Index(r.text, word); i >= 0 {
					w.t.Errorf("%s shows %s %q", todo[0], v.name, r.text[max(i-100, 0):i+len(word)])
				}
			}
			for _, m := range link.FindAllStringSubmatch(r.text, -1) {
				if to := html.UnescapeString(m[1]); !seen[to] {
					seen[to], todo = true, append(todo, to)
				}
			}
		}
		if !seen["/files/.past/before/home/in/good"] || !seen[w.filler.Replace("/functions/mine/calls/ID")] {
			w.t.Errorf("%s has reached only %q", v.name, slices.Sorted(maps.Keys(seen)))
		}
	}
}

// checkRetry discards all dead letters with a narrow key, which must leave those beyond its grant.
func (w *furnished) checkRetry() {
	dead := func() (paths []string) {
		for _, i := range ask[[]admin.Invocation](w.world, "trigger.dead", admin.FunctionRequest{Trigger: "mine"}) {
			paths = append(paths, i.Event.Path)
		}
		return paths
	}
	v := w.visitor(narrowKey)
	v.post("/functions/mine/drop", "").want(w.t, 200, "Discard 1 dead letter?")
	v.post("/functions/mine/drop", "confirmed=yes").want(w.t, 303, "")
	v.post("/functions/mine/retry", "").want(w.t, 404, "")
	if got := dead(); !slices.Equal(got, []string{"/other/in/bad"}) {
		w.t.Errorf("the dead letters are %q", got)
	}
}
