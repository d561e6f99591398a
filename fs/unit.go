package fs

// A unit is what one call handles: a file with its mates, or a folder. The metadata keeps two kinds
// of notes about the units of a function.

// A StrayCause says why no call has handled a file. The values are stored, and appear in JSON.
type StrayCause string

// The causes.
const (
	StrayLoneMate  StrayCause = "lone-mate"  // the file that needs it is missing
	StrayLate      StrayCause = "late"       // it has arrived after the call for its folder's marker
	StrayTemporary StrayCause = "temporary"  // Match.Guessed has its name
	StrayOtherCase StrayCause = "other-case" // a glob matches it only if case is ignored
)

// A Stray is a file that was probably meant for a function, and has not woken it.
type Stray struct {
	Path  string
	Cause StrayCause
	Time  int64 // of its arrival, in ns

	Dismissed bool // by a person
}

// StrayNotes is the prefix of the notes of all strays.
const StrayNotes = "stray/"

// StrayNote names the note of a Stray. path is that of the file, or of the folder that it has come
// into. With an empty path, it is the prefix of all such notes of the trigger.
func StrayNote(trigger, path string) string { return StrayNotes + trigger + "/" + path }

// Append encodes the Stray as a framed record.
func (s *Stray) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendBytes(b, s.Path)
		b = AppendBytes(b, string(s.Cause))
		b = AppendInt(b, s.Time)
		if s.Dismissed {
			b = AppendBool(b, s.Dismissed)
		}
		return b
	})
}

// Decode reads what Append wrote.
func (s *Stray) Decode(d *Decoder) {
	r := d.Record()
	*s = Stray{Path: r.String(), Cause: StrayCause(r.String()), Time: r.Int(), Dismissed: r.Bool()}
	d.join(&r)
}

// A HandledFolder records the last successful call for a quiet folder, or for a folder's marker.
type HandledFolder struct {
	Ino   Ino
	Taken bool   // the call has moved or removed the folder
	Slot  uint64 // its place in the ring that bounds these records
	// Next is the last event of its marker since that call, or 0. No part is late while that waits.
	Next InvocationID
}

// HandledNote names the note of a HandledFolder. With an empty path, it is the prefix of all such
// notes of the trigger.
func HandledNote(trigger, path string) string { return "handled/" + trigger + "/" + path }

// Append encodes the HandledFolder as a framed record.
func (h *HandledFolder) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, h.Ino)
		b = AppendBool(b, h.Taken)
		b = AppendUint(b, h.Slot)
		if h.Next == 0 {
			return b
		}
		return AppendUint(b, h.Next)
	})
}

// Decode reads what Append wrote.
func (h *HandledFolder) Decode(d *Decoder) {
	r := d.Record()
	*h = HandledFolder{Ino: Ino(r.Uint()), Taken: r.Bool(), Slot: r.Uint(), Next: InvocationID(r.Uint())}
	d.join(&r)
}

// IsFolderArrival reports whether the event is that of a folder which has gone quiet.
func (e *Event) IsFolderArrival() bool { return e.Type == EventArrive && e.Mode&ModeType == ModeDir }

// StepsNote names the note of a quiet folder that a function handles in steps. It is among the
// function's HandledNotes, and has one of the two values below.
func StepsNote(trigger, folder string) string { return HandledNote(trigger, "steps"+folder) }

// The values of a StepsNote.
const (
	StepsUndisturbed = "same"
	StepsDisturbed   = "changed" // by anybody else, since the first step
)
