package admin

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// This file is the one place that turns waits into the keys that JSON.md shows.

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

// FirstWait returns the most urgent of WaitsFor, or zero.
func (f *Function) FirstWait() wait.Wait {
	if len(f.WaitsFor) > 0 {
		return f.WaitsFor[0]
	}
	return wait.Wait{}
}

// WaitsForFile reports whether its longest wait is for a file to arrive or to become whole. Waits
// then has the path, and no text of the function's.
func (f *Function) WaitsForFile() bool {
	return slices.ContainsFunc(f.WaitsFor, func(w wait.Wait) bool { return w.Cause.OfFile() })
}

// WaitsForLock reports whether its longest wait is for a file that one of its programs wants to
// write, and that is locked on a mount. Waits then has the path.
func (f *Function) WaitsForLock() bool {
	return wait.Find(f.WaitsFor, wait.Lock).Cause != ""
}
