package admin

import (
	"encoding/json"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// The output of --json is a stable interface. Keys are in snake case and end in their unit
// (_seconds, _bytes), times are in RFC 3339, enumerations are words, and lists are never null.
//
// The first release used other keys, units and numbers in places. Those remain with their values,
// and the structs of this package hold them, so that nodes and commands of all releases
// interoperate. The MarshalJSON methods in this file add the current keys. Some decoders ignore
// case, so a new key may differ from an old one only in case if both have the same value.

// List is a slice that is encoded as [] when it is nil.
type List[T any] []T

// MarshalJSON implements json.Marshaler.
func (l List[T]) MarshalJSON() ([]byte, error) {
	if l == nil {
		return []byte("[]"), nil
	}
	return json.Marshal([]T(l))
}

// MarshalJSON implements json.Marshaler.
func (s Status) MarshalJSON() ([]byte, error) {
	type old Status
	return json.Marshal(struct {
		old
		Uptime   float64 `json:"uptime_seconds"`
		Used     uint64  `json:"used_bytes"`
		Capacity uint64  `json:"capacity_bytes"`
		Free     uint64  `json:"free_bytes"`
		RSS      uint64  `json:"rss_bytes"`
	}{old(s), s.Uptime.Seconds(), s.Used, s.Capacity, s.Free, s.RSS})
}

// MarshalJSON implements json.Marshaler.
func (d Disk) MarshalJSON() ([]byte, error) {
	type old Disk
	return json.Marshal(struct {
		old
		Capacity uint64  `json:"capacity_bytes"`
		Free     uint64  `json:"free_bytes"`
		Live     uint64  `json:"live_bytes"`
		Latency  float64 `json:"latency_seconds"`
	}{old(d), d.Capacity, d.Free, d.Live, d.Latency})
}

// Pace holds a function's statistics on this node.
type Pace struct{ funcapi.Pace }

// MarshalJSON implements json.Marshaler.
func (p Pace) MarshalJSON() ([]byte, error) {
	type used struct {
		funcapi.Used
		CPU     float64 `json:"cpu_seconds"`
		Wall    float64 `json:"wall_seconds"`
		Wake    float64 `json:"wake_seconds"`
		Read    int64   `json:"read_bytes"`
		Written int64   `json:"written_bytes"`
	}
	u := &p.Used
	return json.Marshal(struct {
		funcapi.Pace
		Used   used    `json:"used"`
		Rate   float64 `json:"calls_per_second"`
		P50    float64 `json:"p50_seconds"`
		P99    float64 `json:"p99_seconds"`
		Wake50 float64 `json:"wake_p50_seconds"`
		Wake99 float64 `json:"wake_p99_seconds"`
	}{
		p.Pace, used{*u, u.CPU.Seconds(), u.Wall.Seconds(), u.Wake.Seconds(), u.Read, u.Written},
		p.Rate, p.P50.Seconds(), p.P99.Seconds(), p.Wake50.Seconds(), p.Wake99.Seconds(),
	})
}

// Budget is what one attempt of a function may use.
type Budget struct{ fs.Budget }

// MarshalJSON implements json.Marshaler.
func (b Budget) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		CPU    float64 `json:"cpu_seconds"`
		Wall   float64 `json:"wall_seconds"`
		Memory int64   `json:"memory_bytes"`
		Read   int64   `json:"read_bytes"`
		Write  int64   `json:"write_bytes"`
		Ops    int64   `json:"ops"`
		fs.Budget
	}{time.Duration(b.CPU).Seconds(), time.Duration(b.Wall).Seconds(), b.Memory, b.Read, b.Write, b.Ops, b.Budget})
}

