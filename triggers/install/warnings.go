package install

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// Warnings says where the files in the file system keep a plan from doing what its user may expect.
// They are no part of the plan, since calls change those files at any time.
func (in *Installer) Warnings(ctx context.Context, q *funcapi.InstallRequest, p *Plan) []string {
	var warnings []string
	look := func(who fs.Cred, find func(*view, *host.Resolver, *Plan) []string) {
		o := client.Options{Meta: in.Meta, Stripes: in.Stripes, Clock: in.Clock}
		// The function returns no error, and nothing is committed.
		_ = client.Speculate(ctx, o, who, func(spec fs.Speculation, c *client.Client) error {
			warnings = append(warnings, find(&view{ctx: ctx, spec: spec, c: c}, &host.Resolver{Client: c, UID: who.UID}, p)...)
			return nil
		})
	}

	if p.Spec.FromCommand {
		look(in.Cred, keptState)
	}
	if q.Owner != nil && q.Owner.UID != 0 {
		look(*q.Owner, func(v *view, r *host.Resolver, p *Plan) []string { return closedFolders(v, r, p, q.Owner) })
	}
	return warnings
}

// keptState says what becomes of the files that a version changes, where calls have made changes
// too. Errors in reading the state are left to the first call.
func keptState(v *view, r *host.Resolver, p *Plan) (warnings []string) {
	i := slices.IndexFunc(p.Params, func(param funcapi.Param) bool { return param.Name == "State" })
	if i < 0 {
		return nil
	}

	state := p.Params[i].Value
	journal := readJournal(v, r, state)
	before, _ := terminal.Originals(p.Before)
	now, kept := terminal.Originals(p.Files)
	isWithheld := func(key string) bool { return journal.Withholds(key, kept) }

	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		old, was := before[name]
		text, is := now[name]
		if was == is && old == text {
			continue
		}

		live := path.Join(state, name)
		_, err := r.Resolve(v.ctx, live, false)
		isRemoved, isLeftOut := atOrAbove(name, journal.HasRemoved), atOrAbove(name, isWithheld)
		switch {
		case is && hidesOriginal(v, r, live, text):
			warnings = append(warnings, fmt.Sprintf("calls have changed %s, so it is kept; to use your file, copy that there", live))
		case err == nil:
		case is && isRemoved:
			warnings = append(warnings, fmt.Sprintf("calls have removed %s, so it stays removed; to use your file, copy that there", live))
		case is && isLeftOut:
			warnings = append(warnings, fmt.Sprintf("%s is left out, because calls add such files themselves; to use it, copy it to %s", name, live))
		case !isRemoved && !isLeftOut && journal.Claims(name, kept):
			warnings = append(warnings, fmt.Sprintf("this version changes or removes %s, which lies among the files that calls add; "+
				"if a trial did that, copy the earlier file to %s", name, live))
		}
	}
	return warnings
}

// atOrAbove reports whether a test holds for a relative path, or for a directory above it.
func atOrAbove(name string, test func(string) bool) bool {
	return name != path.Dir(name) && (test(name) || atOrAbove(path.Dir(name), test))
}

// readJournal returns an empty journal if it cannot be read.
func readJournal(v *view, r *host.Resolver, state string) overlay.Journal {
	const maxBytes = 16 << 20
	a, err := r.Resolve(v.ctx, path.Join(state, overlay.JournalFile), false)
	if err != nil {
		return nil
	}
	text, _ := v.c.ReadFile(v.ctx, a.Ino, maxBytes)
	return overlay.ParseJournal(text)
}

// hidesOriginal reports whether a file in the state has other content than a version's, and than
// the one from which it was copied.
func hidesOriginal(v *view, r *host.Resolver, live, original string) bool {
	a, err := r.Resolve(v.ctx, live, false)
	if err != nil || !a.IsRegular() {
		return false
	}
	dir, err := r.Resolve(v.ctx, path.Dir(live), true)
	if err != nil || a.Size > script.MaxSource {
		return true
	}

	text, err := v.c.ReadFile(v.ctx, a.Ino, script.MaxSource)
	origin, _ := v.spec.GetXattr(v.ctx, dir.Ino, overlay.OriginXattr(path.Base(live))) // optional
	return err != nil || (string(text) != original && !overlay.IsOrigin(text, origin))
}

// closedFolders names the folders that a function declares for writing, and in which its owner can
// create nothing. The node itself makes the function's folder in /state.
func closedFolders(v *view, r *host.Resolver, p *Plan, owner *fs.Cred) (warnings []string) {
	for _, folder := range p.Spec.Write {
		if script.Within(folder, path.Join("/state", p.Name)) {
			continue
		}

		at := folder
		dir, err := r.Resolve(v.ctx, at, true)
		for fs.KindOf(err) == fs.KindNotFound && at != "/" {
			at = path.Dir(at)
			dir, err = r.Resolve(v.ctx, at, true)
		}
		if err == nil {
			_, err = v.c.Make(v.ctx, owner, &fs.Create{Parent: dir.Ino, Name: ".wakefs-probe", Mode: fs.ModeDir | 0o700})
		}

		switch {
		case fs.KindOf(err) != fs.KindAccess:
		case at != folder:
			warnings = append(warnings, fmt.Sprintf("user %d cannot create %s; create it, and give it to that user with chown", owner.UID, folder))
		default:
			warnings = append(warnings, fmt.Sprintf("user %d cannot write in %s; if the function is to, allow that with chown or setfacl", owner.UID, folder))
		}
	}
	return warnings
}
