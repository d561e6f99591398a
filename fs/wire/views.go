package wire

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// maxViews is how many optimistic transactions the server keeps per session. Clients need not close
// them, so the least recently used one is evicted.
const maxViews = 256

// views holds the optimistic transactions of one session on the server.
type views struct {
	mu   sync.Mutex
	byNo map[uint64]*view
	uses uint64
}

// view is the server's state of one optimistic transaction.
type view struct {
	spec fs.Speculation
	// busy serializes calls. A canceled call may still be running when the next one arrives, and a
	// Speculation is not safe for concurrent use.
	busy chan struct{}
	used uint64 // views.uses at the last use; guarded by views.mu
}

func (v *views) add(number uint64, spec fs.Speculation) {
	if number == 0 || spec == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.byNo == nil {
		v.byNo = make(map[uint64]*view)
	}
	if len(v.byNo) >= maxViews {
		oldest, least := uint64(0), v.uses+1
		for no, x := range v.byNo {
			if x.used < least {
				oldest, least = no, x.used
			}
		}
		go v.byNo[oldest].close()
		delete(v.byNo, oldest)
	}
	v.uses++
	v.byNo[number] = &view{spec: spec, busy: make(chan struct{}, 1), used: v.uses}
}

// close frees a view that has been evicted, once its last call has ended.
func (x *view) close() {
	x.busy <- struct{}{}
	defer func() { <-x.busy }()
	_ = x.spec.Close(context.Background()) // no client waits for the result
}

func (v *views) serve(ctx context.Context, number uint64, r *request, f metaHandler) error {
	v.mu.Lock()
	x := v.byNo[number]
	if x != nil {
		v.uses++
		x.used = v.uses
	}
	if r.head.method == mCloseSession {
		delete(v.byNo, number)
	}
	v.mu.Unlock()
	if x == nil {
		return fs.Errorf("speculate", fs.KindConflict, "", "the server no longer has this transaction; start a new one")
	}
	select {
	case x.busy <- struct{}{}:
	case <-ctx.Done():
		return contextError("speculate", ctx)
	}
	defer func() { <-x.busy }()
	r.view = x
	return f(ctx, x.spec, r)
}

func serveSpeculationTx(ctx context.Context, _ fs.Meta, r *request) error {
	if r.view == nil {
		return fs.Errorf("speculate", fs.KindInvalid, "", "the request names no transaction")
	}
	if seals := r.d.Bool(); seals {
		return r.view.spec.Seal(ctx)
	}
	if err := r.view.spec.TxErr(); err != nil {
		return err
	}
	r.out = r.view.spec.Tx().Append(r.out)
	return nil
}
