package command

import (
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// An EventKind says what a program needs from its caller.
type EventKind uint8

// The kinds of Event.
const (
	Idle       EventKind = iota // nothing has happened
	Stdout                      // the program wrote Data
	Stderr                      // the program wrote Data
	NeedsInput                  // the caller must call Input before the program gets more
	Ended                       // there is no more output; the caller must call Wait
)

// An Event is the result of Process.Next.
type Event struct {
	Kind EventKind
	Data []byte
}

// pipeSize is the most that one read of a pipe returns, in bytes.
const pipeSize = 64 << 10

// streams connects a program's standard input, output and error to its caller.
type streams struct {
	stdin, stdout, stderr *os.File // the node's ends of the pipes; nil if there is no such pipe

	events  chan Event  // closed when all pipes have ended
	input   chan []byte // capacity 1; an empty slice ends the input
	closing chan struct{}
	once    sync.Once

	captured atomic.Int64 // bytes of a standard output that is apart from the errors, as a result is
}

// open creates the pipes and returns the program's ends, also after an error. They belong to owner,
// unless that is -1, or the program could not open /dev/stdout.
func (s *streams) open(spec *Spec, owner int) (theirs []*os.File, err error) {
	s.events, s.input, s.closing = make(chan Event), make(chan []byte, 1), make(chan struct{})
	for _, ours := range []**os.File{&s.stdin, &s.stdout, &s.stderr} {
		if ours == &s.stderr && spec.Combined {
			return append(theirs, theirs[1]), nil
		}
		r, w, err := os.Pipe()
		if err != nil {
			return theirs, err
		}
		if ours == &s.stdin {
			r, w = w, r
		}
		*ours, theirs = r, append(theirs, w)
		if err := w.Chown(owner, owner); err != nil {
			return theirs, err
		}
		if ours == &s.stdin && !spec.Stdin {
			s.stdin.Close()
			s.stdin = nil
		}
	}
	return theirs, nil
}

// start copies the streams. Their end is reported once done is closed too: a program may close them
// and go on.
func (s *streams) start(done <-chan struct{}) {
	var copying sync.WaitGroup
	if s.stdin != nil {
		copying.Go(s.feed)
	}
	copying.Go(func() { s.drain(s.stdout, Stdout) })
	if s.stderr != nil {
		copying.Go(func() { s.drain(s.stderr, Stderr) })
	}
	go func() {
		copying.Wait()
		<-done
		close(s.events)
	}()
}

// feed writes the caller's input to the program, until either is done with it.
func (s *streams) feed() {
	defer s.stdin.Close()
	for s.send(Event{Kind: NeedsInput}) {
		select {
		case data := <-s.input:
			if len(data) == 0 {
				return
			}
			if _, err := s.stdin.Write(data); err != nil {
				return // a program need not read all of its input
			}
		case <-s.closing:
		}
	}
}

// Each piece of output wakes the node and the worker, which costs far more than printing a line. So
// after many small pieces, the output gathers in the pipe, until it comes fast enough to fill that.
const (
	smallPiece = 1 << 10 // bytes
	manyPieces = 16
	gatherFor  = time.Millisecond
)

// drain passes one output on, until the sandbox has ended.
func (s *streams) drain(pipe *os.File, kind EventKind) {
	buf := make([]byte, pipeSize)
	small := 0
	for {
		n, err := pipe.Read(buf)
		if kind == Stdout && s.stderr != nil {
			s.captured.Add(int64(n))
		}
		if err != nil || !s.send(Event{kind, append([]byte(nil), buf[:n]...)}) {
			return
		}

		if n < smallPiece {
			small++
		} else if n >= pipeSize/2 {
			small = 0
		}
		if small >= manyPieces {
			time.Sleep(gatherFor)
		}
	}
}

func (s *streams) send(e Event) bool {
	select {
	case <-s.closing:
		return false
	default:
	}
	select {
	case s.events <- e:
		return true
	case <-s.closing:
		return false
	}
}

// close closes the node's ends of the pipes.
func (s *streams) close() {
	s.once.Do(func() {
		if s.closing != nil {
			close(s.closing)
		}
		for _, pipe := range []*os.File{s.stdin, s.stdout, s.stderr} {
			if pipe != nil {
				pipe.Close()
			}
		}
	})
}

// Next returns the program's next output, its request for input, or its end. It returns Idle if
// none of these happens within the timeout.
func (p *Process) Next(timeout time.Duration) Event {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case e, ok := <-p.streams.events:
		if !ok {
			return Event{Kind: Ended}
		}
		if e.Kind == Stderr || (e.Kind == Stdout && p.streams.stderr == nil) {
			p.complaints.scan(p.view.typed, e.Data)
		}
		p.hasPrinted = p.hasPrinted || e.Kind == Stdout
		return e
	case <-timer.C:
		return Event{Kind: Idle}
	}
}

// Input answers NeedsInput, and keeps data. Empty data is the end of the input. It reports false if
// earlier input is still unused.
func (p *Process) Input(data []byte) bool {
	select {
	case p.streams.input <- data:
		return true
	default:
		return false
	}
}
