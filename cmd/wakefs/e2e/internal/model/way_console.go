package model

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

var consoleKinds = []kind{
	{"console: download", 3, func(c *chooser) []step {
		p := c.file()
		u := c.userFor(p)
		return []step{{text: sh("console %s /download/$W/%s", u.name, p), take: func(w *world) error {
			product := func() (outcome, error) { return w.download(u, w.abs(p)) }
			return w.act(action{product: product, twin: w.noLinks(w.onTwin(u, sh("cat %s", p)), p), readOnly: true})
		}}}
	}},
	{"console: list", 3, func(c *chooser) []step {
		p := c.existing((*entry).isDir)
		return []step{consoleList(c.userFor(p), p)}
	}},
	{"console: upload", 5, func(c *chooser) []step {
		p := c.key()
		return []step{consolePut(c.userFor(p), p, c.data())}
	}},
	{"console: mkdir", 2, func(c *chooser) []step {
		p := c.folderName()
		return c.inConsole("mkdir", path.Dir(p), "name", path.Base(p), on("mkdir -p %s", p))
	}},
	{"console: rename", 3, func(c *chooser) []step {
		from := c.anything()
		return c.renameInConsole(from, c.nameFor(from))
	}},
	{"console: move out of a quota", 1, func(c *chooser) []step {
		from := path.Dir(c.file())
		dir := path.Dir(from)
		if dir == "." {
			return nil
		}
		quota := setQuota(dir, limit{1 << 20, 1000})
		return append([]step{quota}, c.renameInConsole(from, oneOf(c, folderNames...))...)
	}},
	{"console: delete", 2, deleteInConsole},
	{"console: delete a selection, and undo", 2, deleteSelection},
	{"console: move a selection", 2, moveSelection},
	{"console: zip", 2, downloadZip},
	{"console: restore", 2, func(c *chooser) []step {
		p := c.anything()
		remove := c.onMount(root, on("rm -rf %s", p).that(deletes))
		return []step{takeSnapshot(), remove, consoleRestore(p, c.tree[p].isFile() && c.oneIn(2))}
	}},
}

func (c *chooser) renameInConsole(from, to string) []step {
	if from == to {
		return nil
	}
	cmd := on(`test ! -e %[2]s -a ! -L %[2]s && mv -T %[1]s %[2]s`, from, to).thatMoves()
	return c.inConsole("rename", from, "to", strings.Repeat("../", len(above(from)))+to, cmd)
}

func deleteInConsole(c *chooser) []step {
	p := c.anything()
	return c.inConsole("delete", p, "confirmed", "yes", on("rm -r %s", p).that(deletes))
}

