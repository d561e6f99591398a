package wire

import (
	"context"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/internal/replay"
)

// This file has the read-only metaSession methods. All are safe to retry.

// call makes a call on the main connection.
func (s *metaSession) call(ctx context.Context, cl *call) error {
	return s.checkStale(s.c.main.do(ctx, cl, true))
}

// Lookup implements fs.Meta.
func (s *metaSession) Lookup(ctx context.Context, dir fs.Ino, name string) (a fs.Attr, err error) {
	cl := s.newCall("lookup", mLookup)
	defer cl.free()
	cl.req = fs.AppendBytes(fs.AppendUint(cl.req, dir), name)
	if err := s.call(ctx, cl); err != nil {
		return fs.Attr{}, err
	}
	a.Decode(&cl.d)
	return a, cl.decodeErr()
}

// GetAttr implements fs.Meta.
func (s *metaSession) GetAttr(ctx context.Context, ino fs.Ino) (a fs.Attr, err error) {
	cl := s.newCall("getattr", mGetAttr)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, ino)
	if err := s.call(ctx, cl); err != nil {
		return fs.Attr{}, err
	}
	a.Decode(&cl.d)
	return a, cl.decodeErr()
}

// ReadDir implements fs.Meta.
func (s *metaSession) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return s.list(ctx, "readdir", mReadDir, dir, after, limit)
}

// Names implements fs.Meta.
func (s *metaSession) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return s.list(ctx, "names", mNames, dir, after, limit)
}

func (s *metaSession) list(
	ctx context.Context, op string, m method, dir fs.Ino, after string, limit int,
) ([]fs.Dirent, error) {
	return pages(limit, metaPage, func(last *fs.Dirent, n int) ([]fs.Dirent, error) {
		if last != nil {
			after = last.Name
		}
		cl := s.newCall(op, m)
		defer cl.free()
		cl.req = fs.AppendBytes(fs.AppendUint(cl.req, dir), after)
		cl.req = fs.AppendInt(cl.req, int64(n))
		if err := s.call(ctx, cl); err != nil {
			return nil, err
		}
		return decodeList(&cl.d, decodeDirent), cl.decodeErr()
	})
}

// Readlink implements fs.Meta.
func (s *metaSession) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	return s.stringOf(ctx, "readlink", mReadlink, ino)
}

// Path implements fs.Meta.
func (s *metaSession) Path(ctx context.Context, ino fs.Ino) (string, error) {
	return s.stringOf(ctx, "path", mPath, ino)
}

func (s *metaSession) stringOf(ctx context.Context, op string, m method, ino fs.Ino) (string, error) {
	cl := s.newCall(op, m)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, ino)
	if err := s.call(ctx, cl); err != nil {
		return "", err
	}
	return cl.d.String(), cl.decodeErr()
}

// GetXattr implements fs.Meta.
func (s *metaSession) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	cl := s.newCall("getxattr", mGetXattr)
	defer cl.free()
	cl.req = fs.AppendBytes(fs.AppendUint(cl.req, ino), name)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	cl.keep()
	return cl.d.Bytes(), cl.decodeErr()
}

// ListXattr implements fs.Meta.
func (s *metaSession) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	cl := s.newCall("listxattr", mListXattr)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, ino)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	return decodeStrings(&cl.d), cl.decodeErr()
}

// Extents implements fs.Meta. A response that spans several frames is used only if the file's
// version stayed the same throughout. Otherwise Extents starts over, and after several attempts
// returns KindUnavailable.
func (s *metaSession) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	const tries = 16
	for range tries {
		a, list, next, err := s.extents(ctx, ino, off, length)
		if err != nil {
			return fs.Attr{}, nil, err
		}
		same := true
		end := off + min(length, math.MaxInt64-max(off, 0))
		for next != 0 && same {
			var (
				b    fs.Attr
				more []fs.Extent
			)
			b, more, next, err = s.extents(ctx, ino, next, end-next)
			if err != nil {
				return fs.Attr{}, nil, err
			}
			same = a.Version == b.Version
			list = append(list, more...)
		}
		if same {
			return a, list, nil
		}
	}
	return fs.Attr{}, nil, fs.Errorf("extents", fs.KindUnavailable, "", "inode %d changes faster than it can be read", ino)
}

