package rt

// Defers is the defer stack of one running function. It belongs to one goroutine.
type Defers struct {
	calls     []func() // run in reverse order
	panicking bool
	value     any // of the panic, while panicking
}

// Add defers a call.
func (d *Defers) Add(f func()) { d.calls = append(d.calls, f) }

// Run runs the body of a function and then its remaining deferred calls, all of them even if one
// panics. It reports whether a panic was recovered. An unrecovered panic continues.
func (d *Defers) Run(body func()) bool {
	panicked := d.guard(body)
	for len(d.calls) > 0 {
		panicked = d.guard(d.last()) || panicked
	}
	if d.panicking {
		panic(d.value)
	}
	return panicked
}

// RunAll runs the deferred calls when the function returns.
func (d *Defers) RunAll() {
	for len(d.calls) > 0 {
		d.last()()
	}
}

func (d *Defers) last() func() {
	call := d.calls[len(d.calls)-1]
	d.calls = d.calls[:len(d.calls)-1]
	return call
}

// guard calls f and records its panic, which replaces any earlier one.
func (d *Defers) guard(f func()) (panicked bool) {
	returned := false
	defer func() {
		if v := recover(); !returned {
			panicked, d.panicking, d.value = true, true, current.located(v)
		}
	}()
	f()
	returned = true
	return false
}

// Recover implements the builtin recover in a deferred call: it stops the panic and returns its
// value.
func (d *Defers) Recover() any {
	if d == nil || !d.panicking {
		return nil
	}
	v := d.value
	d.panicking, d.value = false, nil
	if l, ok := v.(Located); ok {
		v = l.value
	}
	return Unwrap(v)
}
