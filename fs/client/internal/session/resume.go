package session

import (
	"bytes"
	"context"
	"log/slog"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// Resumer is a metadata service whose sessions can pass from one process to the next.
type Resumer interface {
	fs.MetaService
	// Resume returns the session of a process that has exited. If that has ended, Resume or the
	// first request fails with KindStale.
	Resume(ctx context.Context, id fs.SessionID, name string, token []byte) (fs.Meta, error)
}

// Resume continues the session that is recorded in m: it takes its locks again, and commits its
// Txs. It waits for an unreachable service. Errors: KindStale (the metadata no longer agrees with
// what programs were told), KindCorrupt.
func Resume(
	ctx context.Context, service Resumer, name string, m *kept.Memory, files Files, log *slog.Logger,
) (fs.Meta, error) {
	k := newKept(newReconnecting(service, name, log), m, files)
	records := m.Inherit(kept.Session)
	if len(records) != 1 {
		return nil, kept.Damaged("the session")
	}
	k.journal.record = records[0]
	id, d := &k.journal.identity, fs.Decoder{B: records[0].Bytes()}
	id.decode(&d)
	if d.Err != nil {
		return nil, kept.Damaged("the session")
	}
	s, err := service.Resume(ctx, id.session, name, id.token)
	if err != nil {
		return nil, err
	}
	k.mu.session = s
	k.resuming.Store(true)
	defer k.resuming.Store(false)
	defer k.logOutage(ctx)()
	for _, step := range []func(context.Context) error{k.checkMetadata, k.resumeLocks, k.replayAll} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	k.locks.lost.Clear() // the handles of these files will not be reopened
	return k, nil
}

func cannotResume(format string, args ...any) error {
	return fs.Errorf("resume session", fs.KindStale, "", format, args...)
}

// checkMetadata refuses metadata in which the kernel's inode numbers may mean other files.
func (k *keptSession) checkMetadata(ctx context.Context) error {
	st, err := k.Status(ctx)
	if err != nil {
		return err
	}
	k.mu.term = st.Term
	id := &k.journal.identity
	switch {
	case st.System != id.system:
		return cannotResume("it belongs to another file system")
	case st.Generation != id.generation && st.Generation != "" && id.generation != "":
		return cannotResume("the metadata has been restored or recovered")
	case id.witness == 0:
		return nil
	}
	_, applied, err := k.resultOf(ctx, id.witness)
	if err == nil && !applied {
		return cannotResume("the metadata has been rolled back")
	}
	return err
}

// resultOf looks a Tx up without applying it. The service deduplicates before it checks the
// precondition, which never holds.
func (k *keptSession) resultOf(ctx context.Context, seq fs.Seq) (res fs.Result, applied bool, err error) {
	never := fs.Pre{Kind: fs.PreVersion, Ino: fs.RootIno, Version: math.MaxUint64}
	res, err = k.reconnecting.Propose(ctx, &fs.Tx{Session: k.Session(), Seq: seq, Pre: []fs.Pre{never}}, fs.Committed)
	if fs.KindOf(err) == fs.KindConflict {
		return res, false, nil
	}
	return res, err == nil, err
}

// resumeLocks takes the recorded locks again. A process that has lost one stays refused.
func (k *keptSession) resumeLocks(ctx context.Context) (err error) {
	k.locks.follow(k.session())
	if k.locks.list, err = k.locks.kept.inherit(); err != nil {
		return err
	}
	losses, err := k.locks.kept.inheritLosses(k.locks.list)
	if err != nil {
		return err
	}
	k.locks.holders.restore(losses)
	for i := range k.locks.list {
		k.locks.updateHoldersLocked(&k.locks.list[i])
	}
	k.OnLockLoss(func(ino fs.Ino) {
		k.log.Error("a file lock was lost during the pause; programs get errors until they open the file again",
			"ino", ino)
		k.files.Lose(ino)
	})
	_, err = retry(ctx, k.reconnecting, func(s fs.Meta) (struct{}, error) {
		if err := k.locks.returnInherited(ctx, s); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, k.locks.reassert(ctx, s, true)
	})
	return err
}

// replayAll proposes the recorded Txs again, and waits until they are committed.
func (k *keptSession) replayAll(ctx context.Context) error {
	j := &k.journal
	for _, cell := range j.memory.Inherit(kept.Tx) {
		d := fs.Decoder{B: bytes.Clone(cell.Bytes())}
		note, tx := decodeNote(&d), new(fs.Tx)
		tx.Decode(&d)
		if d.Err != nil || tx.Seq == 0 || len(tx.Ops) == 0 {
			return kept.Damaged("a transaction")
		}
		r := &txRecord{seq: tx.Seq, cell: cell}
		j.txs, j.identity.last = append(j.txs, r), max(j.identity.last, tx.Seq)
		if err := k.replay(ctx, r, tx, note); err != nil {
			return err
		}
	}
	return k.confirmAll(ctx)
}

func (k *keptSession) replay(ctx context.Context, r *txRecord, tx *fs.Tx, note Note) error {
	var res fs.Result
	var refusal, err error
	applied := false
	if tx.Session == k.Session() && !slices.ContainsFunc(tx.ChangesContent(), k.files.Lost) {
		res, refusal = k.reconnecting.Propose(ctx, tx, fs.Accepted)
		applied = refusal == nil
	}
	if !applied { // a full disk refuses even a duplicate
		if res, applied, err = k.resultOf(ctx, r.seq); err != nil {
			return err
		}
	}
	acknowledged := r.cell.Marked()
	switch {
	case applied:
		if !acknowledged {
			k.files.Applied(tx, &res, note)
		}
		k.journal.accept(r)
	case acknowledged && refusal != nil && !tx.OnlyRecordsUse():
		k.loseTx(tx, refusal)
		k.journal.remove(r)
	default:
		k.journal.remove(r)
	}
	return nil
}

// loseTx handles an acknowledged Tx that the leader has lost, and now refuses. The files that it
// wrote fail, and so does the next Sync.
func (k *keptSession) loseTx(tx *fs.Tx, refusal error) {
	k.log.Error("a change from just before the crash is lost, because another mount's change conflicts with it",
		"err", refusal)
	for _, ino := range tx.ChangesContent() {
		k.files.Lose(ino)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.lost = fs.Errorf("sync", fs.KindOther, "", "a change from just before a crash is lost: %v", refusal)
}