func (s *metaSession) extents(
	ctx context.Context, ino fs.Ino, off, length int64,
) (a fs.Attr, list []fs.Extent, next int64, err error) {
	cl := s.newCall("extents", mExtents)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, ino)
	cl.req = fs.AppendInt(fs.AppendInt(cl.req, off), length)
	if err := s.call(ctx, cl); err != nil {
		return fs.Attr{}, nil, 0, err
	}
	a.Decode(&cl.d)
	next = cl.d.Int()
	list = decodeList(&cl.d, func(d *fs.Decoder, e *fs.Extent) { e.Decode(d) })
	for i := range list {
		list[i].Grant = cl.d.String() // empty unless this machine has an fs.Scope
	}
	for i := range list {
		if list[i].Inline != nil {
			cl.keep() // Inline aliases the reply buffer
			break
		}
	}
	if len(list) > 0 && next != 0 && next <= list[len(list)-1].Off {
		return fs.Attr{}, nil, 0, fs.Errorf("extents", fs.KindUnavailable, "",
			"invalid reply: continuation offset %d is not past its last extent", next)
	}
	return a, list, next, cl.decodeErr()
}

// StatFS implements fs.Meta.
func (s *metaSession) StatFS(ctx context.Context) (fs.StatFS, error) {
	cl := s.newCall("statfs", mStatFS)
	defer cl.free()
	if err := s.call(ctx, cl); err != nil {
		return fs.StatFS{}, err
	}
	return decodeStatFS(&cl.d), cl.decodeErr()
}

// Triggers implements fs.Meta.
func (s *metaSession) Triggers(ctx context.Context) ([]fs.Trigger, error) {
	cl := s.newCall("triggers", mTriggers)
	defer cl.free()
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	return decodeList(&cl.d, func(d *fs.Decoder, t *fs.Trigger) { t.Decode(d) }), cl.decodeErr()
}

// TriggerVersions implements fs.Meta.
func (s *metaSession) TriggerVersions(ctx context.Context, name string) ([]fs.TriggerVersion, error) {
	cl := s.newCall("trigger versions", mTriggerVersions)
	defer cl.free()
	cl.req = fs.AppendBytes(cl.req, name)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	return decodeList(&cl.d, func(d *fs.Decoder, v *fs.TriggerVersion) { v.Decode(d) }), cl.decodeErr()
}

// TriggerSource implements fs.Meta.
func (s *metaSession) TriggerSource(ctx context.Context, name, version string) ([]byte, error) {
	cl := s.newCall("trigger source", mTriggerSource)
	defer cl.free()
	cl.req = fs.AppendBytes(fs.AppendBytes(cl.req, name), version)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	cl.keep()
	return cl.d.Bytes(), cl.decodeErr()
}

// Waiting implements fs.Meta.
func (s *metaSession) Waiting(
	ctx context.Context, trigger string, after fs.InvocationID, limit int, wait bool,
) ([]fs.Invocation, error) {
	return pages(limit, queuePage, func(last *fs.Invocation, n int) ([]fs.Invocation, error) {
		end := &s.c.main
		if last != nil {
			after, wait = last.ID, false
		}
		if wait {
			end = &s.c.poll
		}
		cl := s.newCall("waiting invocations", mWaiting)
		defer cl.free()
		cl.req = fs.AppendInt(fs.AppendUint(fs.AppendBytes(cl.req, trigger), after), int64(n))
		cl.req = fs.AppendBool(cl.req, wait)
		if err := end.do(ctx, cl, true); err != nil {
			return nil, err
		}
		return decodeList(&cl.d, decodeInvocation), cl.decodeErr()
	})
}

// DeadLetters implements fs.Meta.
func (s *metaSession) DeadLetters(
	ctx context.Context, trigger string, after fs.InvocationID, limit int,
) ([]fs.Invocation, error) {
	return pages(limit, queuePage, func(last *fs.Invocation, n int) ([]fs.Invocation, error) {
		if last != nil {
			after = last.ID
		}
		cl := s.newCall("dead letters", mDeadLetters)
		defer cl.free()
		cl.req = fs.AppendUint(fs.AppendBytes(cl.req, trigger), after)
		cl.req = fs.AppendInt(cl.req, int64(n))
		if err := s.call(ctx, cl); err != nil {
			return nil, err
		}
		return decodeList(&cl.d, decodeInvocation), cl.decodeErr()
	})
}

// Invocation implements fs.Meta.
func (s *metaSession) Invocation(ctx context.Context, id fs.InvocationID) (i fs.Invocation, err error) {
	cl := s.newCall("invocation", mInvocation)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, id)
	if err := s.call(ctx, cl); err != nil {
		return fs.Invocation{}, err
	}
	i.Decode(&cl.d)
	return i, cl.decodeErr()
}

