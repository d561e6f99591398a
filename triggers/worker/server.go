package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// maxOpen limits the files that one invocation can have open at a time.
const maxOpen = 64

// server serves the calls of one invocation on the node, and does the accounting for them.
type server struct {
	hostMu sync.Mutex // serializes all use of host and its files; not held during network waits
	host   Host
	budget wake.Budget
	c      *protocol.Conn

	ctx          context.Context // ends with the wall budget
	requestBody  []byte          // the body of the next HTTP request, as received so far
	noRedirects  bool            // for that request
	responseBody []byte          // the unread part of the last response body
	stream       io.ReadCloser   // the body of a streamed response; nil if none is open

	sources     []string // of the next result, as received so far
	sourceBytes int

	unreadUsage []wake.Usage // the rest of the last result

	conns map[uint64]*openConn // the script's TCP connections
	poll  time.Duration        // how long the next wait for one of them takes

	spec          *script.Spec // the script's directives
	programs      programs
	terminal      *wake.Terminal // of the next program
	command       *command.Spec  // of the running program
	beforeCommand wake.Budget    // what was used when that started
	notes         notes
	work          workFolder

	read, written, ops atomic.Int64 // a program's file system counts too
	files              map[uint64]openFile
	lastID             uint64
}

type openFile struct {
	wake.HostFile
	flag wake.OpenFlag
}

// close closes what the worker left open.
func (s *server) close() {
	s.killCommand()
	s.closeStream()
	for id := range s.conns {
		s.closeConn(id)
	}
	s.hostMu.Lock()
	defer s.hostMu.Unlock()
	for id, f := range s.files {
		f.Close() // the invocation is over, so there is no caller to report to
		delete(s.files, id)
	}
	if s.work.space != nil {
		_ = s.work.space.Close() // nothing in it is needed any more
	}
}

// serve serves one call. An error is fatal for the worker: it violated the protocol, exceeded a
// budget or is unreachable, or the node has no sandbox for its program.
func (s *server) serve(payload []byte) error {
	d := protocol.Decoder{Rest: payload}
	o := protocol.Op(d.Byte())
	// The number of these depends on timing.
	if o != protocol.OpCommandNext && o != protocol.OpCommandInput && o != protocol.OpConn {
		if err := s.countOp(); err != nil {
			return err
		}
	}
	if o != protocol.OpConn {
		s.poll = firstPoll // the next such call would wait behind a long one
	}

	s.c.Begin(protocol.KindReply)
	s.c.PutByte(0)
	err := s.dispatch(o, &d)
	s.notes.seeResult(o, err)
	err = cmp.Or(s.work.check(), err)

	var over *budgetError
	if errors.Is(err, protocol.ErrViolation) || errors.As(err, &over) || errors.As(err, new(*StartError)) {
		return err
	}
	if err != nil {
		s.c.Out[protocol.HeaderSize] = protocol.CodeOf(err)
		if !errors.Is(err, io.EOF) {
			s.c.Out = s.c.Out[:protocol.HeaderSize+1]
		}
	}
	return s.c.Send()
}

