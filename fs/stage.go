package fs

// Functions are stages of a pipeline if the changes of one wake the next. An event is open while it
// is queued, running or a dead letter, or while the rejection of its file stands. For rule 1, so is
// an event whose call was undone, while its file is missing. These rules make a call wait for an
// open event of another function, or for a person:
//
//  1. The call is for a unit, and the event concerns a part of that unit, or descends from an event
//     that did.
//  2. The call reads a result, and the event concerns the result's source, or a source of that, and
//     began before the call's own.
//  3. The call is for a unit, and reads or lists a result of a part's earlier version, which no
//     event is going to replace.
//  4. The call is for a unit, within which a unit of another function lacks its head.
//  5. The call is for a file with mates, and the event is queued for a result of an earlier call
//     for that file. Only its call shows whether the earlier pair is used (Repetition.Used).
//
// For a folder of results, the files beside their sources count as parts too.

// An Ancestor is an event whose call has led to a later one.
type Ancestor struct {
	ID      InvocationID // of several events, the first
	Trigger string       // "" for several events
	Path    string       // "" if the event had no file, or only its ID matters
	Reach   Reach
	// Source is the content of the event's file, if the later event concerns a result of that alone,
	// and no person has asked for the call. Otherwise it is zero.
	Source Content
	// Overlaps says that the call has had bytes again which an earlier call had, and that the later
	// event concerns a result of those; see Overlap.
	Overlaps bool
}

// A Reach says what an event has concerned at a path. The values are stored.
type Reach uint8

// The kinds of reach.
const (
	ReachFile Reach = iota
	ReachUnit       // the folder as a whole, or the file with its mates
	ReachSome       // files in or below the folder, which are not known one by one
)

// A StageQuery asks for an open event that a call must wait for.
type StageQuery struct {
	Readers []InvocationID // the events of the call
	// Upstream names the functions whose work can reach what the call may read. Only their events
	// and units count for rules 1 and 4.
	Upstream []string
	// Result is the file that the call is about to read, the folder that it has listed, or 0. No rule
	// applies to a file that no other function has made.
	Result Ino
	Except []InvocationID // events that wait for the call themselves
}

// An OpenEvent is what a call waits for. It is zero if there is none. For rule 3, it has
// FileSkipped, and the Path of the result. For rule 4, it has FileUnknown, the ID of the reader,
// and the Path of the mate or of the marker's folder.
type OpenEvent struct {
	ID       InvocationID `json:"id"`
	Trigger  string       `json:"function"`
	Path     string       `json:"path"`
	State    FileState    `json:"state"`               // of its file
	ByResult bool         `json:"by_result,omitempty"` // rule 2 or 5 applies
}

// Append encodes the Ancestor as a framed record.
func (a *Ancestor) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(AppendBytes(AppendBytes(AppendUint(b, a.ID), a.Trigger), a.Path), a.Reach)
		return AppendBool(AppendUint(AppendUint(b, a.Source.Ino), a.Source.Version), a.Overlaps)
	})
}

// Decode reads what Append wrote.
func (a *Ancestor) Decode(d *Decoder) {
	r := d.Record()
	*a = Ancestor{ID: InvocationID(r.Uint()), Trigger: r.String(), Path: r.String(), Reach: Reach(r.Uint())}
	a.Source, a.Overlaps = Content{Ino(r.Uint()), Version(r.Uint())}, r.Bool()
	d.join(&r)
}

// Append encodes the StageQuery as a framed record.
func (q *StageQuery) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = appendIDs(appendIDs(AppendUint(b, q.Result), q.Readers), q.Except)
		b = AppendUint(b, uint(len(q.Upstream)))
		for _, name := range q.Upstream {
			b = AppendBytes(b, name)
		}
		return b
	})
}

// Decode reads what Append wrote.
func (q *StageQuery) Decode(d *Decoder) {
	r := d.Record()
	*q = StageQuery{Result: Ino(r.Uint()), Readers: decodeIDs(&r), Except: decodeIDs(&r)}
	for range r.Count() {
		q.Upstream = append(q.Upstream, r.String())
	}
	d.join(&r)
}

func appendIDs(b []byte, ids []InvocationID) []byte {
	b = AppendUint(b, uint(len(ids)))
	for _, id := range ids {
		b = AppendUint(b, id)
	}
	return b
}

func decodeIDs(d *Decoder) (ids []InvocationID) {
	for range d.Count() {
		ids = append(ids, InvocationID(d.Uint()))
	}
	return ids
}

// Append encodes the OpenEvent as a framed record.
func (e *OpenEvent) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendBytes(AppendBytes(AppendUint(b, e.ID), e.Trigger), e.Path)
		return AppendBool(AppendBytes(b, string(e.State)), e.ByResult)
	})
}

// Decode reads what Append wrote.
func (e *OpenEvent) Decode(d *Decoder) {
	r := d.Record()
	*e = OpenEvent{InvocationID(r.Uint()), r.String(), r.String(), FileState(r.String()), r.Bool()}
	d.join(&r)
}
