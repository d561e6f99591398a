package rt

import (
	"encoding/json"
	"reflect"
	"sync/atomic"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// advance returns the function of an object.Advance.
func (p *Program) advance(t reflect.Type, data []byte) (reflect.Value, error) {
	var loop object.Loop
	if err := json.Unmarshal(data, &loop); err != nil {
		return reflect.Value{}, err
	}

	var pace backoff
	return reflect.MakeFunc(t, func(in []reflect.Value) []reflect.Value {
		m := calc.Take()
		defer m.Release()
		m.Link(&p.calcData)
		for i, v := range in {
			setRegisters(m, loop.Registers[i], v)
		}

		return []reflect.Value{reflect.ValueOf(pace.next(m.Advance(p.calc, loop.Begin, loop.End)))}
	}), nil
}

const (
	// In instructions of bytecode.
	loopEntry  = 2 * breakEven  // the cost of entering a loop's bytecode
	smallWaste = 100            // of an undone iteration, so much counts once, and the rest tenfold
	maxCredit  = 50 * loopEntry // the gains that later losses may use up

	maxWait = 1000 // iterations
)

// A backoff keeps a loop in the interpreter while its bytecode does not pay: the loop is short, or
// most of its iterations fail. Concurrent calls may lose updates, which costs only time.
type backoff struct{ credit, wait atomic.Int64 }

// next takes the result of Machine.Advance, and returns the iterations to wait.
func (b *backoff) next(completed, undone int64) int {
	// A long iteration may consist of calls that would have run as bytecode anyway. Repeating it must
	// not cost more than a tenth.
	waste := undone + 9*max(undone-smallWaste, 0)
	credit := b.credit.Load() + completed - loopEntry - waste

	wait := b.wait.Load()
	switch {
	case credit < 0:
		wait = min(2*wait+1, maxWait)
	case credit < maxCredit:
		wait /= 2
	default:
		wait = 0
	}

	b.credit.Store(min(max(credit, 0), maxCredit))
	b.wait.Store(wait)
	return int(wait)
}
