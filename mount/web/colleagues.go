package web

import (
	"math"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/web/account"
	"github.com/wakefs/wakefs/mount/web/internal/userfs"
)

// colleague returns whom the field "with" names: a user, a group, or group:GID.
func (r *request) colleague() (c userfs.Colleague, name string, err error) {
	u := r.user
	name, isGroup := strings.CutPrefix(strings.TrimSpace(r.field("with")), "group:")
	if _, named := u.directory().Groups[account.Fold(name)]; named || isGroup {
		gid, err := u.groupID(name)
		return userfs.GroupColleague(gid), "the group " + u.GroupName(gid), err
	}
	uid, err := u.userID(name)
	cred := fs.Cred{UID: uid, GID: math.MaxUint32}
	if a := u.directory().WithUID(uid); a != nil {
		cred = a.Cred()
	}
	return userfs.UserColleague(cred), u.UserName(uid), err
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
	if (len(way.Exposed) > 0 || way.Unchecked) && !r.confirmed() {
		return r.askAboutPassage(p, name, way), nil
	}
	skipped, err := r.user.files.Share(r.Context(), p, c, write, way)
	return done(permissionsURL(p), "Shared with "+name+"."+leftOut(skipped), ""), err
}

func (r *request) askAboutPassage(p, name string, way userfs.Passage) reply {
	q := question{Details: way.Exposed, Button: "Share anyway", Back: permissionsURL(p), Text: []string{
		"To get there, " + name + " must be allowed to pass through " + way.Folders[0] + ". " +
			"That lists nothing, but these are not private, and can then be opened by guessing their names:",
	}}
	if way.Unchecked {
		q.Details = append(q.Details, "(possibly others, since not all were checked)")
	}
	return r.ask("Share "+path.Base(p)+" with "+name+"?", q)
}

func revokeAccess(r *request) (reply, error) {
	p := r.filePath()
	c, name, err := r.colleague()
	if err != nil {
		return nil, err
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
