package console

import "github.com/wakefs/wakefs/fs/node/admin"

// describeOffsite returns the overview's line about the off-site copy, or "" if there is no copy.
func describeOffsite(o *admin.Offsite) string {
	if o == nil || o.State == admin.OffsiteOff {
		return ""
	}
	age := seconds(o.PointAge)
	text := "The newest off-site point is " + age + " old"
	switch {
	case o.State == admin.OffsiteLocked:
		return "The off-site copy is locked, and gets no new points."
	case o.State == admin.OffsiteReadOnly:
		return "Restored from an off-site point that is " + age + " old. Changes are not copied off site."
	case o.Point == "":
		text = "The off-site copy has no point yet"
	case o.Waiting == 0:
		text += ", and has all changes"
	}
	if o.Waiting > 0 {
		text += "; changes have waited for " + seconds(o.Waiting)
	}
	if o.WaitingBytes > 0 {
		text += "; " + size(o.WaitingBytes) + " not sent"
	}
	return text + "."
}

// describeRefill describes the data that is only in the off-site bucket.
func describeRefill(st *admin.Status) repair {
	left := count(st.OffsiteOnly, "stripe") + " of " + number(st.Stripes)
	switch o := st.Offsite; {
	case o == nil || o.Browse:
		return repair{Text: "Only in the off-site bucket: " + left + "."}
	case o.AwaitsNodes > 0:
		return repair{Text: "The refill of " + left + " waits for " + count(o.AwaitsNodes, "node") + "."}
	case o.RefillError != "":
		return repair{Text: "The refill of " + left + " has failed, and is retried."}
	}
	return repair{Text: "Refill from the off-site bucket: " + left + " left.", Running: true}
}
