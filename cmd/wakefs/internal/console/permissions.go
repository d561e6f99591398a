package console

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/script"
)

// maxSuggestions bounds the names of users that a form suggests, and those of groups.
const maxSuggestions = 200

type permissionsData struct {
	Path          string
	Attr          fs.Attr
	MayChange     bool // the mode, the owner and the group
	MayShare      bool
	Seen          sight
	Sticky        bool
	Classes       []class
	Grants        part[grant]
	Users, Groups []string // to suggest
	// Unsealed are the entries that the guests of a folder can open. Partly is set if not all
	// entries were looked at.
	Unsealed []string
	Partly   bool
}

// A class is the owner, the group or all other users, with a box for each permission.
type class struct {
	Name  string
	Boxes []box
}

type box struct {
	Label string
	Bit   uint32 // of the mode
	Set   bool
}

// A grant is a named entry of an ACL.
type grant struct {
	entry     acl.Entry
	Name, May string
	Flaw      string // why it does less than it says
	With      string // for the field of that name
}

func permissionsURL(p string) string { return "/permissions" + escapePath(p) }

// sightOfRights leaves out the shares, which the forms of the mode and the owner keep.
func sightOfRights(a *fs.Attr, list acl.List) sight {
	classes := slices.DeleteFunc(slices.Clone(list.Effective()), func(e acl.Entry) bool { return e.Named() || e.Tag == acl.Mask })
	return sightOf(a.Ino, a.UID, a.GID, a.Mode&fs.ModeSticky, classes)
}

// expectRights is expect for the owner and the permissions of a path.
func (r *request) expectRights(p string) (fs.Attr, error) {
	a, list, err := r.user.files.Permissions(r.Context(), p)
	if err != nil {
		return a, err
	}
	return a, r.expect(quotedName(p)+", its owner or a permission", sightOfRights(&a, list))
}

func permissionsPage(r *request) (reply, error) {
	p, u := r.filePath(), r.user
	a, list, err := u.files.Permissions(r.Context(), p)
	if err != nil {
		return nil, err
	}
	d := &permissionsData{Path: p, Attr: a, Seen: sightOfRights(&a, list), Sticky: a.Mode&fs.ModeSticky != 0}
	changeable := p != "/" && !userfs.InPast(p) && (a.IsDir() || a.IsRegular())
	d.MayChange = changeable && u.Writer() && u.files.Controls(&a)
	if changeable && u.Writer() {
		if d.MayShare, err = u.files.Decides(r.Context(), p); err != nil {
			return nil, err
		}
	}
	var grants []grant
	for _, e := range list.Effective() {
		switch {
		case e.Tag == acl.Owner:
			d.addClass("The owner, "+u.UserName(a.UID), e.Perm, 6)
		case e.Tag == acl.OwningGroup:
			d.addClass("The group "+u.GroupName(a.GID), e.Perm, 3)
		case e.Tag == acl.Other:
			d.addClass("Everybody else", e.Perm, 0)
		case e.Tag == acl.NamedGroup || e.ID != a.UID:
			grants = append(grants, grant{entry: e})
		}
	}
	d.Grants = paginate(r, "page", grants, accessPage)
	if err := d.describeGrants(r); err != nil {
		return nil, err
	}
	if d.MayChange {
		open, complete, err := u.files.Unsealed(r.Context(), p)
		if err != nil && !userfs.IsDenied(err) {
			return nil, err
		}
		d.Unsealed = listExposed(open)
		d.Partly = !complete
	}
	if d.MayShare && u.key == nil {
		all := u.directory()
		for _, other := range all.Users[:min(len(all.Users), maxSuggestions)] {
			d.Users = append(d.Users, other.Name)
		}
		d.Groups = slices.Sorted(maps.Keys(all.Groups))[:min(len(all.Groups), maxSuggestions)]
	}
	return &page{template: "permissions", Title: "Share " + path.Base(p), Section: "files", Data: d}, nil
}

func (d *permissionsData) describeGrants(r *request) error {
	inherited, err := r.user.files.Inherited(r.Context(), &d.Attr)
	if err != nil {
		return err
	}
	for i := range d.Grants.Rows {
		g := &d.Grants.Rows[i]
		colleague := r.user.files.Colleague(g.entry)
		g.Name = r.user.entryName(colleague.Entry())
		g.May = may(g.entry.Perm)
		g.With = fmt.Sprint(g.entry.ID)
		if colleague.Entry().Tag == acl.NamedGroup {
			g.With = "group:" + g.With
		}
		if g.entry.Perm&userfs.PermRead == 0 || !d.MayShare {
			continue
		}
		admitted, err := r.user.files.Admits(r.Context(), d.Path, colleague)
		switch {
		case err != nil:
			return err
		case !admitted:
			g.Flaw = "A folder above this is closed to them."
		case d.Attr.IsDir() && !coversNewFiles(inherited, g.entry):
			g.Flaw = "New files are not included."
		}
	}
	return nil
}

