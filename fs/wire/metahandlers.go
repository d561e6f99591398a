package wire

import (
	"context"
	"math"

	"github.com/wakefs/wakefs/fs"
)

// metaHandler handles a session's request. It decodes r.d and appends the response to r.out.
type metaHandler func(ctx context.Context, m fs.Meta, r *request) error

const (
	// metaPage is the maximum number of list entries in one reply.
	metaPage = 4096
	// queuePage is the same limit for invocations, which can be large: two paths, an error and a
	// chain.
	queuePage = 512
	// partSize is the size in bytes at which a reply that can be continued is split.
	partSize = MaxFrame / 2
)

var metaHandlers = map[method]metaHandler{
	mCloseSession:    func(ctx context.Context, m fs.Meta, _ *request) error { return m.Close(ctx) },
	mPropose:         servePropose,
	mSync:            func(ctx context.Context, m fs.Meta, _ *request) error { return m.Sync(ctx) },
	mKeepAlive:       serveKeepAlive,
	mLock:            serveLock,
	mTestLock:        serveTestLock,
	mChanges:         serveChanges,
	mLookup:          serveLookup,
	mGetAttr:         serveGetAttr,
	mReadDir:         serveReadDir,
	mNames:           serveNames,
	mReadlink:        serveReadlink,
	mGetXattr:        serveGetXattr,
	mListXattr:       serveListXattr,
	mExtents:         serveExtents,
	mPath:            servePath,
	mStatFS:          serveStatFS,
	mTriggers:        serveTriggers,
	mTriggerVersions: serveTriggerVersions,
	mTriggerSource:   serveTriggerSource,
	mWaiting:         serveWaiting,
	mDeadLetters:     serveDeadLetters,
	mInvocation:      serveInvocation,
	mRepetition:      serveRepetition,
	mAwaited:         serveAwaited,
	mReportStatus:    serveReportStatus,
	mClusterMap:      serveClusterMap,
	mStripes:         serveStripes,
	mStripe:          serveStripe,
	mInodes:          serveInodes,
	mMetaStatus:      serveMetaStatus,
	mMembers:         serveMembers,
	mNote:            serveNote,
	mRecalls:         serveRecalls,
	mLease:           serveLease,
	mMisplaced:       serveMisplaced,
	mWalk:            serveWalk,
	mKeys:            serveKeys,
	mSpeculationTx:   serveSpeculationTx,

	mUpdateDelegations:   serveUpdateDelegations,
	mRecalledDelegations: serveRecalledDelegations,
}

func servePropose(ctx context.Context, m fs.Meta, r *request) error {
	wait := fs.Wait(r.d.Uint())
	var tx fs.Tx
	tx.Decode(&r.d)
	if len(r.d.B) > 0 { // see appendProposal
		wait = fs.Wait(r.d.Uint())
	}
	tx.NoWait = r.d.Bool()
	if err := r.malformed(); err != nil {
		return err
	}
	if role := r.conn.role(); !role.mayPropose(&tx) {
		return role.refuse("propose")
	}
	if r.scope != nil && !r.conn.server.grants.AllowsTx(r.scope.Member, &tx) {
		return errNoGrant
	}
	if r.view == nil && (tx.Session != m.Session() || tx.Seq == 0) {
		return fs.Errorf("propose", fs.KindInvalid, "", "session %d proposes for session %d with sequence %d",
			m.Session(), tx.Session, tx.Seq)
	}
	res, err := m.Propose(ctx, &tx, wait)
	if err != nil {
		return err
	}
	r.out = res.Append(r.out)
	return nil
}

func appendOrphan(b []byte, o *fs.Orphan) []byte {
	return fs.AppendUint(fs.AppendUint(b, o.Ino), o.Mark)
}
func decodeOrphan(d *fs.Decoder, o *fs.Orphan)           { o.Ino, o.Mark = fs.Ino(d.Uint()), d.Uint() }
func appendAttr(b []byte, a *fs.Attr) []byte             { return a.Append(b) }
func decodeAttr(d *fs.Decoder, a *fs.Attr)               { a.Decode(d) }
func appendStripe(b []byte, s *fs.Stripe) []byte         { return s.Append(b) }
func decodeStripe(d *fs.Decoder, s *fs.Stripe)           { s.Decode(d) }
func appendMember(b []byte, m *fs.Member) []byte         { return m.Append(b) }
func decodeMember(d *fs.Decoder, m *fs.Member)           { m.Decode(d) }
func appendInvocation(b []byte, i *fs.Invocation) []byte { return i.Append(b) }
func decodeInvocation(d *fs.Decoder, i *fs.Invocation)   { i.Decode(d) }

