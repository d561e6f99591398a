package metrics

import "github.com/wakefs/wakefs/fs/node/admin"

// collectOffsite sends what is known about the off-site copy. A value that does not apply has no
// series, because a zero would look like a copy that is up to date.
func collectOffsite(st *admin.Status, out *scrape) {
	o := st.Offsite
	if o == nil || o.State == admin.OffsiteOff {
		return
	}
	out.gauge(offsiteInfo, 1, o.State)
	if o.State == admin.OffsiteLocked {
		return
	}
	out.gauge(offsiteOnly, float64(st.OffsiteOnly))
	out.gauge(offsiteWaitingBytes, float64(o.WaitingBytes))
	if o.Point != "" {
		out.gauge(offsitePointAge, o.PointAge)
	}
	if !o.Browse {
		out.gauge(offsiteWaiting, o.Waiting)
		out.gauge(offsiteInterval, o.Every)
	}
}