// coversNewFiles reports whether a folder's default ACL gives the colleague of an entry her access.
func coversNewFiles(inherited acl.List, e acl.Entry) bool {
	allMayRead := inherited == nil || inherited.Mode()&userfs.PermRead != 0
	onlyReads := e.Perm&userfs.PermWrite == 0
	readsAsAll := allMayRead && onlyReads
	return readsAsAll || slices.ContainsFunc(inherited, e.Same)
}

func (d *permissionsData) addClass(name string, perm uint16, shift int) {
	labels := []string{"Read", "Change", "Run"}
	if d.Attr.IsDir() {
		labels = []string{"List", "Change", "Enter"}
	}
	c := class{Name: name}
	for i, label := range labels {
		bit := uint16(userfs.PermRead) >> i
		c.Boxes = append(c.Boxes, box{label, uint32(bit) << shift, perm&bit != 0})
	}
	d.Classes = append(d.Classes, c)
}

// may puts the permissions of an ACL entry into words.
func may(perm uint16) string {
	switch perm &^ userfs.PermSearch {
	case userfs.PermRead | userfs.PermWrite:
		return "may view and change"
	case userfs.PermRead:
		return "may view"
	case userfs.PermWrite:
		return "may change, but not view"
	}
	if perm == userfs.PermSearch {
		return "may only pass through"
	}
	return "has no access"
}

func setPermissions(r *request) (reply, error) {
	p, mode := r.filePath(), uint32(0)
	if _, err := r.expectRights(p); err != nil {
		return nil, err
	}
	for _, text := range r.PostForm["bits"] {
		bits, err := strconv.ParseUint(text, 8, 9)
		if err != nil {
			return nil, invalid("%.20q is not a permission; load the page again", text)
		}
		mode |= uint32(bits)
	}
	command := r.shell(fmt.Sprintf("setfacl -m u::%d,g::%d,o::%d", mode>>6, mode>>3&7, mode&7), p)
	var sticky *bool
	if values, offered := r.PostForm["sticky"]; offered {
		sticky = new(slices.Contains(values, "yes"))
		command = "" // it would take two
	}
	err := r.user.files.SetPermissions(r.Context(), p, mode, sticky)
	return done(permissionsURL(p), "The permissions are saved.", command), err
}

func chown(r *request) (reply, error) {
	p, below := r.filePath(), r.field("below") != ""
	a, err := r.expectRights(p)
	if err != nil {
		return nil, err
	}
	gid, err := r.user.groupID(strings.TrimSpace(r.field("group")))
	if err != nil {
		return nil, err
	}
	if cred := &r.user.files.Cred; cred.UID != 0 && gid != a.GID && !cred.Member(gid) {
		return nil, forbidden("you are not in that group; share with it instead")
	}
	var owner *uint32
	args := fmt.Sprint(":", gid)
	if name := strings.TrimSpace(r.field("owner")); name != "" {
		uid, err := r.user.userID(name)
		if err != nil {
			return nil, err
		}
		owner, args = &uid, fmt.Sprint(uid, args)
	}
	if below {
		args = "-R " + args
	}
	command := r.shell("chown "+args, p)
	if holdsScripts(p) && !r.confirmed() {
		return r.ask("Change the owner of scripts?", question{
			Text:    []string{"Functions run as their owners. Whoever wrote these gets the new owner's rights."},
			Command: command, Button: "Change", Danger: true, Back: permissionsURL(p),
		}), nil
	}
	skipped, err := r.user.files.Chown(r.Context(), p, owner, gid, below)
	return done(permissionsURL(p), "The owner and the group are saved."+leftOut(skipped), command), err
}

func holdsScripts(p string) bool { return script.Within(p, fs.ScriptDir) }

func leftOut(s userfs.Skipped) (text string) {
	list := func(e userfs.Exposed) string {
		e.Paths = slices.Clip(e.Paths[:min(len(e.Paths), 5)])
		return clip(400, strings.Join(listExposed(e), ", "))
	}
	if s.Linked.Count > 0 {
		text += " Left as before, because of a hard link outside the folder: " + list(s.Linked) + "."
	}
	if s.Closed.Count > 0 {
		text += " Only the owner or an administrator can decide about " + list(s.Closed) + "."
	}
	return text
}
