package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// speculation is a remote fs.Speculation (an optimistic transaction). The server holds its state as
// a numbered view. If the server has lost the view, by a restart or by eviction, every call returns
// KindConflict. Reads use a metaSession whose prefix carries the view number.
type speculation struct {
	*metaSession
	parent *metaSession
	opts   fs.SpeculateOptions
	txErr  error // of the last call of Tx
}

// Speculate implements fs.Meta. It calls the server; if that fails, so does every method of the
// Speculation.
func (s *metaSession) Speculate(o fs.SpeculateOptions) fs.Speculation {
	in := &metaSession{c: s.c, id: s.id, name: s.name, token: s.token}
	in.prefix = prefix(s.id, s.token, s.views.Add(1))
	cl := in.newCall("speculate", mSpeculate)
	defer cl.free()
	cl.req = o.Cred.Append(cl.req)
	cl.req = fs.AppendInt(appendStrings(cl.req, o.Chain), o.Time)
	cl.req = fs.AppendUint(cl.req, o.Call)
	ctx, cancel := context.WithTimeout(context.Background(), s.c.opts.DialTimeout)
	defer cancel()
	// on error the server has no such view, so the next call returns a conflict
	_ = in.call(ctx, cl)
	return &speculation{metaSession: in, parent: s, opts: o}
}

// Propose implements fs.Speculation. It does not retry: after KindUnavailable, start a new
// transaction.
func (s *speculation) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	cl := s.newCall("propose", mPropose)
	defer cl.free()
	cl.req = tx.Append(fs.AppendUint(cl.req, wait))
	if err := s.c.main.do(ctx, cl, false); err != nil {
		return fs.Result{}, err
	}
	cl.keep()
	var res fs.Result
	res.Decode(&cl.d)
	return res, cl.decodeErr()
}

// Sync implements fs.Speculation. There is nothing to wait for.
func (s *speculation) Sync(context.Context) error { return nil }

// Alloc implements fs.Speculation, using the IDs of the parent session.
func (s *speculation) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	return s.parent.Alloc(ctx)
}

// Speculate implements fs.Speculation. Transactions do not nest, so it returns nil.
func (s *speculation) Speculate(fs.SpeculateOptions) fs.Speculation { return nil }

// Tx implements fs.Speculation. If the call to the server fails, it returns a Tx that always
// conflicts, so that the caller starts over.
func (s *speculation) Tx() *fs.Tx {
	cl := s.newCall("speculate", mSpeculationTx)
	defer cl.free()
	ctx, cancel := context.WithTimeout(context.Background(), s.c.opts.DialTimeout)
	defer cancel()
	tx := new(fs.Tx)
	err := s.call(ctx, cl)
	if err == nil {
		cl.keep()
		tx.Decode(&cl.d)
		err = cl.decodeErr()
	}
	s.txErr = err
	if err != nil {
		return &fs.Tx{Time: s.opts.Time, Cred: s.opts.Cred, Chain: s.opts.Chain, Pre: []fs.Pre{fs.Unsatisfiable}}
	}
	return tx
}

// TxErr implements fs.Speculation.
func (s *speculation) TxErr() error { return s.txErr }

// Seal implements fs.Speculation.
func (s *speculation) Seal(ctx context.Context) error {
	cl := s.newCall("speculate", mSpeculationTx)
	defer cl.free()
	cl.req = fs.AppendBool(cl.req, true)
	return s.call(ctx, cl)
}

// Close implements fs.Speculation. The server discards the view.
func (s *speculation) Close(ctx context.Context) error {
	cl := s.newCall("speculate", mCloseSession)
	defer cl.free()
	return s.call(ctx, cl)
}
