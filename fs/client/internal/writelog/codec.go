package writelog

import "github.com/wakefs/wakefs/fs"

func (s *State) append(b []byte) []byte {
	b = fs.AppendBool(b, s.Unannounced)
	b = fs.AppendBool(b, s.Held)
	b = fs.AppendBool(b, s.KeepTimes)
	b = fs.AppendBytes(b, s.Deferred)
	b = fs.AppendUint(b, s.through)
	return fs.AppendBytes(b, s.Unfinished)
}

func decodeState(d *fs.Decoder) State {
	return State{
		Unannounced: d.Bool(), Held: d.Bool(), KeepTimes: d.Bool(), Deferred: d.String(), through: d.Uint(),
		Unfinished: d.String(),
	}
}

func (w *Write) append(b []byte) []byte {
	b = fs.AppendUint(b, w.Request)
	b = fs.AppendInt(b, w.Time)
	b = fs.AppendBool(b, w.Appends)
	b = fs.AppendInt(b, w.Moved)
	b = fs.AppendUint(b, uint(len(w.Pieces)))
	for _, p := range w.Pieces {
		b = fs.AppendUint(b, p.Buffer)
		b = fs.AppendInt(b, p.Off)
		b = fs.AppendUint(b, uint(p.Pos))
		b = fs.AppendUint(b, uint(p.Len))
	}
	return b
}

func decodeWrite(d *fs.Decoder) Write {
	w := Write{Request: d.Uint(), Time: d.Int(), Appends: d.Bool(), Moved: d.Int()}
	for range d.Count() {
		w.Pieces = append(w.Pieces, Piece{Buffer: d.Uint(), Off: d.Int(), Pos: int(d.Uint32()), Len: int(d.Uint32())})
	}
	return w
}
