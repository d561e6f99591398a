package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// fsckHandlers serve `wakefs fsck`.
type fsckHandlers struct {
	session  fs.Meta
	meta     *meta.Node
	servers  fs.Servers
	janitor  *client.Janitor
	scrubber *scrub.Scrubber
	canFetch func(context.Context) (bool, error) // reports whether there is an off-site copy
	hasMoved func(context.Context, fs.Stripe) (bool, error)
}

// maxProblems bounds the problems and files that a report lists.
const maxProblems = 100

// fsckReport is a report in progress.
type fsckReport struct {
	admin.CheckReport
	lost map[fs.StripeID]bool // up to maxLost lost stripes, enough to find maxProblems files
	// hasCopy says that the locations of stripes lead to an off-site copy.
	hasCopy bool
	// bucketFailed says that the copy is not asked again, because each attempt may take long.
	bucketFailed bool
}

// maxLost is how many lost stripes are remembered.
const maxLost = 1 << 20

// file lists a damaged file and reports whether there is room for more.
func (r *fsckReport) file(path string) bool {
	if len(r.Files) < maxProblems && !slices.Contains(r.Files, path) {
		r.Files = append(r.Files, path)
	}
	return len(r.Files) < maxProblems
}

func (r *fsckReport) problem(format string, args ...any) {
	if len(r.Problems) < maxProblems {
		r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
	}
}

// fsck checks the metadata, the inodes and the stripes, and streams its progress.
func (h *fsckHandlers) fsck(ctx context.Context, req []byte, w io.Writer) error {
	var q admin.CheckRequest
	if len(req) > 0 {
		if err := json.Unmarshal(req, &q); err != nil {
			return fs.E("call", fs.KindInvalid, "", err)
		}
	}
	st, err := h.session.Status(ctx)
	if err != nil {
		return err
	}
	r := &fsckReport{CheckReport: admin.CheckReport{Phase: "metadata", Of: 1}, lost: make(map[fs.StripeID]bool)}
	if r.hasCopy, err = h.canFetch(ctx); err != nil {
		return err
	}
	if err := writeLine(w, &r.CheckReport); err != nil {
		return err
	}
	v, err := h.scrubber.Verify(ctx, q)
	if err != nil {
		return err
	}
	r.Metadata = v.MetadataCheck
	for _, p := range v.Problems {
		r.problem("%s", p)
	}
	r.Phase, r.Of = "inodes", st.Inodes
	if err := h.fsckInodes(ctx, w, r); err != nil {
		return err
	}
	r.Phase, r.At, r.Of = "stripes", 0, st.Stripes
	if err := h.fsckStripes(ctx, q, w, r); err != nil {
		return err
	}
	if err := h.nameLost(ctx, r); err != nil {
		return err
	}
	r.Done = true
	return writeLine(w, &r.CheckReport)
}

// nameLost lists files that have data in lost stripes. Stripes have no back references, so it scans
// the extents of all files until the list is full.
func (h *fsckHandlers) nameLost(ctx context.Context, r *fsckReport) error {
	if len(r.lost) == 0 || len(r.Files) >= maxProblems {
		return nil
	}
	var failed error
	err := h.meta.FilesOn(ctx, func(id fs.StripeID) bool { return r.lost[id] }, func(ino fs.Ino) bool {
		path, err := h.session.Path(ctx, ino)
		if fs.KindOf(err) == fs.KindNotFound {
			return true // removed concurrently
		}
		failed = err
		return err == nil && r.file(path)
	})
	return cmp.Or(failed, err)
}

// fsckBatch is the number of records between two progress reports.
const fsckBatch = 4096