func (s *server) dispatch(o protocol.Op, d *protocol.Decoder) error {
	switch o {
	case protocol.OpSendBody, protocol.OpNoRedirects, protocol.OpHTTP, protocol.OpReadBody, protocol.OpSecret:
		return s.onOutbound(o, d)
	case protocol.OpOpenStream, protocol.OpReadStream, protocol.OpCloseStream:
		return s.onStream(o, d)
	case protocol.OpCommand, protocol.OpCommandNext, protocol.OpCommandInput, protocol.OpCommandKill:
		return s.onCommand(o, d)
	case protocol.OpTerminal, protocol.OpVolume, protocol.OpReadOnly, protocol.OpSavesOutput, protocol.OpFilter:
		return s.onTerminal(o, d)
	case protocol.OpDial:
		return s.onDial(d)
	case protocol.OpConn:
		return s.onConn(d)
	case protocol.OpAttention:
		return s.onAttention(d)
	case protocol.OpUsage:
		return s.onUsage(d)
	case protocol.OpAgain:
		return s.onAgain(d)
	case protocol.OpReject:
		return s.onReject(d)
	case protocol.OpPostpone:
		return s.onPostpone(d)
	case protocol.OpResumed:
		return s.onResumed(d)
	case protocol.OpSetProblem:
		return s.onSetProblem(d)
	}
	s.hostMu.Lock()
	defer s.hostMu.Unlock()
	switch o {
	case protocol.OpReadAt, protocol.OpWriteAt, protocol.OpClose:
		return s.onFile(o, d)
	case protocol.OpShare:
		return s.onShare(d)
	case protocol.OpOpen, protocol.OpReadWhole, protocol.OpWriteWhole:
		return s.onOpen(o, d)
	case protocol.OpGetXattr, protocol.OpSetXattr, protocol.OpListXattr, protocol.OpRemoveXattr:
		return s.onXattr(o, d)
	case protocol.OpSources, protocol.OpCreateResult, protocol.OpRestrictResult:
		return s.onResult(o, d)
	case protocol.OpFailure, protocol.OpUnit, protocol.OpMade, protocol.OpMoveGuarded:
		return s.onJob(o, d)
	case protocol.OpMakeDir:
		return s.onMakeDir(d)
	case protocol.OpStat, protocol.OpReadDir, protocol.OpReadlink:
		return s.onLookup(o, d)
	case protocol.OpMkdir, protocol.OpRemove, protocol.OpRename, protocol.OpSymlink, protocol.OpLink, protocol.OpSetAttr:
		return s.onChange(o, d)
	}
	return protocol.Violation("unknown operation %d", o)
}

// path decodes a path and checks that it is absolute and clean, as the Host requires.
func (s *server) path(d *protocol.Decoder) string {
	p := d.Text()
	if d.Err == nil && (!strings.HasPrefix(p, "/") || path.Clean(p) != p || strings.IndexByte(p, 0) >= 0) {
		d.Fail("bad path")
	}
	s.notes.seePath(p)
	return p
}

// perm decodes permission bits.
func (s *server) perm(d *protocol.Decoder) fs.FileMode {
	v := d.Uint()
	if v > 0o777 {
		d.Fail("bad mode")
	}
	return fs.FileMode(v)
}

func (s *server) onLookup(o protocol.Op, d *protocol.Decoder) error {
	p := s.path(d)
	switch o {
	case protocol.OpStat:
		follow := d.Bool()
		if err := d.End(); err != nil {
			return err
		}
		a, err := s.host.Stat(p, follow)
		if err != nil {
			return err
		}
		s.c.PutAttr(&a)
	case protocol.OpReadDir:
		after, limit := d.Text(), d.Uint()
		if limit < 1 || limit > protocol.MaxPage {
			d.Fail("bad limit")
		}
		if err := d.End(); err != nil {
			return err
		}
		page, err := s.host.ReadDir(p, after, int(limit))
		if err != nil {
			return err
		}
		s.c.PutUint(uint64(len(page)))
		for i := range page {
			s.c.PutAttr(&page[i])
		}
	default:
		if err := d.End(); err != nil {
			return err
		}
		target, err := s.host.Readlink(p)
		if err != nil {
			return err
		}
		s.c.PutString(target)
	}
	return nil
}

func (s *server) onChange(o protocol.Op, d *protocol.Decoder) error {
	switch o {
	case protocol.OpMkdir:
		p, perm := s.path(d), s.perm(d)
		if err := d.End(); err != nil {
			return err
		}
		return s.host.Mkdir(p, perm)
	case protocol.OpRemove:
		p := s.path(d)
		if err := d.End(); err != nil {
			return err
		}
		return s.host.Remove(p)
	case protocol.OpSymlink:
		target, p := d.Text(), s.path(d)
		if err := d.End(); err != nil {
			return err
		}
		if strings.IndexByte(target, 0) >= 0 {
			return fs.ErrInvalid
		}
		return s.host.Symlink(target, p)
	case protocol.OpSetAttr:
		p, ch := s.path(d), d.Change()
		if err := d.End(); err != nil {
			return err
		}
		if ch.Size != nil && *ch.Size < 0 {
			return fs.ErrInvalid
		}
		return s.host.SetAttr(p, ch)
	}
	from, to := s.path(d), s.path(d)
	if err := d.End(); err != nil {
		return err
	}
	if o == protocol.OpRename {
		return s.host.Rename(from, to)
	}
	return s.host.Link(from, to)
}

