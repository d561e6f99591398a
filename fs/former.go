package fs

// The ID of a version depends on the names of its files, and so on that of its function. A renamed
// function has a note that leads from its former IDs, which its calls are recorded with, to the
// present ones.

// FormerNote names the note with a trigger's FormerVersions. With an empty name, it is the prefix
// of all such notes.
func FormerNote(trigger string) string { return "former/" + trigger }

// A FormerVersion is a version of a function under an earlier name.
type FormerVersion struct {
	Trigger, Version string
	Now              string // its ID under the present name
}

// FormerVersions is a list of them, with the latest name first.
type FormerVersions []FormerVersion

// Append encodes the list as a series of framed records.
func (l FormerVersions) Append(b []byte) []byte {
	for _, v := range l {
		b = AppendRecord(b, func(b []byte) []byte {
			return AppendBytes(AppendBytes(AppendBytes(b, v.Trigger), v.Version), v.Now)
		})
	}
	return b
}

// Decode reads all of d, which Append has written.
func (l *FormerVersions) Decode(d *Decoder) {
	*l = nil
	for len(d.B) > 0 && d.Err == nil {
		r := d.Record()
		*l = append(*l, FormerVersion{Trigger: r.String(), Version: r.String(), Now: r.String()})
		d.join(&r)
	}
}