// fsckInodes checks that every inode can be read, and that every extent's stripe is recorded and
// covers it.
func (h *fsckHandlers) fsckInodes(ctx context.Context, w io.Writer, r *fsckReport) error {
	for after := fs.Ino(0); ; {
		list, err := h.session.Inodes(ctx, after, fsckBatch)
		if err != nil {
			return err
		}
		if len(list) == 0 {
			break
		}
		after = list[len(list)-1].Ino
		r.Inodes += uint64(len(list))
		r.At = r.Inodes / 2
		if err := writeLine(w, &r.CheckReport); err != nil {
			return err
		}
	}
	for from := (fs.Spot{}); ; {
		found, err := h.session.Misplaced(ctx, fs.Misplacement{Dangling: true}, from)
		if err != nil {
			return err
		}
		for _, ino := range found.Files {
			if err := h.fsckFile(ctx, ino, r); err != nil && fs.KindOf(err) != fs.KindNotFound {
				return err
			}
		}
		r.At = min(r.At+uint64(found.Looked+1)/2, r.Of)
		if err := writeLine(w, &r.CheckReport); err != nil {
			return err
		}
		from = found.Next
		if from == (fs.Spot{}) {
			return nil
		}
	}
}

func (h *fsckHandlers) fsckFile(ctx context.Context, ino fs.Ino, r *fsckReport) error {
	for off, hole := int64(0), int64(0); ; {
		window := fs.Stride(off, hole)
		attr, extents, err := h.session.Extents(ctx, ino, off, window)
		if err != nil {
			return err
		}
		for i := range extents {
			e := &extents[i]
			if e.Inline != nil {
				continue
			}
			st, err := h.session.Stripe(ctx, e.Stripe)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return err
			}
			if err != nil || int64(e.StripeOff)+e.Len > int64(st.Len) {
				if again, _, gone := h.session.Extents(ctx, ino, off, window); gone != nil || again.Version != attr.Version {
					continue // modified concurrently
				}
				r.Dangling++
				path, _ := h.session.Path(ctx, ino)
				if path != "" {
					r.file(path)
				}
				r.problem("inode %d (%s): bytes %d to %d have no stripe", ino, path, e.Off, e.End())
			}
		}
		hole += window
		if len(extents) > 0 {
			hole = 0
		}
		off += window
		if off >= attr.Size {
			return nil
		}
	}
}

// fsckStripes checks that every stripe has its shards.
func (h *fsckHandlers) fsckStripes(ctx context.Context, q admin.CheckRequest, w io.Writer, r *fsckReport) error {
	groups, err := scrub.Groups(ctx, h.session)
	if err != nil {
		return err
	}
	var after fs.StripeID
	for {
		list, err := h.session.Stripes(ctx, fs.AllStripes, after, 64)
		if err != nil || len(list) == 0 {
			return err
		}
		for _, st := range list {
			after = st.ID
			if st.Live == 0 {
				continue // being deleted
			}
			r.Stripes++
			if err := h.fsckStripe(ctx, q, groups, st, r); err != nil {
				return err
			}
		}
		r.At += uint64(len(list))
		if err := writeLine(w, &r.CheckReport); err != nil {
			return err
		}
	}
}

// checkShards returns the group of a stripe, and the result of checking each of its shards. Shards
// move, so it believes an error only if the group is the same afterwards. It updates groups.
func (h *fsckHandlers) checkShards(
	ctx context.Context, quick bool, groups map[fs.PGID]fs.PG, st fs.Stripe,
) (fs.PG, []error, error) {
	for {
		pg, known := groups[st.PG]
		errs := make([]error, len(pg.Members))
		var wg sync.WaitGroup
		for i, m := range pg.Members {
			wg.Go(func() {
				errs[i] = h.checkShard(ctx, quick, m, fs.ShardAddr{PG: pg.ID, Stripe: st.ID, Index: uint8(i)})
			})
		}
		wg.Wait()
		if known && errors.Join(errs...) == nil {
			return pg, errs, nil
		}
		fresh, err := scrub.Groups(ctx, h.session)
		if err != nil {
			return pg, nil, err
		}
		maps.Copy(groups, fresh)
		if slices.Equal(pg.Members, groups[st.PG].Members) {
			return pg, errs, nil
		}
	}
}