func (s *server) onXattr(o protocol.Op, d *protocol.Decoder) error {
	p := s.path(d)
	if o == protocol.OpListXattr {
		if err := d.End(); err != nil {
			return err
		}
		names, err := s.host.ListXattr(p)
		if err != nil {
			return err
		}
		s.c.PutUint(uint64(len(names)))
		for _, name := range names {
			s.c.PutString(name)
		}
		return nil
	}
	name := d.Text()
	switch o {
	case protocol.OpSetXattr:
		value, flag := d.Bytes(protocol.MaxXattr), wake.XattrFlag(d.Byte())
		if flag > wake.XattrReplace {
			d.Fail("bad flag")
		}
		if err := d.End(); err != nil {
			return err
		}
		if err := s.countWrite(len(value)); err != nil {
			return err
		}
		return s.host.SetXattr(p, name, value, flag)
	case protocol.OpRemoveXattr:
		if err := d.End(); err != nil {
			return err
		}
		return s.host.RemoveXattr(p, name)
	}
	if err := d.End(); err != nil {
		return err
	}
	value, err := s.host.GetXattr(p, name)
	if err != nil {
		return err
	}
	s.c.PutBytes(value)
	return s.countRead(len(value))
}

func (s *server) onOpen(o protocol.Op, d *protocol.Decoder) error {
	p := s.path(d)
	switch o {
	case protocol.OpReadWhole:
		if err := d.End(); err != nil {
			return err
		}
		return s.readWhole(p)
	case protocol.OpWriteWhole:
		perm, data := s.perm(d), d.Bytes(protocol.MaxData)
		if err := d.End(); err != nil {
			return err
		}
		return s.writeWhole(p, perm, data)
	}
	flag, perm := wake.OpenFlag(d.Byte()), s.perm(d)
	if flag&(wake.OpenRead|wake.OpenWrite) == 0 || flag >= wake.OpenTrunc<<1 {
		d.Fail("bad open flag")
	}
	if err := d.End(); err != nil {
		return err
	}
	if len(s.files) >= maxOpen {
		return protocol.ErrTooManyOpen
	}
	f, a, err := s.host.Open(p, flag, perm)
	if err != nil {
		return err
	}
	s.c.PutUint(s.addFile(f, flag))
	s.c.PutAttr(&a)
	return nil
}

// addFile returns the ID by which the worker uses an open file.
func (s *server) addFile(f wake.HostFile, flag wake.OpenFlag) uint64 {
	if s.files == nil {
		s.files = map[uint64]openFile{}
	}
	s.lastID++
	s.files[s.lastID] = openFile{f, flag}
	return s.lastID
}

