package admin

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// This file is the one place that turns waits into the keys of release 0.7.0, and those keys back
// into waits if the leader is that old.

// Unfinished reports whether the event is a dead letter because the writer of its file broke off.
func (i Invocation) Unfinished() bool { return i.Held() }

// SetWaits records the result of dispatch.Dispatcher.WaitsOf.
func (i *Invocation) SetWaits(list []wait.Wait) {
	i.Wait = list[0]
	i.Reason = i.Wait.Text()

	own := list[len(list)-1]
	i.Open = own.Own
	if !own.Until.IsZero() {
		i.RetryAt = own.Until.UnixNano()
		i.Postponed = own.Text()
	}
}

// Why returns why the event is not running, under a leader of any release. unrunnable is
// Function.Unrunnable of its function.
func (i *Invocation) Why(unrunnable string) wait.Reason {
	switch {
	case i.Wait.Cause != "":
		return i.Wait.Reason
	case unrunnable != "" && i.Reason == unrunnable:
		return wait.Reason{Cause: wait.Grant, Detail: unrunnable}
	}
	return wait.FromOlderNode(i.Reason)
}

// SetWaits records the result of dispatch.Dispatcher.Waits. now is by the leader's clock.
func (f *Function) SetWaits(list []wait.Wait, now time.Time) {
	f.WaitsFor = list
	for _, w := range list {
		switch w.Cause {
		case wait.Disabled, wait.NoScript: // State and Missing say so
		case wait.Grant:
			f.Unrunnable = w.Detail
		case wait.Outage:
			f.Outage = w.Detail
			f.OutageSince = w.Since
		case wait.RateLimit:
			f.LimitedUntil = w.Until
		case wait.Order, wait.Concurrency, wait.SameFiles:
			f.Throttled = w.Throttle()
		default:
			f.Waits = w.Text()
			f.Postponed = now.Sub(w.Since).Round(time.Second).Seconds()
		}
	}
}

// AllWaits returns why its events wait, most urgent first. Under a leader of release 0.7.0 or
// earlier, it leaves out the limits, and most times.
func (f *Function) AllWaits() (list []wait.Wait) {
	if len(f.WaitsFor) > 0 {
		return f.WaitsFor
	}

	add := func(applies bool, r wait.Reason) {
		if applies {
			list = append(list, wait.Wait{Reason: r})
		}
	}
	add(f.State == StateDisabled, wait.Reason{Cause: wait.Disabled})
	add(f.Missing, wait.Reason{Cause: wait.NoScript})
	add(f.Unrunnable != "", wait.Reason{Cause: wait.Grant, Detail: f.Unrunnable})
	add(f.Outage != "", wait.Reason{Cause: wait.Outage, Detail: f.Outage})
	add(f.Waits != "", wait.FromOlderNode(f.Waits))
	return list
}

// FirstWait returns the most urgent of AllWaits, or zero.
func (f *Function) FirstWait() wait.Wait {
	if list := f.AllWaits(); len(list) > 0 {
		return list[0]
	}
	return wait.Wait{}
}

// WaitsForFile reports whether its longest wait is for a file to arrive or to become whole. Waits
// then has the path, and no text of the function's.
func (f *Function) WaitsForFile() bool {
	return slices.ContainsFunc(f.AllWaits(), func(w wait.Wait) bool { return w.Cause.OfFile() })
}

// WaitsForLock reports whether its longest wait is for a file that one of its programs wants to
// write, and that is locked on a mount. Waits then has the path.
func (f *Function) WaitsForLock() bool {
	return wait.Find(f.AllWaits(), wait.Lock).Cause != ""
}
