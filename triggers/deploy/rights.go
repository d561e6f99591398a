package deploy

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A function has no more rights than anybody who could have put its code there. Three checks see to
// that: this file judges the path of a script, package client the files that are moved or linked
// there, and MayRollBack the versions that were saved earlier. accounts.go has the groups of the
// users who have an account.

// Rights says as whom a script runs when it is saved.
type Rights struct {
	UID, GID uint32
	Reason   string   // why they are not those of its file; empty if they are
	Writers  []string // the groups and users whom its owner lets write it
	Refused  string   // why it runs as nobody; empty if it may run
	Groups   []uint32 // supplementary; only a user with an account has any

	hasAccount bool
	writers    []acl.Entry // of all its files, whether or not Writers names them
}

// Cred returns the identity that the function acts with.
func (r *Rights) Cred() fs.Cred { return fs.Cred{UID: r.UID, GID: r.GID, Groups: r.Groups} }

// differ reports whether t is live with other rights.
func (r *Rights) differ(t *fs.Trigger) bool {
	same := r.Refused == "" && r.UID == t.Owner.UID && r.GID == t.Owner.GID
	return t.Version != "" && !same
}

// rightsOf judges a script. KindNotFound if it has just been removed.
func (d *Deployer) rightsOf(ctx context.Context, f sources) (Rights, error) {
	r := userOf(f)
	for i := 0; i < len(f) && r.Refused == ""; i++ {
		if err := r.judgeWriters(ctx, d.c.Meta(), &f[i]); err != nil {
			return r, err
		}
	}
	if r.Refused != "" || r.UID == 0 {
		return r, nil
	}
	if err := d.chooseGroups(ctx, &r, f[0].way); err != nil {
		return r, err
	}
	for i := 0; i < len(f) && r.Refused == ""; i++ {
		if err := d.judgeReadable(ctx, &r, &f[i]); err != nil {
			return r, err
		}
	}
	return r, nil
}

// chooseGroups sets the groups of a user's function. way is the folders above its script.
func (d *Deployer) chooseGroups(ctx context.Context, r *Rights, way []file) error {
	account, ownGroup, err := d.dispatcher.Accounts().Identity(ctx, r.UID)
	if err != nil {
		return err
	}
	if account == nil {
		return d.limitGroup(ctx, r, way)
	}
	r.joinGroups(account, ownGroup)
	return nil
}

// userOf finds the one user, other than root, who owns a script or a folder above it.
func userOf(f sources) Rights {
	main := &f[0]
	r := Rights{UID: main.attr.UID, GID: main.attr.GID}
	holder := main // what gives the function its user
	for folder := range f.folders {
		switch uid := folder.attr.UID; {
		case uid == 0 || uid == r.UID:
		case r.UID == 0:
			r.UID, r.GID, holder = uid, folder.attr.GID, folder
			r.Reason = fmt.Sprintf("that user owns %s; to run it as root, move it to a folder of root's", folder.path)
		default:
			r.Refused = fmt.Sprintf("%s belongs to user %d, but user %d owns %s and could have put it there; "+
				"to share a folder, give it to root", holder.path, r.UID, uid, folder.path)
			return r
		}
	}
	for i := range f {
		if uid := f[i].attr.UID; uid != r.UID && uid != 0 {
			r.Refused = fmt.Sprintf("%s belongs to user %d and %s to user %d: all files of a function must have the same owner",
				f[i].path, uid, holder.path, r.UID)
		}
	}
	return r
}

// limitGroup takes a group away that the user can have got without being in it.
func (d *Deployer) limitGroup(ctx context.Context, r *Rights, way []file) error {
	drop := func(why string) {
		r.GID = registry.NoGroup
		if r.Reason == "" {
			r.Reason = why
		}
	}
	if r.GID == 0 {
		drop("only root's functions get group 0; give the script another group")
	}
	for i := range way {
		folder := &way[i].attr
		if folder.Mode&fs.ModeSetGID == 0 || folder.GID != r.GID {
			continue
		}
		writers, err := registry.WritersOf(ctx, d.c.Meta(), folder)
		if err != nil {
			return err
		}
		outsider := func(w acl.Entry) bool {
			byName := w.Tag == acl.NamedUser && w.ID == r.UID
			byOtherGroup := w.Tag == acl.NamedGroup && w.ID != r.GID
			return w.Tag == acl.Other || byName || byOtherGroup
		}
		if slices.ContainsFunc(writers, outsider) {
			drop(fmt.Sprintf("%s gives group %d also to the files of users who are not in it", way[i].path, r.GID))
		}
	}
	return nil
}

// CheckAuthors says why a file cannot be part of a user's function: it is another user's, or the
// wrong users may write it. refused is empty if it can.
func CheckAuthors(ctx context.Context, meta fs.Meta, user uint32, path string, a fs.Attr) (refused string, err error) {
	if a.UID != user && a.UID != 0 {
		return fmt.Sprintf("%s belongs to user %d, but the function to user %d; remove it, or review it and run chown on it",
			path, a.UID, user), nil
	}
	r := Rights{UID: user}
	err = r.judgeWriters(ctx, meta, &file{path: path, attr: a})
	return r.Refused, err
}