func appendNumber[T fs.Ino | fs.PGID](b []byte, n *T) []byte { return fs.AppendUint(b, *n) }
func decodeNumber[T fs.Ino | fs.PGID](d *fs.Decoder, n *T)   { *n = T(d.Uint()) }

func appendSpot(b []byte, s fs.Spot) []byte { return fs.AppendInt(fs.AppendUint(b, s.Ino), s.Off) }
func decodeSpot(d *fs.Decoder) fs.Spot      { return fs.Spot{Ino: fs.Ino(d.Uint()), Off: d.Int()} }

func serveKeepAlive(ctx context.Context, m fs.Meta, r *request) error {
	released := decodeList(&r.d, decodeOrphan)
	if err := r.malformed(); err != nil {
		return err
	}
	asked, err := m.KeepAlive(ctx, released)
	r.out = appendList(r.out, asked, appendOrphan)
	return err
}

func serveLock(ctx context.Context, m fs.Meta, r *request) error {
	l := decodeLock(&r.d)
	if err := r.malformed(); err != nil {
		return err
	}
	delegator, ok := m.(fs.Delegator)
	if !l.Keep || !ok {
		return m.Lock(ctx, l)
	}
	id, err := delegator.LockAndKeep(ctx, l)
	r.out = fs.AppendUint(r.out, id)
	return err
}

func serveTestLock(ctx context.Context, m fs.Meta, r *request) error {
	l := decodeLock(&r.d)
	if err := r.malformed(); err != nil {
		return err
	}
	l, err := m.TestLock(ctx, l)
	r.out = appendLock(r.out, &l)
	return err
}

func serveChanges(ctx context.Context, m fs.Meta, r *request) error {
	after := r.d.Uint()
	if err := r.malformed(); err != nil {
		return err
	}
	changes, next, err := m.Changes(ctx, after)
	if err != nil {
		return err
	}
	r.out = fs.AppendUint(r.out, next)
	begin := len(r.out)
	r.out = appendList(r.out, changes, appendChange)
	if len(r.out) > partSize {
		// the zero Change invalidates everything
		r.out = appendList(r.out[:begin], []fs.Change{{}}, appendChange)
	}
	return nil
}

func serveLookup(ctx context.Context, m fs.Meta, r *request) error {
	dir, name := fs.Ino(r.d.Uint()), r.d.String()
	if err := r.malformed(); err != nil {
		return err
	}
	a, err := m.Lookup(ctx, dir, name)
	r.out = a.Append(r.out)
	return err
}