// console sends a request as a browser does, and returns the answer as the output.
func (w *world) console(u *user, method string, target url.URL, body string) (outcome, error) {
	target.Scheme = "http"
	target.Host = w.Console
	req, err := http.NewRequest(method, target.String(), strings.NewReader(body))
	if err != nil {
		return outcome{}, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := w.browserOf(u).Do(req)
	if err != nil {
		return outcome{}, err
	}
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	got := outcome{ok: res.StatusCode < 400, noRoom: res.StatusCode == http.StatusInsufficientStorage}
	switch {
	case res.StatusCode >= 500 && !got.noRoom:
		err = faultf("console: the server fails", "%s %s: %s %s", method, target.Path, res.Status, page)
	case got.ok:
		got.output = string(page)
	default:
		got.output = res.Status
	}
	return got, err
}

// download reads a file by its path from the root of the file system.
func (w *world) download(u *user, name string) (outcome, error) {
	got, err := w.console(u, "GET", url.URL{Path: "/download" + name}, "")
	return shellOutcome(got.ok, got.output), err
}

var listedName = regexp.MustCompile(`<bdi>([^<]*)</bdi></a><td`)

// consoleList needs the right to search the folder too, since the page shows sizes and owners.
func consoleList(u *user, p string) step {
	return step{text: sh("console %s /files/$W/%s", u.name, p), take: func(w *world) error {
		if !w.tree[p].isDir() {
			return errUnsuited
		}
		product := func() (outcome, error) {
			got, err := w.console(u, "GET", url.URL{Path: "/files" + w.abs(p)}, "")
			names := ""
			for _, match := range listedName.FindAllStringSubmatch(got.output, -1) {
				names += html.UnescapeString(match[1]) + "\n"
			}
			return shellOutcome(got.ok, names), err
		}
		return w.act(action{product: product, twin: w.onTwin(u, sh("ls -A %s", p)), readOnly: true})
	}}
}

func consolePut(u *user, p string, d data) step {
	text := d.print() + sh(" | console %s /put/$W/%s --url-query replace=yes --data-binary @-", u.name, p)
	return step{kind: "console: upload", text: text, take: func(w *world) error {
		product := func() (outcome, error) {
			return w.console(u, "POST", url.URL{Path: "/put" + w.abs(p), RawQuery: "replace=yes"}, d.String())
		}
		return w.upload(upload{user: u, path: p, source: d.print(), product: product, rewrites: true})
	}}
}

// inConsole returns the step that posts a form with one field, to do what the command does.
func (c *chooser) inConsole(verb, p, field, value string, cmd command) []step {
	u := c.userFor(cmd.paths[0])
	text := sh("console %s /%s/$W/%s -d confirmed=yes --data-urlencode %s", u.name, verb, p, field+"="+value)
	return []step{{text: text, take: func(w *world) error {
		if cmd.moves && w.tree.mayBeTakenOut(u, cmd.paths[0], cmd.paths[1]) {
			return errUnsuited
		}
		product := func() (outcome, error) {
			form := url.Values{field: {value}, "confirmed": {"yes"}}
			return w.console(u, "POST", url.URL{Path: "/" + verb + w.abs(p)}, form.Encode())
		}
		twin := w.onTwin(u, cmd.line)
		if cmd.moves && w.crossesQuota(cmd.paths[0], cmd.paths[1]) {
			return w.moveAcrossQuota(w.judgedMove(u, cmd.paths[0], cmd.paths[1], product), twin)
		}
		a := action{product: product, twin: twin, cause: cmd.cause, mayRefuse: w.tree.hasLinkOn(cmd.paths...)}
		if cmd.moves {
			a.adjusted = w.tree.sealedIn(cmd.paths[1])
		}
		return w.act(a)
	}}}
}

// mayBeTakenOut reports whether the console may answer a move with copies, because it takes what
// others own out of a folder of the top. The twin cannot follow that, so RunTeams judges it.
func (t tree) mayBeTakenOut(u *user, from, to string) bool {
	isForeign := func(p string) bool { return within(p, from) && int(t[p].uid) != u.uid }
	top := t[topOf(from)]
	if u == root || top == nil || path.Dir(from) == "." || path.Dir(from) == path.Dir(to) || int(top.uid) == u.uid {
		return false
	}
	staysWithOwner := top.uid != 0 && path.Dir(to) != "." && topOf(from) == topOf(to)
	return !staysWithOwner && slices.ContainsFunc(t.paths(), isForeign)
}

// consoleRestore copies a deleted path out of the snapshot, with the contents and times of then.
// With named, the form has the destination, as on the page of a file.
func consoleRestore(p string, named bool) step {
	text := sh("console root /restore/.past/$W/$W/%s -d confirmed=yes", p)
	if named {
		text += sh(" --data-urlencode to=/$W/%s", p)
	}
	return step{text: text, take: func(w *world) error {
		if w.snapshot[p] == nil || w.tree[p] != nil {
			return errUnsuited
		}
		form := url.Values{"confirmed": {"yes"}}
		if named {
			form.Set("to", w.abs(p))
		}
		target := url.URL{Path: "/restore/.past/" + w.name + w.abs(p)}
		w.counting.RLock()
		got, err := w.console(root, "POST", target, form.Encode())
		w.counting.RUnlock()
		if err != nil {
			return err
		}
		if err := w.liftRestoredQuotas(p); err != nil {
			return err
		}
		after, err := w.look()
		if err != nil {
			return err
		}
		for _, name := range w.snapshot.paths() {
			was, e := w.snapshot[name], after[name]
			switch {
			case !within(name, p) || got.noRoom: // hard links come back as copies, which need more
			case e == nil || e.content != was.content:
				return faultf("console: restore has another result", "%s was %v, and is %v", name, was, e)
			case e.mtime != was.mtime:
				return faultf("console: restore loses a time", "%s, which is %v", name, e)
			}
		}
		w.succeed()
		return w.adopt(after, change{})
	}}
}