// judgeWriters refuses a file that the wrong users may write, and notes its other writers.
func (r *Rights) judgeWriters(ctx context.Context, meta fs.Meta, f *file) error {
	writers, err := registry.WritersOf(ctx, meta, &f.attr)
	if err != nil {
		return err
	}
	r.writers = append(r.writers, writers...)
	for _, w := range writers {
		who := registry.DescribeWriter(w)
		switch {
		case w.Tag == acl.Other:
			r.Refused = fmt.Sprintf("every user may write %s, and so run code as user %d; run chmod o-w on it", f.path, r.UID)
		case w.ID == 0: // root, or its group
		case f.attr.UID == 0:
			r.Refused = fmt.Sprintf("%s belongs to root, but %s may write it; run chmod go-w on it, or give it to a user",
				f.path, who)
		case !slices.Contains(r.Writers, who):
			r.Writers = append(r.Writers, who)
		}
	}
	return nil
}

// judgeReadable refuses a file that the function's user may not read.
func (d *Deployer) judgeReadable(ctx context.Context, r *Rights, f *file) error {
	if f.attr.UID == r.UID {
		return nil
	}
	// The user gets the source, and the compiler's errors about it.
	h := host.New(ctx, d.c.Meta(), d.c.Stripes(), d.clock, &fs.Trigger{Owner: r.Cred()}, nil, 0)
	defer run.CloseView(ctx, h)
	opened, _, err := h.Open(f.path, wake.OpenRead, 0)
	switch {
	case err == nil:
		return opened.Close()
	case errors.Is(err, wake.ErrIO):
		return err
	case errors.Is(err, iofs.ErrPermission):
		r.Refused = fmt.Sprintf("it would run as user %d, who owns its folder but may not read %s; "+
			"make that readable, or move it to a folder of root's", r.UID, f.path)
		return nil
	}
	return fs.E("open", fs.KindNotFound, f.path, err)
}

// keepsRights reports whether a function stays live as it is, although a save would give it other
// rights. That holds for an unchanged script that the Deployer sees for the first time: an earlier
// release, which went by the file's owner alone, may have deployed it.
func (d *Deployer) keepsRights(ctx context.Context, name string, f sources, old *fs.Trigger, r *Rights) (bool, error) {
	if d.seen[name] != "" || old == nil || registry.IsMissing(old) || !r.differ(old) {
		return false, nil
	}
	main := &f[0].attr
	sameFile := old.Name == name && old.Source == main.Ino
	if !sameFile || old.Owner.UID != main.UID || old.Owner.GID != main.GID {
		return false, nil
	}
	files, refused, err := d.read(f)
	if refused != nil || err != nil {
		return false, registry.IgnoreGone(err)
	}
	prog, refused := script.Compile(name, files)
	return refused == nil && (prog.Spec.Version == old.Version || f.ctime() <= old.Deployed), nil
}

// A RightsChange is a live function whose next save would have other rights.
type RightsChange struct {
	Name string `json:"name"`
	What string `json:"what"`
	Why  string `json:"why"`
}

// judgement is what a scan has found out about rights. It is immutable.
type judgement struct {
	rights  map[string]Rights // by function
	changes []RightsChange    // by name
}

func newJudgement(rights map[string]Rights, registered []fs.Trigger) *judgement {
	j := &judgement{rights: rights}
	for i := range registered {
		t := &registered[i]
		r, ok := rights[t.Name]
		if !ok || !r.differ(t) {
			continue
		}
		next, why := "run as "+describeOwner(r.Cred()), r.Reason
		if r.Refused != "" {
			next, why = "be refused", r.Refused
		}
		if why == "" {
			why = "its script belongs to that user and group"
		}
		what := fmt.Sprintf("the function %s runs as %s, but its next save will %s", t.Name, describeOwner(t.Owner), next)
		j.changes = append(j.changes, RightsChange{Name: t.Name, What: what, Why: why})
	}
	return j
}

func describeOwner(c fs.Cred) string {
	if c.UID == 0 {
		return "root"
	}
	return fmt.Sprintf("user %d and group %d", c.UID, c.GID)
}

// Rights returns the rights that a save of a function's script gives it, as of the last scan.
func (d *Deployer) Rights(name string) (r Rights, ok bool) {
	r, ok = d.judged.Load().rights[name]
	return r, ok
}

// RightsChanges lists the live functions whose next save would have other rights.
func (d *Deployer) RightsChanges() []RightsChange { return d.judged.Load().changes }

// fingerprint returns a string that changes whenever the outcome of a save would.
func (r *Rights) fingerprint() string {
	return fmt.Sprintln(r.UID, r.GID, r.Groups, r.Refused)
}