func serveGetAttr(ctx context.Context, m fs.Meta, r *request) error {
	ino := fs.Ino(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	a, err := m.GetAttr(ctx, ino)
	r.out = a.Append(r.out)
	if err == nil && r.view != nil && len(r.d.B) > 0 {
		return serveLookupPath(ctx, m, r, a)
	}
	return err
}

func serveReadDir(ctx context.Context, m fs.Meta, r *request) error {
	return serveEntries(ctx, r, m.ReadDir)
}

func serveNames(ctx context.Context, m fs.Meta, r *request) error {
	return serveEntries(ctx, r, m.Names)
}

func serveEntries(
	ctx context.Context, r *request, read func(context.Context, fs.Ino, string, int) ([]fs.Dirent, error),
) error {
	dir, after, limit := fs.Ino(r.d.Uint()), r.d.String(), r.d.Int()
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := read(ctx, dir, after, int(min(limit, metaPage)))
	r.out = appendList(r.out, list, appendDirent)
	return err
}

func serveReadlink(ctx context.Context, m fs.Meta, r *request) error {
	ino := fs.Ino(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	target, err := m.Readlink(ctx, ino)
	r.out = fs.AppendBytes(r.out, target)
	return err
}

func serveGetXattr(ctx context.Context, m fs.Meta, r *request) error {
	ino, name := fs.Ino(r.d.Uint()), r.d.String()
	if err := r.malformed(); err != nil {
		return err
	}
	value, err := m.GetXattr(ctx, ino, name)
	r.out = fs.AppendBytes(r.out, value)
	return err
}

func serveListXattr(ctx context.Context, m fs.Meta, r *request) error {
	ino := fs.Ino(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	names, err := m.ListXattr(ctx, ino)
	r.out = appendStrings(r.out, names)
	return err
}

// serveExtents responds with the attributes, the offset to continue at (0 if there is no more) and
// the extents. Extents beyond partSize are left for the next call.
func serveExtents(ctx context.Context, m fs.Meta, r *request) error {
	ino, off, length := fs.Ino(r.d.Uint()), r.d.Int(), r.d.Int()
	if err := r.malformed(); err != nil {
		return err
	}
	attr, list, err := m.Extents(ctx, ino, off, length)
	if err != nil {
		return err
	}
	size, next := 0, int64(0)
	for i := range list {
		size += len(list[i].Inline) + 96
		if size > partSize && i > 0 {
			next, list = list[i].Off, list[:i]
			break
		}
	}
	r.out = attr.Append(r.out)
	r.out = fs.AppendInt(r.out, next)
	r.out = appendList(r.out, list, func(b []byte, e *fs.Extent) []byte { return e.Append(b) })
	r.appendGrants(list)
	return nil
}

func servePath(ctx context.Context, m fs.Meta, r *request) error {
	ino := fs.Ino(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	path, err := m.Path(ctx, ino)
	r.out = fs.AppendBytes(r.out, path)
	return err
}

func serveStatFS(ctx context.Context, m fs.Meta, r *request) error {
	st, err := m.StatFS(ctx)
	r.out = appendStatFS(r.out, &st)
	return err
}

func serveTriggers(ctx context.Context, m fs.Meta, r *request) error {
	list, err := m.Triggers(ctx)
	r.out = appendList(r.out, list, func(b []byte, t *fs.Trigger) []byte { return t.Append(b) })
	return err
}

func serveTriggerVersions(ctx context.Context, m fs.Meta, r *request) error {
	name := r.d.String()
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := m.TriggerVersions(ctx, name)
	r.out = appendList(r.out, list, func(b []byte, v *fs.TriggerVersion) []byte { return v.Append(b) })
	return err
}

func serveTriggerSource(ctx context.Context, m fs.Meta, r *request) error {
	name, v := r.d.String(), r.d.String()
	if err := r.malformed(); err != nil {
		return err
	}
	src, err := m.TriggerSource(ctx, name, v)
	r.out = fs.AppendBytes(r.out, src)
	return err
}

func serveWaiting(ctx context.Context, m fs.Meta, r *request) error {
	trigger, after, limit, wait := r.d.String(), fs.InvocationID(r.d.Uint()), r.d.Int(), r.d.Bool()
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := m.Waiting(ctx, trigger, after, int(min(limit, queuePage)), wait)
	r.out = appendList(r.out, list, appendInvocation)
	return err
}

func serveDeadLetters(ctx context.Context, m fs.Meta, r *request) error {
	trigger, after, limit := r.d.String(), fs.InvocationID(r.d.Uint()), r.d.Int()
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := m.DeadLetters(ctx, trigger, after, int(min(limit, queuePage)))
	r.out = appendList(r.out, list, appendInvocation)
	return err
}

func serveInvocation(ctx context.Context, m fs.Meta, r *request) error {
	id := fs.InvocationID(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	i, err := m.Invocation(ctx, id)
	r.out = i.Append(r.out)
	return err
}

func serveRepetition(ctx context.Context, m fs.Meta, r *request) error {
	trigger, id, addsUp := r.d.String(), fs.InvocationID(r.d.Uint()), r.d.Bool()
	if err := r.malformed(); err != nil {
		return err
	}
	rep, err := m.Repetition(ctx, trigger, id, addsUp)
	r.out = fs.AppendUint(fs.AppendBytes(fs.AppendUint(r.out, rep.Call), rep.Used), rep.Original)
	r.out = fs.AppendBool(fs.AppendBytes(fs.AppendBool(r.out, rep.Remakes), rep.Undecided), rep.Doubtful)
	if rep.Overlap != nil {
		r.out = fs.AppendUint(r.out, uint(len(*rep.Overlap)))
		for _, file := range *rep.Overlap {
			r.out = fs.AppendUint(r.out, file)
		}
		r.out = fs.AppendBool(fs.AppendInt(r.out, rep.OldSize), rep.OtherVersion)
	}
	return err
}

func serveAwaited(ctx context.Context, m fs.Meta, r *request) error {
	var q fs.StageQuery
	q.Decode(&r.d)
	if err := r.malformed(); err != nil {
		return err
	}
	e, err := m.Awaited(ctx, &q)
	r.out = e.Append(r.out)
	return err
}

func serveClusterMap(ctx context.Context, m fs.Meta, r *request) error {
	cm, err := m.ClusterMap(ctx)
	r.out = appendClusterMap(r.out, &cm)
	return err
}

func serveStripes(ctx context.Context, m fs.Meta, r *request) error {
	want, after, limit := r.d.Uint(), fs.StripeID(r.d.Uint()), r.d.Int()
	if want > math.MaxUint8 {
		return fs.Errorf("stripes", fs.KindInvalid, "", "unknown filter %d", want)
	}
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := m.Stripes(ctx, fs.StripeFilter(want), after, int(min(limit, metaPage)))
	r.out = appendList(r.out, list, appendStripe)
	return err
}

func serveStripe(ctx context.Context, m fs.Meta, r *request) error {
	id := fs.StripeID(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	st, err := m.Stripe(ctx, id)
	r.out = st.Append(r.out)
	return err
}

func serveInodes(ctx context.Context, m fs.Meta, r *request) error {
	after, limit := fs.Ino(r.d.Uint()), r.d.Int()
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := m.Inodes(ctx, after, int(min(limit, metaPage)))
	r.out = appendList(r.out, list, appendAttr)
	return err
}

func serveRecalls(ctx context.Context, m fs.Meta, r *request) error {
	done := r.d.Uint()
	if err := r.malformed(); err != nil {
		return err
	}
	changes, next, err := m.Recalls(ctx, done)
	if err != nil {
		return err
	}
	begin := len(r.out)
	r.out = fs.AppendUint(r.out, next)
	r.out = appendList(r.out, changes, appendChange)
	if len(r.out) > partSize {
		// the client must drop its whole cache
		r.out = appendList(fs.AppendUint(r.out[:begin], uint(0)), []fs.Change{{}}, appendChange)
	}
	return nil
}

func serveMisplaced(ctx context.Context, m fs.Meta, r *request) error {
	from := decodeSpot(&r.d)
	what := fs.Misplacement{Dangling: r.d.Bool(), Groups: decodeList(&r.d, decodeNumber[fs.PGID])}
	if err := r.malformed(); err != nil {
		return err
	}
	found, err := m.Misplaced(ctx, what, from)
	r.out = appendList(fs.AppendUint(appendSpot(r.out, found.Next), uint32(found.Looked)), found.Files, appendNumber)
	return err
}

func serveLease(ctx context.Context, m fs.Meta, r *request) error {
	at, err := m.Lease(ctx)
	r.out = fs.AppendUint(r.out, at)
	return err
}

func serveNote(ctx context.Context, m fs.Meta, r *request) error {
	name := r.d.String()
	if err := r.malformed(); err != nil {
		return err
	}
	v, err := m.Note(ctx, name)
	r.out = fs.AppendBytes(r.out, v)
	return err
}

func serveMetaStatus(ctx context.Context, m fs.Meta, r *request) error {
	termOnly := r.d.Bool()
	st, err := m.Status(ctx)
	if termOnly {
		st.Sessions = nil
	}
	r.out = appendMetaStatus(r.out, &st)
	return err
}