func (s *server) readWhole(p string) error {
	f, a, err := s.host.Open(p, wake.OpenRead, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if a.Size > protocol.MaxData {
		s.c.PutBool(false)
		s.c.PutBytes(nil)
		return nil
	}
	s.c.PutBool(true)
	err = s.putRead(f, 0, int(a.Size))
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return err
}

func (s *server) writeWhole(p string, perm fs.FileMode, data []byte) error {
	// A write that fails because its directory is missing is retried, so it counts only once the
	// file is open.
	if err := s.checkWrite(len(data)); err != nil {
		return err
	}
	f, _, err := s.host.Open(p, wake.OpenWrite|wake.OpenCreate|wake.OpenTrunc, perm)
	if err != nil {
		return err
	}
	s.written.Add(int64(len(data)))
	if len(data) > 0 {
		_, err = f.WriteAt(data, 0)
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

func (s *server) onFile(o protocol.Op, d *protocol.Decoder) error {
	id := d.Uint()
	f, ok := s.files[id]
	if d.Err == nil && !ok {
		d.Fail("no such open file")
	}
	if o == protocol.OpClose {
		if err := d.End(); err != nil {
			return err
		}
		delete(s.files, id)
		return f.Close()
	}
	off := d.Int()
	if off < 0 || off > math.MaxInt64-protocol.MaxData {
		d.Fail("bad offset")
	}
	if o == protocol.OpReadAt {
		n := d.Uint()
		if n > protocol.MaxData {
			d.Fail("bad length")
		}
		if err := d.End(); err != nil {
			return err
		}
		if f.flag&wake.OpenRead == 0 {
			return fs.ErrPermission
		}
		return s.putRead(f, off, int(n))
	}
	data := d.Bytes(protocol.MaxData)
	if err := d.End(); err != nil {
		return err
	}
	if f.flag&wake.OpenWrite == 0 {
		return fs.ErrPermission
	}
	if err := s.countWrite(len(data)); err != nil {
		return err
	}
	_, err := f.WriteAt(data, off)
	return err
}

// onShare makes one open file share the data of another, which counts as reading and writing it.
func (s *server) onShare(d *protocol.Decoder) error {
	dst, okDst := s.files[d.Uint()]
	src, okSrc := s.files[d.Uint()]
	size := d.Int()
	if d.Err == nil && (!okDst || !okSrc || size < 0) {
		d.Fail("no such open file, or bad length")
	}
	if err := d.End(); err != nil {
		return err
	}
	if src.flag&wake.OpenRead == 0 || dst.flag&wake.OpenWrite == 0 {
		return fs.ErrPermission
	}
	// One byte more than the budget is enough to exceed it, and keeps the sums from overflowing.
	charged := int(min(size-1, max(s.budget.Read, s.budget.Write), math.MaxInt64/4) + 1)
	if err := cmp.Or(s.countWrite(charged), s.countRead(charged)); err != nil {
		return err
	}
	n, err := s.host.Share(dst.HostFile, src.HostFile, size)
	if errors.Is(err, wake.ErrNotSupported) { // the worker now copies the data, which is charged then
		s.written.Add(-int64(charged))
		s.read.Add(-int64(charged))
	}
	s.c.PutInt(n)
	return err
}

// putRead reads up to n bytes directly into the reply, preceded by their count. Data returned with
// io.EOF is kept.
func (s *server) putRead(f io.ReaderAt, off int64, n int) error {
	// The count is known only after the read, so reserve four bytes for a fixed-width uvarint.
	at := len(s.c.Out)
	s.c.Out = append(s.c.Out, 0x80, 0x80, 0x80, 0)
	// Reading one byte beyond the budget is enough to show that it is exceeded.
	if left := max(0, s.budget.Read-s.read.Load()); int64(n) > left {
		n = int(left) + 1
	}
	if need := len(s.c.Out) + n; cap(s.c.Out) < need {
		s.c.Out = append(make([]byte, 0, need), s.c.Out...)
	}
	got, err := f.ReadAt(s.c.Out[at+4:at+4+n], off)
	if got < 0 || got > n {
		return fmt.Errorf("host read %d of %d bytes", got, n)
	}
	for i := range 4 {
		s.c.Out[at+i] |= byte(got>>(7*i)) & 0x7f
	}
	s.c.Out = s.c.Out[:at+4+got]
	if over := s.countRead(got); over != nil {
		return over
	}
	return err
}

func (s *server) countOp() error {
	if s.ops.Add(1) > s.budget.Ops {
		return &budgetError{Ops, fmt.Sprint(s.budget.Ops)}
	}
	return nil
}

func (s *server) countRead(n int) error {
	if s.read.Add(int64(n)) > s.budget.Read {
		return &budgetError{Read, formatSize(s.budget.Read)}
	}
	return nil
}

// countWrite charges n bytes to the write budget, before they are written.
func (s *server) countWrite(n int) error {
	if err := s.checkWrite(n); err != nil {
		return err
	}
	s.written.Add(int64(n))
	return nil
}

func (s *server) checkWrite(n int) error {
	if s.written.Load()+int64(n) > s.budget.Write {
		return &budgetError{Write, formatSize(s.budget.Write)}
	}
	return nil
}

// formatSize formats a number of bytes as in a directive.
func formatSize(n int64) string {
	for _, u := range []struct {
		name  string
		bytes int64
	}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= u.bytes && n%u.bytes == 0 {
			return fmt.Sprint(n/u.bytes, u.name)
		}
	}
	return fmt.Sprint(n, " bytes")
}

func formatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