func (h *fsckHandlers) fsckStripe(
	ctx context.Context, q admin.CheckRequest, groups map[fs.PGID]fs.PG, st fs.Stripe, r *fsckReport,
) error {
	pg, errs, err := h.checkShards(ctx, q.Quick, groups, st)
	if err != nil {
		return err
	}
	intact := len(slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return err != nil }))
	if intact < int(pg.Scheme.K) && r.hasCopy && h.inBucket(ctx, st, r) {
		if now, err := h.session.Stripe(ctx, st.ID); err == nil && now.Live > 0 {
			r.OffsiteOnly++
			h.janitor.QueueRepair(st.ID) // the janitor records the loss, which starts the refill
		}
		return nil
	}
	bad := 0
	for i, err := range errs {
		r.Shards++
		if err == nil {
			continue
		}
		if now, gone := h.session.Stripe(ctx, st.ID); gone != nil || now.Live == 0 {
			return nil // deleted concurrently
		}
		bad++
		if fs.KindOf(err) == fs.KindCorrupt {
			r.Corrupt++
			r.problem("stripe %x shard %d on disk %d is corrupt", uint64(st.ID), i, pg.Members[i])
		} else {
			r.Missing++
			r.problem("stripe %x shard %d on disk %d is missing: %v", uint64(st.ID), i, pg.Members[i], err)
		}
	}
	if bad == 0 && len(pg.Members) > 0 {
		if st.Missing != 0 {
			h.janitor.QueueRepair(st.ID) // the janitor clears the stale mark
		}
		return nil
	}
	if len(errs)-bad < int(pg.Scheme.K) || len(errs) == 0 {
		r.Lost++
		if len(r.lost) < maxLost {
			r.lost[st.ID] = true
		}
		h.recordDamage(ctx, q.Quick, st.ID, errs, r)
		h.janitor.QueueRepair(st.ID) // the janitor also looks on the former disks of the group
		r.problem("stripe %x is lost: %d shards are left, and %d are needed", uint64(st.ID), len(errs)-bad, pg.Scheme.K)
		return nil
	}
	if !q.Repair {
		h.recordDamage(ctx, q.Quick, st.ID, errs, r)
		return nil
	}
	if err := h.janitor.Repair(ctx, st); err != nil {
		r.problem("stripe %x could not be repaired: %v", uint64(st.ID), err)
		return nil
	}
	if now, err := h.session.Stripe(ctx, st.ID); err == nil && now.Missing == 0 {
		r.Repaired += uint64(bad)
	}
	return nil
}

// recordDamage marks the shards of a stripe that are still gone, for the status and the janitor.
func (h *fsckHandlers) recordDamage(ctx context.Context, quick bool, id fs.StripeID, errs []error, r *fsckReport) {
	if !slices.ContainsFunc(errs, scrub.Gone) {
		return
	}
	err := h.scrubber.MarkStripe(ctx, id, func(on fs.ServerID, addr fs.ShardAddr) bool {
		return scrub.Gone(h.checkShard(ctx, quick, on, addr))
	})
	if err != nil {
		r.problem("the damage of stripe %x could not be recorded: %v", uint64(id), err)
	}
}

// inBucket reports whether the off-site copy has a stripe, or its data from before that was moved.
func (h *fsckHandlers) inBucket(ctx context.Context, st fs.Stripe, r *fsckReport) bool {
	if st.Offsite.Pack != 0 || r.bucketFailed {
		return st.Offsite.Usable()
	}
	has, err := h.hasMoved(ctx, st)
	if err != nil {
		r.bucketFailed = true
		r.problem("the off-site copy may have some of the data that is called lost, but cannot be read: %v", err)
	}
	return has
}

func (h *fsckHandlers) checkShard(ctx context.Context, quick bool, id fs.ServerID, a fs.ShardAddr) error {
	s, err := h.servers.Server(id)
	if err != nil {
		return err
	}
	if quick {
		return s.Get(ctx, a, 0, nil)
	}
	_, err = s.Verify(ctx, a)
	return err
}
