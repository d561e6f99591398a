package disks

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
)

// Accept says which consequences of a removal the operator has accepted.
type Accept struct {
	LessProtection bool // the remaining disks allow less protection
	LostFiles      bool // files cannot be rebuilt without a failed disk
}

// Remove begins to remove a disk of this node. A disk that works is drained, and released when
// nothing needs it (drain.go). One that does not is given up at once, so that its shards are
// rebuilt. Errors: KindInvalid and KindNotFound, after which nothing has changed; those of the
// metadata, after which the call may be repeated.
func (m *Manager) Remove(ctx context.Context, id fs.ServerID, accept Accept) error {
	if err := m.begin(ctx); err != nil {
		return err
	}
	defer m.end()
	return m.remove(ctx, id, accept, false)
}

// remove is Remove. replaced says that a new disk has been added in the disk's stead.
func (m *Manager) remove(ctx context.Context, id fs.ServerID, accept Accept, replaced bool) error {
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return err
	}
	s, err := m.own(&cluster, id)
	if err != nil {
		return err
	}
	if s.Lost && m.served[id] == nil {
		return nil
	}
	if err := checkRemaining(&cluster, &s, accept); err != nil {
		return err
	}
	if s.Lost || !m.works(&s) {
		if err := m.checkLoss(ctx, &s, accept); err != nil {
			return err
		}
		// A failed disk does not come back for a refusal, so any replacement is better than none.
		if !s.Lost && !replaced && !accept.LostFiles {
			if err := m.checkSpace(ctx, &cluster, &s); err != nil {
				return err
			}
		}
		return m.giveUp(ctx, s)
	}
	if !s.Draining {
		if err := m.checkSpace(ctx, &cluster, &s); err != nil {
			return err
		}
	}
	if err := m.markLeaving(s.UUID, true); err != nil {
		return err
	}
	s.Draining = true
	_, err = m.register(ctx, s)
	return err
}

// Keep cancels the removal of a disk that is still draining.
func (m *Manager) Keep(ctx context.Context, id fs.ServerID) error {
	if err := m.begin(ctx); err != nil {
		return err
	}
	defer m.end()
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return err
	}
	s, err := m.own(&cluster, id)
	if err != nil {
		return err
	}
	if s.Lost {
		return refusal(id, "it has been removed already; `wakefs disk add` with its folder brings it back")
	}
	if !s.Draining {
		return refusal(id, "it is not being removed; nothing was changed")
	}
	s.Draining = false
	if _, err := m.register(ctx, s); err != nil {
		return err
	}
	return m.markLeaving(s.UUID, false)
}

// Replace adds the disk at an absolute path, begins to remove the disk old, and returns the new
// disk's ID. If path is empty, the new disk is in the folder of the old one. Errors: as for Add and
// Remove. If the new disk was added before the error, that says so, and the call may be repeated.
func (m *Manager) Replace(ctx context.Context, old fs.ServerID, path string, accept Accept) (fs.ServerID, error) {
	m.awaitResponse(cmp.Or(path, m.Servers.Path(old)))
	if err := m.begin(ctx); err != nil {
		return 0, err
	}
	defer m.end()
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return 0, err
	}
	s, err := m.own(&cluster, old)
	if err != nil {
		return 0, err
	}
	paths := m.Servers.Paths()
	path = cmp.Or(path, paths[old])
	if path == "" {
		return 0, refusal(old, "it is no longer in use; give the folder of the new disk")
	}
	path = filepath.Clean(path)
	if path == paths[old] {
		return m.replaceInPlace(ctx, &cluster, s, path, accept)
	}
	if !m.works(&s) {
		if err := m.checkLoss(ctx, &s, accept); err != nil {
			return 0, err
		}
	}
	var id fs.ServerID
	for other, at := range paths {
		if at == path { // added by an earlier attempt
			id = other
		}
	}
	if id == 0 {
		slot, err := m.inspectNew(&cluster, path, 0)
		if err != nil {
			return 0, err
		}
		id, err = m.add(ctx, &slot, 0)
		if err != nil {
			return 0, err
		}
		accept.LessProtection = true // than with both disks, but as much as before
	}
	if err := m.remove(ctx, old, accept, true); err != nil {
		return id, fmt.Errorf("%s is now disk %d, but: %w", path, id, err)
	}
	return id, nil
}

// replaceInPlace gives up a disk, and adds the one that is in its folder now.
func (m *Manager) replaceInPlace(
	ctx context.Context, cluster *fs.ClusterMap, old fs.ServerInfo, path string, accept Accept,
) (fs.ServerID, error) {
	slot := datadir.Slot{Path: path}
	if slot.CheckPresent(old.UUID) == nil {
		return 0, refusal(old.ID, "it is still in %s; put an empty disk there, or give the folder of the new disk too", path)
	}
	slot, err := m.inspectNew(cluster, path, old.ID)
	if err != nil {
		return 0, err
	}
	if err := m.checkLoss(ctx, &old, accept); err != nil {
		return 0, err
	}
	// The folder stays in the layout, so that the node never has none. After a crash the disk is
	// missing and lost, and this command can be repeated.
	old.Lost, old.Draining = true, false
	if _, err := m.register(ctx, old); err != nil {
		return 0, err
	}
	id, err := m.add(ctx, &slot, old.ID)
	if err == nil {
		m.release(old)
	}
	return id, err
}

func refusal(id fs.ServerID, format string, args ...any) error {
	return fs.Errorf(fmt.Sprint("disk ", id), fs.KindInvalid, "", format, args...)
}

