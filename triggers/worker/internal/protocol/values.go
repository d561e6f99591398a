package protocol

import (
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func (c *Conn) PutAttr(a *wake.Attr) {
	c.PutString(a.Name)
	c.PutUint(uint64(a.Mode))
	c.PutInt(a.Size)
	c.PutUint(uint64(a.UID))
	c.PutUint(uint64(a.GID))
	c.PutUint(uint64(a.Nlink))
	c.PutUint(a.Ino)
	c.PutUint(a.Version)
	c.PutTime(a.ModTime)
	c.PutTime(a.AccessTime)
	c.PutTime(a.ChangeTime)
	c.PutUint(a.DataVersion)
	c.PutBool(a.OpenForWriting)
}

func (d *Decoder) Attr() wake.Attr {
	return wake.Attr{
		Name: d.Text(), Mode: fs.FileMode(d.Uint()), Size: d.Int(), UID: uint32(d.Uint()), GID: uint32(d.Uint()),
		Nlink: uint32(d.Uint()), Ino: d.Uint(), Version: d.Uint(),
		ModTime: d.Time(), AccessTime: d.Time(), ChangeTime: d.Time(),
		DataVersion: d.Uint(), OpenForWriting: d.Bool(),
	}
}

// These bits say which fields of a wake.Change follow.
const (
	changeMode = 1 << iota
	changeUID
	changeGID
	changeSize
	changeAtime
	changeMtime
)

func (c *Conn) PutChange(ch *wake.Change) {
	at := len(c.Out)
	c.PutByte(0)
	var bits byte
	if ch.Mode != nil {
		bits |= changeMode
		c.PutUint(uint64(*ch.Mode))
	}
	if ch.UID != nil {
		bits |= changeUID
		c.PutUint(uint64(*ch.UID))
	}
	if ch.GID != nil {
		bits |= changeGID
		c.PutUint(uint64(*ch.GID))
	}
	if ch.Size != nil {
		bits |= changeSize
		c.PutInt(*ch.Size)
	}
	if ch.AccessTime != nil {
		bits |= changeAtime
		c.PutTime(*ch.AccessTime)
	}
	if ch.ModTime != nil {
		bits |= changeMtime
		c.PutTime(*ch.ModTime)
	}
	c.Out[at] = bits
}

func (d *Decoder) Change() wake.Change {
	var ch wake.Change
	bits := d.Byte()
	if bits&changeMode != 0 {
		ch.Mode = ptr(fs.FileMode(d.Uint()))
	}
	if bits&changeUID != 0 {
		ch.UID = ptr(uint32(d.Uint()))
	}
	if bits&changeGID != 0 {
		ch.GID = ptr(uint32(d.Uint()))
	}
	if bits&changeSize != 0 {
		ch.Size = ptr(d.Int())
	}
	if bits&changeAtime != 0 {
		ch.AccessTime = ptr(d.Time())
	}
	if bits&changeMtime != 0 {
		ch.ModTime = ptr(d.Time())
	}
	return ch
}

func ptr[T any](v T) *T { return &v }

func (c *Conn) PutEvent(e *wake.Event) {
	c.PutString(string(e.Type))
	c.PutString(e.Path)
	c.PutString(e.OldPath)
	c.PutString(e.Name)
	c.PutUint(e.Ino)
	c.PutUint(e.Version)
	c.PutInt(e.Size)
	c.PutUint(uint64(e.UID))
	c.PutUint(uint64(e.GID))
	c.PutTime(e.Time)
	c.PutUint(uint64(len(e.Chain)))
	for _, name := range e.Chain {
		c.PutString(name)
	}
}

// EventSize returns an upper bound on the encoded size of an event, in bytes.
func EventSize(e *wake.Event) int {
	n := 128 + len(e.Type) + len(e.Path) + len(e.OldPath) + len(e.Name)
	for _, name := range e.Chain {
		n += 10 + len(name)
	}
	return n
}

func (d *Decoder) Event() wake.Event {
	e := wake.Event{
		Type: wake.EventType(d.Text()), Path: d.Text(), OldPath: d.Text(), Name: d.Text(),
		Ino: d.Uint(), Version: d.Uint(), Size: d.Int(), UID: uint32(d.Uint()), GID: uint32(d.Uint()), Time: d.Time(),
	}
	for range d.Count() {
		e.Chain = append(e.Chain, d.Text())
	}
	return e
}

func (c *Conn) PutBudget(b *wake.Budget) {
	c.PutInt(int64(b.CPU))
	c.PutInt(int64(b.Wall))
	c.PutInt(b.Memory)
	c.PutInt(b.Read)
	c.PutInt(b.Write)
	c.PutInt(b.Ops)
}

func (d *Decoder) Budget() wake.Budget {
	return wake.Budget{
		CPU: time.Duration(d.Int()), Wall: time.Duration(d.Int()),
		Memory: d.Int(), Read: d.Int(), Write: d.Int(), Ops: d.Int(),
	}
}

func (c *Conn) PutStrings(list []string) {
	c.PutUint(uint64(len(list)))
	for _, s := range list {
		c.PutString(s)
	}
}

func (d *Decoder) Strings() (list []string) {
	for range d.Count() {
		list = append(list, d.Text())
	}
	return list
}

// Dir decodes the absolute path of a directory, which may be empty, and cleans it.
func (d *Decoder) Dir() string {
	p := d.Text()
	if p == "" {
		return ""
	}
	if !path.IsAbs(p) || strings.IndexByte(p, 0) >= 0 {
		d.Fail("bad path")
	}
	return path.Clean(p)
}

func (c *Conn) PutExit(e *wake.Exit) {
	c.PutInt(int64(e.Code))
	c.PutString(e.Signal)
	c.PutStrings(e.Hidden)
	c.PutBudget(&e.Used)
}

func (d *Decoder) Exit() wake.Exit {
	return wake.Exit{Code: int(d.Int()), Signal: d.Text(), Hidden: d.Strings(), Used: d.Budget()}
}

// MaxHead limits the URL and header of a request, and the header of a response, in bytes.
const MaxHead = 64 << 10

// textError is an error that has crossed the socket.
type textError struct {
	text string
	is   error
}

func (e *textError) Error() string { return e.text }

func (e *textError) Unwrap() error { return e.is }

// PutError appends the result of a call; nil is success.
func (c *Conn) PutError(err error) {
	c.PutByte(CodeOf(err))
	if err != nil {
		c.PutString(Clip(err.Error()))
	}
}

func (d *Decoder) Result() error {
	code := d.Byte()
	if code == 0 || d.Err != nil {
		return nil
	}
	return &textError{d.Text(), ErrOf(code)}
}

func (c *Conn) PutHeader(h map[string]string) {
	c.PutUint(uint64(len(h)))
	for name, value := range h {
		c.PutString(name)
		c.PutString(value)
	}
}

func (d *Decoder) Header() map[string]string {
	n := d.Count()
	h := make(map[string]string, min(n, 100))
	for range n {
		name := d.Text()
		h[name] = d.Text()
	}
	return h
}

// HeadSize returns an upper bound on the encoded size of a header.
func HeadSize(h map[string]string) int {
	n := 0
	for name, value := range h {
		n += len(name) + len(value) + 8
	}
	return n
}

func (c *Conn) PutRequest(r *wake.Request) {
	c.PutString(r.Method)
	c.PutString(r.URL)
	c.PutHeader(r.Header)
}

// Head decodes a response without its body.
func (d *Decoder) Head() wake.Response {
	res := wake.Response{Status: int(d.Uint()), Header: d.Header()}
	for range d.Count() {
		res.Cookies = append(res.Cookies, d.Text())
	}
	return res
}

// The bounds of RetryAdvice.After.
const (
	minRetryAfter = 100 * time.Millisecond
	maxRetryAfter = 24 * time.Hour
)

// RetryAdvice is what a handler's error says about the next attempt.
type RetryAdvice struct {
	Never bool
	After time.Duration // 0: the usual backoff
}

func (c *Conn) PutAdvice(a RetryAdvice) {
	c.PutBool(a.Never)
	c.PutInt(int64(a.After))
}

func (d *Decoder) Advice() RetryAdvice {
	a := RetryAdvice{d.Bool(), time.Duration(d.Int())}
	if a.After != 0 {
		a.After = min(max(a.After, minRetryAfter), maxRetryAfter)
	}
	return a
}

// MaxText limits an error message, in bytes.
const MaxText = 16 << 10

// Clip truncates a text to MaxText and makes it valid UTF-8.
func Clip(s string) string {
	const mark = " … (cut)"
	if len(s) > MaxText {
		s = s[:MaxText-len(mark)] + mark
	}
	return strings.ToValidUTF8(s, "�")
}

// maxProblemText limits each text of a problem, so that wake.MaxProblems of them fit in a frame.
const maxProblemText = MaxData / wake.MaxProblems / 4

// PutProblems appends a list of at most wake.MaxProblems.
func (c *Conn) PutProblems(list []wake.Problem) {
	c.PutUint(uint64(len(list)))
	for _, p := range list {
		c.PutString(p.Kind)
		for _, text := range []string{p.ID, p.Node, p.What, p.Advice} {
			if len(text) > maxProblemText {
				text = strings.ToValidUTF8(text[:maxProblemText], "") + "…"
			}
			c.PutString(text)
		}
	}
}

func (d *Decoder) Problems() (list []wake.Problem) {
	for range d.Count() {
		list = append(list, wake.Problem{Kind: d.Text(), ID: d.Text(), Node: d.Text(), What: d.Text(), Advice: d.Text()})
	}
	return list
}