// Repetition implements fs.Meta.
func (s *metaSession) Repetition(ctx context.Context, trigger string, id fs.InvocationID, addsUp bool) (fs.Repetition, error) {
	cl := s.newCall("repetition", mRepetition)
	defer cl.free()
	cl.req = fs.AppendBool(fs.AppendUint(fs.AppendBytes(cl.req, trigger), id), addsUp)
	if err := s.call(ctx, cl); err != nil {
		return fs.Repetition{}, err
	}
	rep := fs.Repetition{Call: fs.InvocationID(cl.d.Uint()), Used: cl.d.String(), Original: fs.Ino(cl.d.Uint())}
	rep.Remakes, rep.Undecided, rep.Doubtful = cl.d.Bool(), cl.d.String(), cl.d.Bool()
	if len(cl.d.B) > 0 {
		rep.Overlap = new(fs.Overlap)
		for range cl.d.Count() {
			*rep.Overlap = append(*rep.Overlap, fs.Ino(cl.d.Uint()))
		}
		rep.OldSize, rep.OtherVersion = cl.d.Int(), cl.d.Bool()
	}
	return rep, cl.decodeErr()
}

// Awaited implements fs.Meta.
func (s *metaSession) Awaited(ctx context.Context, q *fs.StageQuery) (e fs.OpenEvent, err error) {
	cl := s.newCall("awaited", mAwaited)
	defer cl.free()
	cl.req = q.Append(cl.req)
	if err := s.call(ctx, cl); err != nil {
		return e, err
	}
	e.Decode(&cl.d)
	return e, cl.decodeErr()
}

// ClusterMap implements fs.Meta.
func (s *metaSession) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	cl := s.newCall("cluster map", mClusterMap)
	defer cl.free()
	if err := s.call(ctx, cl); err != nil {
		return fs.ClusterMap{}, err
	}
	return decodeClusterMap(&cl.d), cl.decodeErr()
}

// Stripes implements fs.Meta.
func (s *metaSession) Stripes(ctx context.Context, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	return pages(limit, metaPage, func(last *fs.Stripe, n int) ([]fs.Stripe, error) {
		if last != nil {
			after = last.ID
		}
		cl := s.newCall("stripes", mStripes)
		defer cl.free()
		cl.req = fs.AppendUint(fs.AppendUint(cl.req, want), after)
		cl.req = fs.AppendInt(cl.req, int64(n))
		if err := s.call(ctx, cl); err != nil {
			return nil, err
		}
		return decodeList(&cl.d, decodeStripe), cl.decodeErr()
	})
}

// Stripe implements fs.Meta.
func (s *metaSession) Stripe(ctx context.Context, id fs.StripeID) (st fs.Stripe, err error) {
	cl := s.newCall("stripe", mStripe)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, id)
	if err := s.call(ctx, cl); err != nil {
		return fs.Stripe{}, err
	}
	st.Decode(&cl.d)
	return st, cl.decodeErr()
}

// Inodes implements fs.Meta.
func (s *metaSession) Inodes(ctx context.Context, after fs.Ino, limit int) ([]fs.Attr, error) {
	return pages(limit, metaPage, func(last *fs.Attr, n int) ([]fs.Attr, error) {
		if last != nil {
			after = last.Ino
		}
		cl := s.newCall("inodes", mInodes)
		defer cl.free()
		cl.req = fs.AppendInt(fs.AppendUint(cl.req, after), int64(n))
		if err := s.call(ctx, cl); err != nil {
			return nil, err
		}
		return decodeList(&cl.d, decodeAttr), cl.decodeErr()
	})
}

// Misplaced implements fs.Meta.
func (s *metaSession) Misplaced(ctx context.Context, what fs.Misplacement, from fs.Spot) (out fs.Misplaced, err error) {
	cl := s.newCall("misplaced", mMisplaced)
	defer cl.free()
	cl.req = appendList(fs.AppendBool(appendSpot(cl.req, from), what.Dangling), what.Groups, appendNumber)
	if err := s.call(ctx, cl); err != nil {
		return fs.Misplaced{}, err
	}
	out.Next, out.Looked = decodeSpot(&cl.d), int(cl.d.Uint32())
	out.Files = decodeList(&cl.d, decodeNumber[fs.Ino])
	return out, cl.decodeErr()
}

// Note implements fs.Meta.
func (s *metaSession) Note(ctx context.Context, name string) ([]byte, error) {
	cl := s.newCall("note", mNote)
	defer cl.free()
	cl.req = fs.AppendBytes(cl.req, name)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	return slices.Clone(cl.d.Bytes()), cl.decodeErr()
}

// Status implements fs.Meta.
func (s *metaSession) Status(ctx context.Context) (fs.MetaStatus, error) {
	cl := s.newCall("metadata status", mMetaStatus)
	defer cl.free()
	if replay.IsTermOnly(ctx) {
		cl.req = fs.AppendBool(cl.req, true)
	}
	if err := s.call(ctx, cl); err != nil {
		return fs.MetaStatus{}, err
	}
	return decodeMetaStatus(&cl.d), cl.decodeErr()
}