// checkRemaining refuses a removal that leaves a node without disks, or that lowers the protection.
func checkRemaining(cluster *fs.ClusterMap, s *fs.ServerInfo, accept Accept) error {
	others := slices.DeleteFunc(slices.Clone(cluster.Servers), func(o fs.ServerInfo) bool { return o.ID == s.ID })
	staysHere := func(o fs.ServerInfo) bool { return o.Node() == s.Node() && !o.Lost && !o.Draining }
	if !slices.ContainsFunc(others, staysHere) {
		return refusal(s.ID, "its node would have no disk left; nothing was changed. "+
			"Use `wakefs disk replace`, or remove the node with `wakefs node drain %s`", s.Node())
	}
	before, after := protection.Target(cluster.Protection, cluster.Servers), protection.Target(cluster.Protection, others)
	if !after.Covers(before) && !accept.LessProtection {
		return refusal(s.ID, "without it, the failure of %s would lose files; nothing was changed. "+
			"Use `wakefs disk replace`, or accept that with --less-protection", countDisks(after.Disks+1))
	}
	return nil
}

func countDisks(n int) string {
	if n == 1 {
		return "one disk"
	}
	return fmt.Sprint(n, " disks")
}

// checkSpace refuses to remove a disk without which the data does not fit. The removal would stall.
// It also fails if the leader could not tell when a drain has ended.
func (m *Manager) checkSpace(ctx context.Context, cluster *fs.ClusterMap, s *fs.ServerInfo) error {
	need, err := m.host.Need(ctx, s.ID, false)
	if err != nil {
		return err
	}
	with, without := protection.CapacityWithout(cluster, s.ID)
	if !need.Cost.Fits() && need.Total <= with {
		return refusal(s.ID, "the files take %s, and without it there is room for only %s with their protection, "+
			"of which new data needs a part; it stays. "+
			"Add a disk first, or use `wakefs disk replace` with a disk that is large enough",
			humanize.IBytes(need.Total), humanize.IBytes(without))
	}
	// Data that is below its protection for lack of space needs room for its shards as they are.
	var stored, free uint64
	for i, st := range cluster.Status {
		switch o := &cluster.Servers[i]; {
		case o.ID == s.ID:
			stored = st.LiveBytes
		case !o.Lost && !o.Draining && st.Failed == "":
			free += st.Free
		}
	}
	if need.Total > with && stored > free {
		return refusal(s.ID, "it holds %s, and the other disks have only %s free; it stays. "+
			"Add a disk first, or use `wakefs disk replace`", humanize.IBytes(stored), humanize.IBytes(free))
	}
	return nil
}

// checkLoss refuses to give up a disk if that loses files, or if the leader cannot tell.
func (m *Manager) checkLoss(ctx context.Context, s *fs.ServerInfo, accept Accept) error {
	if accept.LostFiles || s.Lost {
		return nil
	}
	need, err := m.host.Need(ctx, s.ID, true)
	if err != nil || need.Lost == 0 {
		return err
	}

	offsite := ""
	if need.Offsite > 0 {
		offsite = fmt.Sprintf(". The off-site copy has %s of that data, which is then fetched and not lost",
			humanize.IBytes(need.Offsite))
	}
	return refusal(s.ID, "it cannot be used, and %s of data cannot be rebuilt without it; nothing was changed. "+
		"Bring back this disk, or the others that `wakefs disk list` shows as failed. "+
		"If they are gone for good and you accept the loss of those files, add --lose-files%s",
		humanize.IBytes(need.Lost), offsite)
}

// markLeaving records in the layout whether a disk is being removed.
func (m *Manager) markLeaving(uuid string, leaving bool) error {
	return m.changeLayout(func(l *datadir.Layout) {
		l.Leaving = slices.DeleteFunc(l.Leaving, func(u string) bool { return u == uuid })
		if leaving {
			l.Leaving = append(l.Leaving, uuid)
		}
		l.PruneChanges()
	})
}

// giveUp declares a disk lost, and stops using it.
func (m *Manager) giveUp(ctx context.Context, s fs.ServerInfo) error {
	if err := m.markLeaving(s.UUID, true); err != nil { // or a start after a crash would readmit it
		return err
	}
	s.Lost, s.Draining = true, false
	if _, err := m.register(ctx, s); err != nil {
		return err
	}
	if err := m.changeLayout(func(l *datadir.Layout) { l.RemoveDisk(s.UUID) }); err != nil {
		return err
	}
	m.release(s)
	m.host.Changed()
	return nil
}

// closeTimeout is how long a removed disk stays listed while it is being closed.
const closeTimeout = 30 * time.Second

// release closes a disk, so that it can be unmounted. It does not wait for that, because the disk
// may hang.
func (m *Manager) release(s fs.ServerInfo) {
	d, path := m.served[s.ID], m.Servers.Path(s.ID)
	if d == nil {
		return
	}
	delete(m.served, s.ID)
	m.Released(path)
	m.Servers.noteClosed(s.UUID)
	forget := sync.OnceFunc(func() {
		m.Servers.remove(s.ID, s.UUID)
		m.Log.Warn("a disk was removed", "disk", path, "id", s.ID)
	})
	overdue := time.AfterFunc(closeTimeout, func() {
		m.Log.Warn("a removed disk hangs, and cannot be unmounted until it responds", "disk", path)
		forget()
	})
	m.closing.Go(func() {
		if err := d.Close(); err != nil {
			m.Log.Warn("closing a removed disk returned an error", "disk", path, "err", err)
		}
		overdue.Stop()
		forget()
	})
}
