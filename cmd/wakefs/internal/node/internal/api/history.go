package api

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// historyHandlers serve `wakefs snapshot` and `wakefs history`, on the leader.
type historyHandlers struct {
	meta    *meta.Node
	session fs.Meta
}

var historyStates = map[fs.HistoryMode]string{
	fs.HistoryNever: admin.HistoryNotStarted, fs.HistoryOff: admin.HistoryOff,
	fs.HistoryOn: admin.HistoryOn, fs.HistoryPaused: admin.HistoryPaused,
}

func historyState(st *meta.HistoryState) *admin.HistoryState {
	return &admin.HistoryState{
		State: historyStates[st.Mode], GaveWay: st.GaveWay, UndoRecords: st.Records,
		Data: st.DataBytes, Reclaimable: st.Reclaimable, Metadata: st.MetadataBytes,
		KeepTrash: st.Keep.Records.Seconds(), KeepSnapshots: st.Keep.Snapshots.Seconds(),
	}
}

// largestFiles is how many files the call "history" names.
const largestFiles = 5

func (h *historyHandlers) show(ctx context.Context, _ struct{}) (admin.History, error) {
	return h.describe(ctx, largestFiles)
}

func (h *historyHandlers) describe(ctx context.Context, files int) (admin.History, error) {
	r, err := h.meta.History(ctx, files)
	out := admin.History{
		HistoryState: *historyState(&r.HistoryState), Every: r.Every.Seconds(), MinAge: r.MinAge.Seconds(),
		OldestRecord: r.OldestRecord,
	}
	for _, s := range slices.Backward(r.Snapshots) {
		if s.Automatic {
			out.Automatic, out.OldestSnapshot = out.Automatic+1, s.Taken
		} else {
			out.Named++
		}
	}
	for _, f := range r.Costliest {
		out.Largest = append(out.Largest, admin.HistoryFile(f))
	}
	return out, err
}

func (h *historyHandlers) set(ctx context.Context, q admin.HistoryRequest) (admin.History, error) {
	was, err := h.meta.History(ctx, 0)
	if err != nil {
		return admin.History{}, err
	}
	mode, minAge := fs.HistoryOff, was.MinAge
	if was.Mode == fs.HistoryNever {
		if !q.On {
			return h.describe(ctx, 0)
		}
		minAge = meta.DefaultMinAge
	}
	if q.On {
		mode = fs.HistoryOn
	}
	if q.MinAge != nil {
		minAge = time.Duration(*q.MinAge * float64(time.Second))
	}
	if err := h.meta.SetHistory(ctx, mode, minAge); err != nil {
		return admin.History{}, err
	}
	return h.describe(ctx, 0)
}

func (h *historyHandlers) keep(ctx context.Context, q admin.RetentionRequest) (out admin.Expiring, err error) {
	was, err := h.meta.History(ctx, 0)
	if err != nil {
		return out, err
	}
	if was.Mode == fs.HistoryNever {
		return out, fs.Errorf("history", fs.KindInvalid, "", "it has not been started; run `wakefs history on` first")
	}

	keep := meta.Retention{Records: cmp.Or(q.Trash, was.Keep.Records), Snapshots: cmp.Or(q.Snapshots, was.Keep.Snapshots)}
	expiry, err := h.meta.Expiring(ctx, keep)
	if err == nil && !q.DryRun {
		err = h.meta.SetRetention(ctx, keep)
	}
	return admin.Expiring{UndoRecords: expiry.Records, Snapshots: expiry.Snapshots}, err
}

func (h *historyHandlers) commit(ctx context.Context, op fs.Op) error {
	_, err := h.session.Propose(ctx, &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
	return err
}

func (h *historyHandlers) forget(ctx context.Context, q admin.ForgetRequest) (out admin.Forgotten, err error) {
	out.Path, err = cleanPath("history remove", q.Path)
	if err == nil {
		out.Files, err = h.meta.Forget(ctx, out.Path)
	}
	return out, cmp.Or(err, checkFound(&out))
}

// maxForgettable bounds the paths in one response.
const maxForgettable = 10_000

func (h *historyHandlers) forgettable(ctx context.Context, q admin.ForgetRequest) (out admin.Forgettable, err error) {
	out.Path, err = cleanPath("history remove", q.Path)
	if err == nil {
		out.Files, out.Found, err = h.meta.Forgettable(ctx, out.Path, maxForgettable)
	}
	return out, cmp.Or(err, checkFound(&out.Forgotten))
}

func checkFound(f *admin.Forgotten) error {
	if f.Files > 0 {
		return nil
	}
	return fs.Errorf("history remove", fs.KindNotFound, f.Path,
		"no file has or had this path; give the path that the file had, outside %s and without symbolic links", fs.PastName)
}

func snapshotOf(s *meta.Snapshot) admin.Snapshot {
	return admin.Snapshot{Name: s.Name, Path: "/" + fs.PastName + "/" + s.Name, Taken: s.Taken, Automatic: s.Automatic}
}

func (h *historyHandlers) snapshotList(ctx context.Context, _ struct{}) (out admin.List[admin.Snapshot], err error) {
	list, err := h.meta.Snapshots(ctx)
	for i := range list {
		out = append(out, snapshotOf(&list[i]))
	}
	return out, err
}

func (h *historyHandlers) snapshotCreate(ctx context.Context, q admin.SnapshotRequest) (admin.Snapshot, error) {
	if len(bytes.TrimSpace(q.Name)) == 0 {
		return admin.Snapshot{}, fs.Errorf("snapshot", fs.KindInvalid, "", "a snapshot needs a name that is not only spaces")
	}
	if err := h.commit(ctx, &fs.Snapshot{Name: string(q.Name)}); err != nil {
		return admin.Snapshot{}, err
	}
	s, err := h.find(ctx, string(q.Name))
	return snapshotOf(&s), err
}

func (h *historyHandlers) snapshotDelete(ctx context.Context, q admin.SnapshotRequest) (admin.Snapshot, error) {
	s, err := h.find(ctx, string(q.Name))
	if err == nil {
		err = h.commit(ctx, &fs.Release{Hold: s.Num})
	}
	return snapshotOf(&s), err
}

func (h *historyHandlers) find(ctx context.Context, name string) (meta.Snapshot, error) {
	list, err := h.meta.Snapshots(ctx)
	if i := slices.IndexFunc(list, func(s meta.Snapshot) bool { return s.Name == name }); i >= 0 {
		return list[i], nil
	} else if err == nil {
		err = fs.Errorf("snapshot", fs.KindNotFound, name, "`wakefs snapshot list` shows the snapshots")
	}
	return meta.Snapshot{}, err
}
