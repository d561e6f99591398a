package model

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// A limit is a number of bytes and of files: what a quota allows, or what is used.
type limit struct{ bytes, files int64 }

var quotaKinds = []kind{{"quota", 8, func(c *chooser) []step {
	dir := c.existing((*entry).isDir)
	used := c.tree.usage(dir)
	room := limit{oneOf[int64](c, 50, 500, 1500, 30000), oneOf[int64](c, 1, 3, 100, 100)}
	return []step{setQuota(dir, limit{used.bytes + room.bytes, used.files + room.files})}
}}}

func setQuota(dir string, l limit) step {
	return step{text: sh("wakefs quota /$W/%s %sB --files %s", dir, l.bytes, l.files), take: func(w *world) error {
		if !w.tree[dir].isDir() {
			return errUnsuited
		}
		w.counting.RLock()
		_, err := w.wakefs("quota", w.abs(dir), fmt.Sprint(l.bytes, "B"), "--files", fmt.Sprint(l.files))
		w.counting.RUnlock()
		if err != nil {
			return err
		}
		w.quotas[w.tree[dir].ino] = l
		w.mark.causes = append(w.mark.causes, "") // it can stand in the way of an undo
		w.succeed()
		return w.judgeQuotas(&change{before: w.tree, after: w.tree})
	}}
}

// liftRestoredQuotas lifts the quotas that copies from the snapshot have got at and below a path.
// The snapshot may have more than such a quota allows.
func (w *world) liftRestoredQuotas(top string) error {
	all, err := admin.Quotas.Call(context.Background(), w.node, admin.QuotaRequest{})
	for i := 0; i < len(all) && err == nil; i++ {
		if within(all[i].Path, w.abs(top)) {
			request := admin.QuotaRequest{Path: []byte(all[i].Path), Remove: true}
			_, err = admin.Quotas.Call(context.Background(), w.node, request)
		}
	}
	return err
}

// usage walks a folder as du does: further names of a file in it count nothing.
func (t tree) usage(dir string) (used limit) {
	seen := map[uint64]bool{}
	for p, e := range t {
		if p != dir && within(p, dir) && !seen[e.ino] {
			seen[e.ino] = true
			used.add(e)
		}
	}
	return used
}

func (l *limit) add(e *entry) {
	l.files++
	if e.isFile() {
		l.bytes += int64(len(e.content))
	}
}

// quotaFolders returns the paths of the folders that have a quota.
func (w *world) quotaFolders() []string {
	return slices.DeleteFunc(w.tree.paths(), func(p string) bool { return w.quotas[w.tree[p].ino] == limit{} })
}

func (w *world) describeQuotas() string {
	var lines []string
	for _, dir := range w.quotaFolders() {
		lines = append(lines, fmt.Sprintf("%s uses %+v of %+v", dir, w.tree.usage(dir), w.quotas[w.tree[dir].ino]))
	}
	return strings.Join(lines, "; ")
}

// judgeQuotas checks that each quota is there, equals a walk, and has not been passed. A quota
// belongs to its folder, also when that is moved or brought back.
func (w *world) judgeQuotas(c *change) error {
	for _, dir := range w.quotaFolders() {
		allowed, used := w.quotas[w.tree[dir].ino], w.tree.usage(dir)
		if used.bytes > allowed.bytes || used.files > allowed.files {
			return faultf("quotas: a limit is passed", "%s", w.describeQuotas())
		}
		request := admin.QuotaRequest{Path: []byte(w.abs(dir))}
		list, err := admin.Call[[]admin.Quota](context.Background(), w.node, "quota", request)
		if err != nil {
			return err
		}
		if len(list) == 0 || list[0].Path != w.abs(dir) {
			return faultf("quotas: a folder has lost its quota", "%s", dir)
		}
		q := list[0]
		if (limit{q.Bytes, q.Files}) != used || (limit{q.MaxBytes, q.MaxFiles}) != allowed {
			return faultf("quotas: the usage differs from a walk", "wakefs has %+v; %s", q, w.describeQuotas())
		}
	}
	return nil
}

// passesQuota reports whether a step that leads to the twin's tree can have lacked room. It needs
// room for all that it writes before it frees anything, as a save by rename does, and shares the
// room with the unfinished uploads to the same folder.
func (w *world) passesQuota(twin tree) bool {
	for _, dir := range w.quotaFolders() {
		peak := w.tree.usage(dir)
		for p, e := range twin {
			old := w.tree[p]
			switch {
			case p == dir || !within(p, dir):
			case old == nil || w.inodes[old.ino].twinIno != e.ino:
				peak.add(e)
			case e.isFile():
				peak.bytes += max(e.size-old.size, 0)
			}
		}
		peak.bytes += w.uploading(dir)
		allowed := w.quotas[w.tree[dir].ino]
		if peak.bytes > allowed.bytes || peak.files > allowed.files {
			return true
		}
	}
	return false
}

// crossesQuota reports whether other quotas may apply at one path than at the other, or below them.
func (w *world) crossesQuota(from, to string) bool {
	return slices.ContainsFunc(w.quotaFolders(), func(dir string) bool {
		differs := within(path.Dir(from), dir) != within(path.Dir(to), dir)
		return differs || within(dir, from) || w.tree.hasLinkOn(from, to)
	})
}

// moveAcrossQuota takes a step to which wakefs may answer EXDEV, so that mv copies instead. The
// twin cannot follow that, and only the other judges apply.
func (w *world) moveAcrossQuota(product, twin func() (outcome, error)) error {
	got, err := product()
	if err != nil {
		return err
	}
	after, err := w.look()
	if err != nil {
		return err
	}
	want, err := twin()
	if err != nil {
		return err
	}
	if got.ok && !want.ok {
		return faultf("rights: wakefs allows "+w.kind()+", and the kernel does not", "on the twin it %v", want)
	}
	return w.adopt(after, change{unsure: true})
}

// judgedMove returns a move in the console that also checks its outcome. Whatever the quotas are,
// it takes all or nothing, and the files stay the same ones. Root is refused only for a reason that
// the tree shows.
func (w *world) judgedMove(u *user, from, to string, move func() (outcome, error)) func() (outcome, error) {
	return func() (outcome, error) {
		got, err := move()
		if err != nil {
			return got, err
		}
		after, err := w.look()
		if err != nil {
			return got, err
		}

		if got.ok {
			return got, judgeMoved(w.tree, after, from, to)
		}
		if diff := difference(after, w.tree); diff != "" {
			return got, faultf("quotas: a refused move has changed something", "%s", diff)
		}
		hasPlace := w.tree[to] == nil && !within(to, from) && (path.Dir(to) == "." || w.tree[path.Dir(to)].isDir())
		carriesQuota := slices.ContainsFunc(w.quotaFolders(), func(dir string) bool { return within(dir, from) })
		hasReason := got.noRoom || !hasPlace || carriesQuota || w.tree[from] == nil || w.tree.hasLinkOn(from, to)
		if u == root && !hasReason {
			return got, faultf("quotas: the console refuses a move to another quota", "it %v", got)
		}
		return got, nil
	}
}

func judgeMoved(before, after tree, from, to string) error {
	for p, was := range before {
		if !within(p, from) {
			continue
		}
		is := after[to+p[len(from):]]
		isSameFile := is != nil && is.ino == was.ino && is.content == was.content
		if after[p] != nil || !isSameFile && !(was.isDir() && is.isDir()) {
			return faultf("quotas: a move has left something out", "%s was %v, and has arrived as %v", p, was, is)
		}
	}
	return nil
}
