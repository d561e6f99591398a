package worker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func newProgramPool(t *testing.T) *Pool {
	t.Helper()
	testkit.NeedFUSE(t)
	programs, err := AllowPrograms([]string{"sh", "cat", "no-such-program"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	programs.Allow(Sandbox{Files: useCompiled()})

	p := NewPool(Options{Programs: programs})
	t.Cleanup(func() { p.Close() })
	return p
}

const streamsScript = `//wake:on arrive /**
//wake:allow run sh ls
package main

import (
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

type full struct{ lines []string }

func (full) Write([]byte) (int, error) { return 0, errors.New("full") }

func Handle(c *wake.Context, e wake.Event) error {
	sh := func(script string) *wake.Cmd { return c.Command("sh", "-c", script, "sh", e.Path) }
	c.Log(sh("echo out; printf 'a\\rb' >/dev/stdout").Run())

	out, err := sh("echo 1; echo 2 >&2; echo 3").CombinedOutput()
	c.Logf("%q %v", out, err)

	// Both streams are files, while the program reads another.
	cmd := sh("cat - \"$1\"")
	in, _ := c.Open(e.Path)
	w, _ := c.Create("/twice")
	cmd.Stdin, cmd.Stdout = in, w
	c.Log(cmd.Run(), w.Close(), c.Budget().Read-c.Left().Read >= 4*e.Size)

	// Another goroutine provides more input than the program reads.
	r, pw := io.Pipe()
	go func() { io.WriteString(pw, strings.Repeat("line\n", 1<<20)); pw.Close() }()
	cmd = sh("head -n 1")
	cmd.Stdin = r
	out, err = cmd.Output()
	r.Close()
	c.Logf("%q %v", out, err)

	cmd = sh("echo x; sleep 1000")
	cmd.Stdout, cmd.Stderr = full{}, full{}
	c.Log(cmd.Run())

	cmd = sh("for i in 1 2 3 4; do echo line $i >&2; done; cat /other 2>/dev/null; exit 3")
	cmd.Stderr = io.Discard
	var exit *wake.ExitError
	err = cmd.Run()
	c.Log(err, errors.As(err, &exit) && exit.ExitCode() == 3)

	for _, name := range []string{"cat", "ls"} {
		err := c.Command(name).Run()
		c.Log(err, errors.Is(err, fs.ErrPermission))
	}
	c.Log(c.Command("sh", "a\x00b").Run())
	return nil
}
`

func TestProgramStreams(t *testing.T) {
	testkit.Slow(t)
	p := newProgramPool(t)
	var got []string
	for _, g := range p.Runnable().List {
		got = append(got, g.String())
	}
	if useCompiled() { // the grants for compiled functions follow
		got = got[:max(slices.Index(got, flags[GrantFiles]), 0)]
	}
	if !slices.Equal(got, []string{"cat", "sh"}) {
		t.Errorf("runnable: %q; %+v", got, p.ProgramStatus())
	}
	data := strings.Repeat("0123456789abcdef", 200_000)
	w := waketest.New(t, map[string]string{"/in": data})
	prog := compile(t, streamsScript)
	out, err := p.Invoke(t.Context(), prog, w.Arrive("/in"), 1, prog.Spec.Budget, testhost.Of(w.Host))
	want := `out
a
b
<nil>
"1\n2\n3\n" <nil>
<nil> <nil> true
"line\n" <nil>
run sh: full
sh: exit status 3: line 2 / line 3 / line 4 (it looked for "/other", which no argument names; see Cmd.Paths) true
run cat: the script does not declare it; add //wake:allow run cat: permission denied true
run ls: this node does not allow it; run ` + "`wakefs function allow NAME`" + ` on it true
run sh: "a\x00b" has a zero byte or more than 65536 bytes; pass data through Stdin: invalid argument
`
	if err != nil || out.Failed() || out.Output != want {
		t.Fatalf("%v, %s %s; output:\n%s", err, out.Result, out.Reason, out.Output)
	}
	if w.Read("/twice") != data+data {
		t.Error("the streams have changed the data")
	}
}

// shellScript runs the event's name as a shell script, again and again, and ignores its errors.
const shellScript = `//wake:on arrive /**
//wake:allow run sh
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	for {
		c.Command("sh", "-c", e.Name, "sh", "/dir").Run()
	}
}
`

func TestProgramsShareTheBudget(t *testing.T) {
	testkit.Slow(t)
	p := newProgramPool(t)
	prog := compile(t, shellScript)
	cpu := func(b *wake.Budget) { b.CPU = 300 * time.Millisecond }
	memory := func(b *wake.Budget) { b.Memory = 96 << 20 }
	read := func(b *wake.Budget) { b.Read = 1 << 20 }
	for _, tt := range []struct {
		script, budget string
		lower          func(*wake.Budget)
	}{
		{"setsid sh -c 'while :; do :; done' & sleep 1000", "cpu", cpu},
		{"true", "cpu", cpu},
		{"sleep 1000", "wall", func(b *wake.Budget) { b.Wall = 300 * time.Millisecond }},
		{"dd if=/dev/zero bs=100M count=1 | sleep 1000", "memory", memory},
		{"for i in 1 2 3 4; do dd if=/dev/zero bs=25M count=1 | sleep 1000 & done; wait", "memory", memory},
		{"cat /dev/zero > /tmp/x; sleep 1000", "memory", memory},
		{"cat /dir/large > /dev/null; sleep 1000", "read", read},
		{"yes 1234567890123456789012345678901234567890", "read", read},
		{"cat /dev/zero > /dir/x; sleep 1000", "write", func(b *wake.Budget) { b.Write = 1 << 20 }},
		{"i=0; while :; do i=$((i+1)); true > /dir/$i; done", "ops", func(b *wake.Budget) { b.Ops = 200 }},
	} {
		budget := prog.Spec.Budget
		tt.lower(&budget)
		host := waketest.NewHost(map[string]string{"/dir/large": strings.Repeat("x", 2<<20)}, nil)
		out, err := p.Invoke(t.Context(), prog, wake.Event{Name: tt.script}, 1, budget, testhost.Of(host))
		if err != nil || out.Result != Exceeded || !strings.HasPrefix(out.Reason, tt.budget+" budget") {
			t.Errorf("%s: %v, %s: %s\n%.500s", tt.script, err, out.Result, out.Reason, out.Output)
		}
		if tt.budget == "cpu" && out.CPU < budget.CPU || tt.budget == "memory" && out.Memory < budget.Memory {
			t.Errorf("%s: the outcome has a CPU time of %v and %d bytes of memory", tt.script, out.CPU, out.Memory)
		}
	}
}

// reportingHost calls a function for the script's output.
type reportingHost struct {
	*testhost.Host
	output func()
}

func (h reportingHost) Output([]byte) { h.output() }

func TestProgramIsCanceled(t *testing.T) {
	p := newProgramPool(t)
	prog := compile(t, shellScript)
	ctx, cancel := context.WithCancel(t.Context())
	host := reportingHost{testhost.New(nil), cancel}
	_, err := p.Invoke(ctx, prog, wake.Event{Name: "echo started; sleep 1000"}, 1, prog.Spec.Budget, host)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestComplaintsAboutDeclaredServers(t *testing.T) {
	for failure, want := range map[string]bool{
		"dial tcp nas:445: connect: connection refused":    true,
		"curl: (7) Failed to connect to nas port 445":      true,
		"curl: (7) Failed to connect to elsewhere port 80": false,
		"cannot open /etc/nas.conf":                        false,
	} {
		if got := namesServer(failure, []string{"db:5432", "nas:445"}); got != want {
			t.Errorf("%s: %t", failure, got)
		}
	}
}