// Version is a stored version of a function.
type Version struct {
	fs.TriggerVersion
	Saved time.Time `json:"saved_at"` // when the script was saved
	// SavedBy is the user whose function it was then, if that is known.
	SavedBy *uint32 `json:"saved_by,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (v Version) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Version  string    `json:"version"`
		Size     int64     `json:"size_bytes"`
		Deployed time.Time `json:"deployed_at"`
		Saved    time.Time `json:"saved_at"`
		SavedBy  *uint32   `json:"saved_by,omitempty"`
		fs.TriggerVersion
	}{v.Version, v.Size, time.Unix(0, v.Deployed), v.Saved, v.SavedBy, v.TriggerVersion})
}

// Invocation is a queued event or a dead letter.
type Invocation struct {
	fs.Invocation
	Since time.Time `json:"running_since,omitzero"` // start of the call that is handling it
	Node  string    `json:"node,omitempty"`         // where that call runs
	// Output is the last line that the call has logged or printed. It may have control characters.
	Output string `json:"last_output,omitempty"`
	// Postponed is why it waits until RetryAt without using up an attempt.
	Postponed string `json:"postponed,omitempty"`
	// Open says that the event waits until its file is no longer open for writing.
	Open bool `json:"open_for_writing,omitempty"`
	// Reason says why the event is not running, as in: it waits for "/in/a.dbf" to arrive. It may
	// have control characters.
	Reason string `json:"reason,omitempty"`
	// Wait is Reason as a value; see Why.
	Wait wait.Wait `json:"wait,omitzero"`
}

// MarshalJSON implements json.Marshaler.
func (i Invocation) MarshalJSON() ([]byte, error) {
	var retry time.Time
	if i.RetryAt != 0 {
		retry = time.Unix(0, i.RetryAt)
	}
	return json.Marshal(struct {
		funcapi.WatchEvent
		Trigger   string    `json:"trigger"`
		Attempts  uint32    `json:"attempts"` // failed attempts
		Error     string    `json:"error,omitempty"`
		Stage     fs.Stage  `json:"stage,omitempty"`
		Dead      bool      `json:"dead"`
		Retry     time.Time `json:"retry_at,omitzero"`
		Since     time.Time `json:"running_since,omitzero"`
		Node      string    `json:"node,omitempty"`
		Output    string    `json:"last_output,omitempty"`
		Postponed string    `json:"postponed,omitempty"`
		Open      bool      `json:"open_for_writing,omitempty"`
		Reason    string    `json:"reason,omitempty"`
		Wait      wait.Wait `json:"wait,omitzero"`
		fs.Invocation
	}{
		funcapi.EventOf(&i.Invocation), i.Trigger, i.Attempt, i.Error, i.Stage(), i.Dead, retry, i.Since, i.Node,
		i.Output, i.Postponed, i.Open, i.Reason, i.Wait, i.Invocation,
	})
}

// Entry is an entry of the function log.
type Entry struct {
	funcapi.Entry
	// CallChanges has every path that the call changed. Only `function show INVOCATION` sets it.
	CallChanges *CallChanges `json:"-"`
}

// MarshalJSON implements json.Marshaler.
func (e Entry) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		entry
		*CallChanges
	}{newEntry(&e.Entry), e.CallChanges})
}

type entry struct {
	funcapi.Entry
	Wall    float64        `json:"wall_seconds"`
	CPU     float64        `json:"cpu_seconds"`
	Latency float64        `json:"latency_seconds"`
	Memory  int64          `json:"memory_bytes"`
	Read    int64          `json:"read_bytes"`
	Written int64          `json:"written_bytes"`
	Batch   List[uint64]   `json:"batch"`
	Chain   List[string]   `json:"chain"`
	HTTP    List[httpCall] `json:"http"`
	TCP     []tcpCall      `json:"tcp,omitempty"`
	Effects List[string]   `json:"effects"`
}

type httpCall struct {
	funcapi.HTTPCall
	Sent     int     `json:"sent_bytes"`
	Received int     `json:"received_bytes"`
	Took     float64 `json:"took_seconds"`
}

type tcpCall struct {
	funcapi.TCPCall
	Took float64 `json:"took_seconds"`
}

func newEntry(e *funcapi.Entry) entry {
	out := entry{
		*e, e.Wall.Seconds(), e.CPU.Seconds(), e.Latency.Seconds(), e.Memory, e.Read, e.Written, e.Batch, e.Chain, nil,
		nil, e.Effects,
	}
	for _, c := range e.HTTP {
		out.HTTP = append(out.HTTP, httpCall{c, c.Sent, c.Received, c.Took.Seconds()})
	}
	for _, c := range e.TCP {
		out.TCP = append(out.TCP, tcpCall{c, c.Took.Seconds()})
	}
	return out
}

// MarshalJSON implements json.Marshaler.
func (t Trial) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		entry
		Files List[TrialFile] `json:"files"`
	}{newEntry(&t.Entry), t.Files})
}

// MarshalJSON implements json.Marshaler.
func (f TrialFile) MarshalJSON() ([]byte, error) {
	type old TrialFile
	return json.Marshal(struct {
		old
		Size    int64 `json:"size_bytes"`
		Removed bool  `json:"removed"`
	}{old(f), max(f.Size, 0), f.Size < 0})
}
