package console

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/mount/account"
)

// colleague returns whom the field "with" names: a user, a group, or group:GID.
func (r *request) colleague() (c userfs.Colleague, name string, err error) {
	u := r.user
	name, isGroup := strings.CutPrefix(strings.TrimSpace(r.field("with")), "group:")
	e, parse := acl.Entry{Tag: acl.NamedUser}, u.userID
	if _, named := u.directory().Groups[account.Fold(name)]; named || isGroup {
		e.Tag, parse = acl.NamedGroup, u.groupID
	}
	e.ID, err = parse(name)
	if err != nil && !isGroup {
		err = invalid("there is no user or group %.70q; give a name from the list, or an ID", name)
	}
	return u.files.Colleague(e), u.entryName(e), err
}

// entryName returns whom an entry of an ACL names.
func (n *names) entryName(e acl.Entry) string {
	switch e.Tag {
	case acl.NamedGroup:
		return "the group " + n.GroupName(e.ID)
	case acl.Other:
		return "users without an account"
	}
	return n.UserName(e.ID)
}

// isBareID reports whether entryName has found no user for an ID, which may then be a slip.
func isBareID(name string) bool {
	_, isID := account.ParseID(name)
	return isID
}

func (n *names) isHome(p string) bool {
	for _, a := range n.directory().Users {
		if a.Home == p {
			return true
		}
	}
	return false
}

var errSharedScripts = invalid("whoever may change a script can act as its owner; " +
	"give your colleague a folder of their own here instead")

// maxTeams bounds the groups that each page of a folder suggests.
const maxTeams = 30

