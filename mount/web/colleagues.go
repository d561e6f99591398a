package web

import (
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/mount/web/account"
	"github.com/wakefs/wakefs/mount/web/internal/userfs"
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
	return u.files.Colleague(e), u.entryName(e), err
}

// entryName returns whom an entry of an ACL names.
func (n *names) entryName(e acl.Entry) string {
	if e.Tag == acl.NamedGroup {
		return "the group " + n.GroupName(e.ID)
	}
	return n.UserName(e.ID)
}

func grantAccess(r *request) (reply, error) {
	p, write := r.filePath(), r.field("may") == "change"
	a, err := r.user.files.Stat(r.Context(), p)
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
		return nil, invalid("whoever may change a script can act as its owner; " +
			"give your colleague a folder of their own here instead")
	}
	way, err := r.user.files.PassageTo(r.Context(), p, c)
	if err != nil {
		return nil, err
	}
	if way.Exposed.Count > 0 && !r.confirmed() {
		return r.askAboutPassage(p, name, way, permissionsURL(p)), nil
	}
	skipped, err := r.user.files.Share(r.Context(), p, c, write, way)
	return done(permissionsURL(p), "Shared with "+name+"."+leftOut(skipped), ""), err
}

func (r *request) askAboutPassage(p, name string, way userfs.Passage, back string) reply {
	q := question{Details: listExposed(way.Exposed), Button: "Share anyway", Back: back, Text: []string{
		"To get there, " + name + " must be allowed to pass through " + way.Folders[0] + ". That lists nothing. " +
			"But sharing cannot close these, so they can then be opened by guessing their names:",
	}}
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
	a, err := r.user.files.Stat(r.Context(), p)
	if err != nil {
		return nil, err
	}
	if a.IsDir() && !r.confirmed() {
		return r.ask("Stop sharing "+path.Base(p)+" with "+name+"?", question{
			Text:   []string{"This also ends their access to all that is shared separately below it."},
			Button: "Stop sharing", Danger: true, Back: permissionsURL(p),
		}), nil
	}
	skipped, err := r.user.files.Unshare(r.Context(), p, c)
	if err != nil {
		return nil, err
	}
	text := "No longer shared with " + name + "."
	still, err := r.user.files.Admits(r.Context(), p, c)
	if still {
		text += " But the other permissions on this page still give access." + leftOut(skipped)
	}
	return done(permissionsURL(p), text, ""), err
}

// sharedPage lists what others have shared with the user.
func sharedPage(r *request) (reply, error) {
	homes := map[string]bool{}
	for _, other := range r.user.directory().Users {
		for dir := other.Home; len(dir) > 1; dir = path.Dir(dir) {
			homes[dir] = true
		}
	}
	found, complete, err := r.user.files.SharedWith(r.Context(), r.user.account.Cred(), homes)
	return &page{template: "shared", Title: "Shared with you", Section: "shared", Data: struct {
		Found    part[userfs.Shared]
		Complete bool
	}{paginate(r, "page", found, accessPage), complete}}, err
}
