package console

import (
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/uploadlink"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// The handlers of this file make, list and remove upload links. drop.go serves their holders.

var linkRoutes = []route{
	{"GET /links/{path...}", writer, linksPage},
	{"POST /links/{path...}", writer, addLink},
	{"POST /remove-link/{path...}", writer, removeLink},

	{"GET /drop/{link}", anybody, dropPage},
	{"GET /drop/{link}/{name...}", anybody, dropPage},
	{"POST /drop/{link}", anybody, dropTogether},
	{"POST /drop/{link}/{$}", anybody, dropTogether},
	{"DELETE /drop/{link}", anybody, discardDelivery},
	{"PUT /drop/{link}", anybody, dropFile},
	{"PUT /drop/{link}/{name...}", anybody, dropFile},
}

// NewUploadLinks returns the handlers of the admin calls about upload links, for a node with or
// without a console. Of the options it uses Meta, Stripes, Users, Owner, Clock and URL.
func NewUploadLinks(o Options) *uploadlink.Store {
	return newLinkStore(&o, client.New(client.Options{Meta: o.Meta, Stripes: o.Stripes, Clock: o.Clock}))
}

func newLinkStore(o *Options, files *client.Client) *uploadlink.Store {
	return uploadlink.New(uploadlink.Config{Files: files, Users: o.Users, Owner: o.Owner, Clock: o.Clock, URL: o.URL})
}

// MakesLinks reports whether the user may have upload links. A key has no account to own them.
func (u *user) MakesLinks() bool { return u.Writer() && u.key == nil }

var errNoLinks = forbidden("upload links are for users who log in by name; an administrator can add you")

func linksURL(folder string) string { return "/links" + escapePath(folder) }

// ownLinks returns the links that the user may see and remove, at and below a folder.
func (r *request) ownLinks(folder string) ([]admin.UploadLink, error) {
	if !r.user.MakesLinks() {
		return nil, errNoLinks
	}
	all, err := call(r, admin.ListLinks, admin.None{})
	return slices.DeleteFunc(all, func(l admin.UploadLink) bool {
		isBelow := script.Within(l.Folder, folder)
		isOwn := r.user.Admin() || r.user.Is(l.User)
		return !isBelow || !isOwn
	}), err
}

func linksPage(r *request) (reply, error) {
	p := r.filePath()
	links, err := r.ownLinks(p)
	return &page{template: "links", Title: "Upload links", Section: "files", Data: struct {
		Path        string
		Links       part[admin.UploadLink]
		Life        string
		Size, Files string
	}{p, paginate(r, "page", links, accessPage), admin.DefaultLinkLife, admin.DefaultLinkSize, admin.DefaultLinkFiles}}, err
}

func addLink(r *request) (reply, error) {
	if !r.user.MakesLinks() {
		return nil, errNoLinks
	}
	p := r.filePath()
	q := admin.LinkRequest{Folder: []byte(p)}
	if err := q.ParseTerms(r.field("for"), r.field("size"), r.field("files")); err != nil {
		return nil, invalid("%v", err)
	}
	// The admin call would say what is at a path that the user may not see.
	if _, err := r.user.files.Stat(r.Context(), p); err != nil {
		return nil, err
	}

	args := []string{"link", "add", p, "--expires", r.field("for"), "--size", r.field("size")}
	args = append(args, "--files", strconv.FormatInt(q.MaxFiles, 10))
	if r.user.Person() {
		q.User = r.user.Name()
		args = append(args, "--user", q.User)
	}
	l, err := call(r, admin.AddLink, q)
	if err != nil {
		return nil, err
	}

	o := outcome{Back: linksURL(p), Text: []string{
		"Anybody who has this link can add " + count(l.MaxFiles, "file") + " and " + size(l.MaxBytes) + " to " + p +
			" for " + duration(q.Life) + ", and sees nothing that is there.",
		"Copy it now. It is not shown again.",
	}}
	o.Copy = r.baseURL() + l.URL[strings.LastIndex(l.URL, admin.LinkRoute):]
	if r.user.Admin() {
		o.Command = admin.CommandLine(args...)
	}
	return report("The upload link "+l.ID, o), nil
}

func removeLink(r *request) (reply, error) {
	p, id := r.filePath(), r.field("name")
	links, err := r.ownLinks(p)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(links, func(l admin.UploadLink) bool { return l.ID == id }) {
		return nil, missing("you have no such link")
	}

	command := ""
	if r.user.Admin() {
		command = admin.CommandLine("link", "remove", id)
	}
	if !r.confirmed() {
		return r.ask("Remove the link "+id+"?", question{
			Text:   []string{"It stops working at once. The files that it has brought stay."},
			Button: "Remove", Danger: true, Back: linksURL(p), Command: command,
		}), nil
	}
	_, err = call(r, admin.RemoveLink, admin.LinkRequest{ID: id})
	return done(linksURL(p), "Removed the link "+id+".", command), err
}