// teams returns the names of the user's groups, or of all for an administrator.
func (u *user) teams() (names []string) {
	if u.key != nil {
		return nil
	}
	for name, gid := range u.directory().Groups {
		if u.Admin() || u.files.Cred.Member(gid) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names[:min(len(names), maxTeams)]
}

// mkdirForTeam creates a folder that only its owner and those in the field "with" may use.
func (r *request) mkdirForTeam(p string) (reply, error) {
	c, name, err := r.colleague()
	if err != nil {
		return nil, err
	}
	if holdsScripts(p) {
		return nil, errSharedScripts
	}
	way, err := r.user.files.PassageAbove(r.Context(), p, c)
	if err != nil {
		return nil, err
	}
	if (way.Exposed.Count > 0 || isBareID(name)) && !r.confirmed() {
		return r.askAboutSharing(p, name, way, userfs.Exposed{}, fileURL(path.Dir(p))), nil
	}
	if err := r.user.files.MkdirClosed(r.Context(), p); err != nil {
		return nil, err
	}
	if _, err := r.user.files.Share(r.Context(), p, c, true, way); err != nil {
		return nil, fmt.Errorf("the folder is made and closed, but share it again: %w", err)
	}

	text := "The folder is ready, and closed to all but " + name + "."
	a, err := r.user.files.Stat(r.Context(), p)
	if err != nil {
		return nil, err
	}
	holder, err := r.user.files.GivenTo(r.Context(), a.Ino)
	if holder != 0 {
		text += " It is in a shared folder of " + r.user.entryName(acl.Entry{Tag: acl.NamedUser, ID: holder}) +
			", who can open it too."
	}
	return done(fileURL(p), text, ""), err
}

func grantAccess(r *request) (reply, error) {
	p, write := r.filePath(), r.field("may") == "change"
	a, err := r.expectRights(p)
	if err != nil {
		return nil, err
	}
	c, name, err := r.colleague()
	switch {
	case err != nil:
		return nil, err
	case name == r.user.UserName(a.UID):
		return nil, invalid("this belongs to %s; name somebody else", name)
	case write && holdsScripts(p):
		return nil, errSharedScripts
	}
	way, err := r.user.files.PassageTo(r.Context(), p, c)
	if err != nil {
		return nil, err
	}
	if !r.confirmed() {
		closed, err := r.user.files.ClosedBelow(r.Context(), p, c)
		if err != nil {
			return nil, err
		}
		if way.Exposed.Count > 0 || closed.Count > 0 || isBareID(name) {
			return r.askAboutSharing(p, name, way, closed, permissionsURL(p)), nil
		}
	}
	r.outlastBrowser()
	skipped, err := r.user.files.Share(r.Context(), p, c, write, way)
	if err != nil {
		return nil, err
	}
	return r.reportSharing(p, "Shared with "+name+".", skipped)
}

// outlastBrowser lets the request go on if the browser leaves, so that no half of a tree changes.
func (r *request) outlastBrowser() { r.Request = r.WithContext(context.WithoutCancel(r.Context())) }

// reportSharing ends a change of shares. It says who has access now, which may be others than the
// shares of p suggest.
func (r *request) reportSharing(p, text string, skipped userfs.Skipped) (reply, error) {
	holders, err := r.user.files.Holders(r.Context(), p)
	if userfs.IsDenied(err) { // the user has ended her own way there
		return done("/shared", text+leftOut(skipped), ""), nil
	}
	if err != nil {
		return nil, fmt.Errorf("the share is changed, but check who has access now: %w", err)
	}

	readers := r.user.listHolders(p, holders, func(h userfs.Holder) string { return h.Reads })
	writers := r.user.listHolders(p, holders, func(h userfs.Holder) string { return h.Changes })
	text += " Who can read something here, apart from the owner: " + readers +
		". Who can change something: " + writers + "."
	return done(permissionsURL(p), text+leftOut(skipped), ""), nil
}

// maxPeople bounds the users and groups that a notice names.
const maxPeople = 30

// listHolders names those for whom use returns a path, each with that path unless it is top.
func (u *user) listHolders(top string, holders []userfs.Holder, use func(userfs.Holder) string) string {
	var names []string
	var example string
	for _, h := range holders {
		p, where := use(h), ""
		if p == "" {
			continue
		}
		if p != top {
			where = " (" + clip(60, p[len(top)+1:]) + ")"
		}
		if h.Who.Tag == acl.Other {
			example = where
		}
		names = append(names, u.entryName(h.Who)+where)
	}
	if len(names) == len(holders) {
		return "everybody" + example
	}

	slices.Sort(names)
	if more := len(names) - maxPeople; more > 0 {
		return strings.Join(names[:maxPeople], ", ") + " and " + number(more) + " more"
	}
	return cmp.Or(strings.Join(names, ", "), "nobody")
}

// askAboutSharing names what a share would do against expectations: open something to a stranger,
// beside the way, or in closed folders below p.
func (r *request) askAboutSharing(p, name string, way userfs.Passage, closed userfs.Exposed, back string) reply {
	q := question{Button: "Share anyway", Back: back}
	if isBareID(name) {
		q.Text = append(q.Text, "No user or group is named "+name+". This shares with whoever has the user ID "+
			name+" on a mount, now or later.")
	}
	if closed.Count > 0 {
		q.Text = append(q.Text, "This also opens closed folders or files to "+name+": "+
			clip(400, strings.Join(listExposed(closed), ", "))+
			". To keep them closed, move them out first, or share only the other folders.")
	}
	if way.Exposed.Count > 0 {
		q.Details = listExposed(way.Exposed)
		q.Text = append(q.Text, "To get there, "+name+" must be allowed to pass through "+way.Folders[0]+
			". That lists nothing. But sharing cannot close these, so they can then be opened by guessing their names:")
	}
	return r.ask("Share "+path.Base(p)+" with "+name+"?", q)
}

func listExposed(e userfs.Exposed) []string {
	if more := e.Count - len(e.Paths); more > 0 {
		return append(e.Paths, "and "+number(more)+" more")
	}
	return e.Paths
}

func revokeAccess(r *request) (reply, error) {
	p := r.filePath()
	c, name, err := r.colleague()
	if err != nil {
		return nil, err
	}
	a, err := r.expectRights(p)
	if err != nil {
		return nil, err
	}
	if a.IsDir() && !r.confirmed() {
		return r.ask("Stop sharing "+path.Base(p)+" with "+name+"?", question{
			Text: []string{
				"This also ends their access to all that is shared separately below it.",
				"The files of those who may then no longer change the folder pass to " + r.user.UserName(a.UID) + ".",
			},
			Button: "Stop sharing", Danger: true, Back: permissionsURL(p),
		}), nil
	}
	r.outlastBrowser()
	skipped, err := r.user.files.Unshare(r.Context(), p, c)
	if err != nil {
		return nil, err
	}
	return r.reportSharing(p, "No longer shared with "+name+".", skipped)
}

// sharedPage lists what others have shared with the user, or have handed over to her.
func sharedPage(r *request) (reply, error) {
	found, complete, err := r.user.files.SharedWith(r.Context(), r.user.account.Cred(), r.user.homesAndAbove())
	found = slices.DeleteFunc(found, func(s userfs.Shared) bool {
		return s.Path == r.user.account.Home && s.Attr.UID == r.user.account.UID
	})
	return &page{template: "shared", Title: "Shared with you", Section: "shared", Data: struct {
		Found    part[userfs.Shared]
		Complete bool
	}{paginate(r, "page", found, accessPage), complete}}, err
}

// homesAndAbove returns the folders in which a search for shares begins.
func (n *names) homesAndAbove() map[string]bool {
	homes := map[string]bool{"/home": true} // it may have only those of removed users
	for _, other := range n.directory().Users {
		for dir := other.Home; len(dir) > 1; dir = path.Dir(dir) {
			homes[dir] = true
		}
	}
	return homes
}
