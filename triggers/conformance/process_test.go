package conformance

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker/engine"
)

// Starting a process takes longer than most programs run, so one process runs many in sequence. It
// receives each compiled script with a length prefix. It responds with the output in
// length-prefixed pieces, then a zero length and a byte that says whether it accepts another
// program.

// processEnv makes the test binary act as such a process.
const processEnv = "WAKEFS_CONFORMANCE_PROCESS"

// maxRuns limits the programs per process, because types created with package reflect are never
// freed.
const maxRuns = 100

// changesPackages matches programs that change the global state of compiled packages, such as gob's
// type registry. Each gets its own process.
var changesPackages = regexp.MustCompile(`"encoding/gob"|rand\.Seed|image\.RegisterFormat|mime\.AddExtensionType`)

// processes is a pool of processes that run programs.
type processes struct {
	mu   sync.Mutex
	idle []*process
}

type process struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	stderr bytes.Buffer // read only after the process has exited
	runs   int
}

func newProcesses(t testing.TB) *processes {
	ps := &processes{}
	t.Cleanup(func() {
		for _, p := range ps.idle {
			p.end()
		}
	})
	return ps
}

func (ps *processes) take(alone bool) (*process, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if n := len(ps.idle); n > 0 && !alone {
		p := ps.idle[n-1]
		ps.idle = ps.idle[:n-1]
		return p, nil
	}
	p := &process{cmd: exec.Command(os.Args[0])}
	p.cmd.Env = append(os.Environ(), processEnv+"=1", "GOTRACEBACK=single", "GOGC=400")
	p.cmd.Stderr = &p.stderr
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.out = bufio.NewReader(out)
	return p, p.cmd.Start()
}

// run runs a compiled script.
func (ps *processes) run(ctx context.Context, image []byte, alone bool) (string, error) {
	p, err := ps.take(alone)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, wallLimit)
	defer cancel()
	go p.limit(ctx, cancel)
	stop := context.AfterFunc(ctx, func() { p.cmd.Process.Kill() })
	out, again, err := p.run(image)
	if !stop() {
		err = errors.New("did not terminate")
	}
	p.runs++
	if err == nil && again && !alone && p.runs < maxRuns {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		ps.idle = append(ps.idle, p)
		return out, nil
	}
	if ended := p.end(); err != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w: %.1000s", errors.Join(err, ended), p.stderr.String())
	}
	return out, err
}

func (p *process) end() error {
	p.in.Close()
	return p.cmd.Wait()
}

func (p *process) run(image []byte) (printed string, again bool, err error) {
	if _, err := p.in.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(image))), image...)); err != nil {
		return "", false, err
	}
	var out strings.Builder
	for {
		var head [4]byte
		if _, err := io.ReadFull(p.out, head[:]); err != nil {
			return out.String(), false, err
		}
		n := binary.LittleEndian.Uint32(head[:])
		if n == 0 {
			last, err := p.out.ReadByte()
			return out.String(), last == 1, err
		}
		if _, err := io.CopyN(&out, p.out, int64(n)); err != nil {
			return out.String(), false, err
		}
	}
}

// pieces writes a program's output in length-prefixed pieces.
type pieces struct {
	mu    sync.Mutex
	buf   []byte
	ended bool
}

func (w *pieces) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf = append(w.buf, b...)
	if len(w.buf) >= 1<<12 {
		w.flush()
	}
	return len(b), nil
}

func (w *pieces) flush() {
	if len(w.buf) > 0 && !w.ended {
		os.Stdout.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(w.buf))), w.buf...))
	}
	w.buf = w.buf[:0]
}

func (w *pieces) end(again bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flush()
	w.ended = true
	last := []byte{0, 0, 0, 0, 0}
	if again {
		last[4] = 1
	}
	os.Stdout.Write(last)
}

// serve is the main loop of a process. It returns the exit code.
func serve() int {
	in, goroutines := bufio.NewReader(os.Stdin), runtime.NumGoroutine()
	for {
		var head [4]byte
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return 0
		}
		image := make([]byte, binary.LittleEndian.Uint32(head[:]))
		if _, err := io.ReadFull(in, image); err != nil {
			return 1
		}
		file, err := object.Decode(image)
		if err != nil {
			panic(err)
		}
		out := &pieces{}
		if err := runHere(file, out); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		again := runtime.NumGoroutine() <= goroutines // a leaked goroutine may keep running
		out.end(again)
		if !again {
			return 0
		}
	}
}

// runHere runs a script in this process. It returns an error if the script could not be started.
func runHere(file *object.File, out io.Writer) error {
	s, err := engine.Start(file, out)
	if err != nil {
		return err
	}
	defer func() {
		if r := recover(); r != nil {
			text, _ := s.Panicked(r)
			fmt.Fprintln(out, "panic:", text)
		}
	}()
	if main, ok := s.Entry.(func()); ok {
		return s.Run(func() error { main(); return nil })
	}
	c := wake.NewContext(waketest.NewHost(nil, nil), wake.Invocation{
		Trigger: "test", Attempt: 1, Budget: waketest.Budget, Log: func(s string) { fmt.Fprintln(out, s) },
	})
	event := wake.Event{Type: wake.Arrive, Path: "/in/file.txt", Name: "file.txt", Size: 5}
	handle := s.Entry.(func(*wake.Context, wake.Event) error)
	if err = s.Run(func() error { return handle(c, event) }); err == nil {
		err = wake.End(c)
	}
	if err != nil {
		fmt.Fprintln(out, "error:", err)
	}
	return nil
}

// A program may use runLimit of CPU time. One that blocks forever is stopped after wallLimit, which
// is long because the machine may be busy.
const (
	runLimit  = time.Minute
	wallLimit = 10 * time.Minute
)

// limit cancels a program that exceeds runLimit.
func (p *process) limit(ctx context.Context, cancel context.CancelFunc) {
	begin := p.used()
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			if p.used()-begin > runLimit {
				cancel()
			}
		}
	}
}

// used returns the CPU time of the process, or 0 if it is unavailable.
func (p *process) used() time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	user, _ := strconv.Atoi(fields[11]) // in clock ticks, which are 10 ms on Linux
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}
