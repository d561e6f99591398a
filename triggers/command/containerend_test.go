package command

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// endings are commands that leave processes behind. Each has the whole of /out/r as its result, or
// fails. In them, `ready` waits until a server listens.
var endings = []struct{ name, user, script, result, failure string }{
	{name: "a loop that sleeps", script: `(for i in 1 2 3; do echo $i >>r; sleep 0.5; done) &`, result: "1\n2\n3\n"},
	{name: "a late job", script: `(sleep 1; echo late >r) &`, result: "late\n"},
	{name: "a busy job", script: `(self act burn; echo late >r) &`, result: "late\n"},
	{name: "a slow writer of a log", script: `(echo 1; sleep 1; echo 2) >r.log & ln -s r.log r`, result: "1\n2\n"},
	{name: "a job after a timeout", script: `(timeout 1 tail -f /dev/null || echo late >r) &`, result: "late\n"},
	{name: "a tail that waits for its input", script: `(echo 1; sleep 1; echo 2) | tail -n 1 >r &`, result: "2\n"},

	{name: "sleep", script: `exec 3>r; echo whole >&3; sleep 1000 &`, result: "whole\n"},
	{name: "sleep infinity in a wrapper", script: `echo whole >r; (sleep infinity; echo more >>r) &`, result: "whole\n"},
	{
		name:   "a filter of the output that tail holds",
		script: `mkfifo /tmp/f; tac </tmp/f >r & exec >/tmp/f; tail -f /dev/null & echo 1; echo 2`, result: "2\n1\n",
	},
	{
		name:   "a tail that lags",
		script: `echo 1 >f; tail -s 1 -f f >r & until [ -s r ]; do sleep 0.01; done; echo 2 >>f`, result: "1\n2\n",
	},
	{
		name:   "a tail that has yet to find its file",
		script: `tail -s 1 -F f >r 2>/tmp/said & until [ -s /tmp/said ]; do sleep 0.01; done; echo 1 >f`, result: "1\n",
	},

	{name: "a server's output", script: `self act serve tcp 127.0.0.1:80 >r 2>&1 & ready`, result: "listening\n"},
	{name: "a server of another user", user: "app", script: `self act serve unix /tmp/s >r & ready`, result: "listening\n"},
	{name: "a server that appends to a log", script: `echo log >r; self act serve unix @s 3>>s.log & ready`, result: "log\n"},
	{name: "a result that the command appends to", script: `self act serve unix @s & ready; self act ask unix @s >>r`, result: "response\n"},
	{name: "a server's wrapper", script: `(while :; do self act serve unix @s >>r || :; done) & ready`, result: "listening\n"},
	{name: "a wrapper with wait", script: `(self act serve unix @s >r & wait; echo more >>r) & ready`, result: "listening\n"},
	{name: "a filter of a server", script: `self act serve unix @s | tac >r & ready`, result: "listening\n"},
	{name: "a server's job", script: `self act serve unix @s 'sleep 1; echo late >r' & ready`, result: "late\n"},
	{name: "a late client", script: `self act serve unix @s & ready; (sleep 1; self act ask unix @s >r) &`, result: "response\n"},
	{name: "a job that listens and sleeps", script: `self act doze >r & ready`, result: "late\n"},

	{name: "a server's launcher", script: `self act launch 1000s 'exec self act serve tcp 127.0.0.1:80' >r & ready`, result: "listening\nended\n"},
	{name: "a server's helpers", script: `self act lead tcp 127.0.0.1:80 >r & ready`, result: "ended\nended\n"},
	{name: "a client of a slow server", script: `self act delay unix @s & ready; self act ask unix @s >r &`, result: "response\n"},
	{
		name:   "a client below a server",
		script: `self act delay unix @s & ready; self act serve unix @t 'exec self act ask unix @s >r' & ready`, result: "response\n",
	},
	{
		name:   "a client of a port below a server",
		script: `self act delay tcp 127.0.0.1:80 & ready; self act serve unix @t 'exec self act ask tcp 127.0.0.1:80 >r' & ready`,
		result: "response\n",
	},

	{name: "a listener that appends rows", script: `self act rows r 3 0s & ready`, result: "1\n2\n3\n"},
	{name: "a listener before its first row", script: `self act rows r 3 2s & ready`, result: "1\n2\n3\n"},
	{name: "a listener with a timerfd", script: `self act tick >r & ready`, result: "late\n"},
	{
		name:   "a listener that waits for a server",
		script: `self act delay unix @s & ready; self act forward unix @s >r & ready`, result: "response\n",
	},
	{
		name: "a client with pipes",
		script: `mkfifo /tmp/q /tmp/a; self act respond </tmp/q >/tmp/a &
			(echo request >&3; cat <&4 >r) 3>/tmp/q 4</tmp/a & ready`,
		result: "request\n",
	},
	{name: "an idle server with a timer", script: `self act poll s.log 0s >r & ready`, result: "listening\n"},
	{name: "a late line of a log", script: `self act poll s.log 2s >r & ready`, result: "listening\n"},
	{name: "a heartbeat in the call's log", script: `echo whole >r; self act rows - 1000 0s & ready`, result: "whole\n"},
	{name: "a heartbeat outside the volumes", script: `echo whole >r; self act rows /tmp/log 1000 0s & ready`, result: "whole\n"},

	{name: "rows without an end", script: `self act rows r 1000 0s & ready`, failure: `write to "/out/r"`},
	{name: "rows in a log", script: `self act rows r.log 1000 0s & ready`, failure: "or kill the job there"},
	{name: "a long pause after a row", script: `self act poll r 0s >/dev/null & ready; until [ -s r ]; do sleep 0.01; done`, failure: `write to "/out/r"`},
	{name: "a long pause with an open file", script: `echo 1 >r; self act serve unix @s 3>>r & ready`, failure: `write to "/out/r"`},
	{
		name:   "a row of a server's child",
		script: `self act serve unix @s '(echo 1 >>r) & wait' & ready; until [ -s r ]; do sleep 0.01; done`, failure: `write to "/out/r"`,
	},
	{name: "rows in an open file", script: `self act rows - 1000 0s >r & ready`, failure: `"self"`},
	{name: "rows for a filter", script: `self act rows - 1000 0s | tac >r & ready`, failure: `"self"`},
	{name: "a launcher with a near timer", script: `self act launch 1s 'exec self act serve tcp 127.0.0.1:80' & ready`, failure: `"self"`},
	{name: "a launcher without a port", script: `self act launch 1000s 'exec self act serve unix @s' & ready`, failure: `"self"`},
	{name: "helpers without a port", script: `self act lead unix @s & ready`, failure: `"self"`},
	{name: "a job that sleeps long", script: `exec >r; echo one; (sleep 1000; echo two) &`, failure: "end the script with `wait`"},
	{name: "a watchdog", script: `(sleep 600; kill $$) & echo whole >r`, failure: "or kill the job there"},
	{name: "a reader without an end", script: `mkfifo /tmp/f; tac <>/tmp/f >r &`, failure: `"tac"`},
	{name: "a server with a result", script: `self act serve unix @s 3>r.log & ready`, failure: `write to "/out/r.log"`},
}

// testEnd runs its cases at the same time, because they mostly sleep.
func testEnd(t *testing.T, c *containerWorld) {
	const prelude = "mkfifo /tmp/ready; ready() { cat /tmp/ready; }\n"
	var cases sync.WaitGroup
	defer cases.Wait()
	for _, e := range endings {
		cases.Go(func() {
			t.Run(e.name, func(t *testing.T) {
				c, spec := c.withOwnFiles(t), as(e.user, shell(prelude+e.script))
				if e.failure != "" {
					c.failsWith(spec, e.failure)
					return
				}

				c.ok(c.in(spec))
				if got := c.Read("/out/r"); got != e.result {
					t.Errorf("the result is %q, want %q", got, e.result)
				}
			})
		})
	}

	t.Run("rows in an output that is a result", func(t *testing.T) {
		c := c.withOwnFiles(t)
		p, err := c.launcher.Start(new(c.in(shell(prelude+`self act rows - 1000 0s & ready`))), c.call)
		if err != nil {
			t.Fatal(err)
		}
		for p.Next(time.Hour).Kind != Ended {
		}
		if _, err := p.Wait(); err == nil || !strings.Contains(err.Error(), `"self"`) {
			t.Errorf("the call ends with %v, want an error that names the server", err)
		}
	})
}

func init() {
	actions["serve"], actions["doze"] = serve, doze
	actions["delay"], actions["launch"], actions["lead"], actions["help"] = delay, launch, lead, help
	actions["ask"], actions["forward"], actions["respond"] = ask, listening(ask), listening(respond)
	actions["rows"], actions["tick"], actions["poll"] = listening(rows), listening(tick), listening(poll)
}

// listening gives an action a socket, at which no client ever arrives.
func listening(action func([]string) error) func([]string) error {
	return func(a []string) error {
		l, err := net.Listen("unix", "@unused")
		if err := errors.Join(err, sayReady()); err != nil {
			return err
		}
		defer l.Close()
		return action(a)
	}
}

// ask prints the response of the server at a network and address.
func ask(a []string) error {
	server, err := net.Dial(a[0], a[1])
	if err != nil {
		return err
	}
	return second(io.Copy(os.Stdout, server))
}

// respond prints the first line of its input after a while.
func respond([]string) error {
	var request string
	if _, err := fmt.Scanln(&request); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	return second(fmt.Println(request))
}

// rows appends a row each second. Its arguments are the file, or "-" for its output, the number of
// rows, and the time before the first row.
func rows(a []string) error {
	count, badCount := strconv.Atoi(a[1])
	pause, badPause := time.ParseDuration(a[2])
	err := errors.Join(badCount, badPause)
	for row := 1; row <= count && err == nil; row++ {
		time.Sleep(pause)
		pause, err = time.Second, appendRow(a[0], row)
	}
	return err
}

func appendRow(name string, row int) error {
	if name == "-" {
		return second(fmt.Println(row))
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	if err != nil {
		return err
	}
	return errors.Join(second(fmt.Fprintln(f, row)), f.Close())
}

// tick prints its result after a wait that has no timeout of its own.
func tick([]string) error {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK)
	if err != nil {
		return err
	}
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.Timespec{Sec: 2}}, nil); err != nil {
		return err
	}
	return errors.Join(second(os.NewFile(uintptr(fd), "timer").Read(make([]byte, 8))), second(fmt.Println("late")))
}

// poll writes a pid file, a row of a file and a line of its output after a delay, and then wakes up
// twice a second.
func poll(a []string) error {
	delay, err := time.ParseDuration(a[1])
	time.Sleep(delay)

	err = errors.Join(err, os.WriteFile("pid", fmt.Append(nil, os.Getpid()), 0o666), appendRow(a[0], 1), second(fmt.Println("listening")))
	for err == nil {
		time.Sleep(time.Second / 2)
	}
	return err
}

func sayReady() error { return os.WriteFile("/tmp/ready", nil, 0) }

// serve is an action, which listens at a network and address. A further argument is a script that
// it starts.
func serve(a []string) error {
	l, err := net.Listen(a[0], a[1])
	if err == nil && len(a) > 2 {
		err = exec.Command("sh", "-c", a[2]).Start()
	}
	if err != nil {
		return err
	}

	fmt.Println("listening")
	for err = sayReady(); err == nil; {
		var client net.Conn
		if client, err = l.Accept(); err == nil {
			err = errors.Join(second(fmt.Fprintln(client, "response")), client.Close())
		}
	}
	return err
}

// doze is an action, which has a listening socket, but sleeps before it prints its result.
func doze([]string) error {
	l, err := net.Listen("unix", "@s")
	if err := errors.Join(err, sayReady()); err != nil {
		return err
	}
	defer l.Close()

	for rest := (unix.Timespec{Sec: 1}); unix.Nanosleep(&rest, &rest) == unix.EINTR; {
	}
	return second(fmt.Println("late"))
}

// delay is an action, a server that looks idle before it responds.
func delay(a []string) error {
	l, err := net.Listen(a[0], a[1])
	if err != nil {
		return err
	}

	for err = sayReady(); err == nil; {
		var client net.Conn
		if client, err = l.Accept(); err == nil {
			time.Sleep(2 * time.Second)
			err = errors.Join(second(fmt.Fprintln(client, "response")), client.Close())
		}
	}
	return err
}

// launch is an action, which runs a script. As in LibreOffice's launcher, one thread waits for the
// script, and another waits with a timeout, again and again.
func launch(a []string) error {
	period, err := time.ParseDuration(a[0])
	if err != nil {
		return err
	}
	go func() {
		var word uint32
		for timeout := unix.NsecToTimespec(int64(period)); ; {
			_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(&word)), 0, 0, uintptr(unsafe.Pointer(&timeout)), 0, 0)
		}
	}()

	script := exec.Command("sh", "-c", a[1])
	script.Stdout = os.Stdout
	if err := script.Run(); !errors.As(err, new(*exec.ExitError)) {
		return fmt.Errorf("the script was not killed: %v", err)
	}
	return second(fmt.Println("ended"))
}

// lead is an action, a server with a helper that has a helper, as Chromium's crash handler does.
func lead(a []string) error {
	l, err := net.Listen(a[0], a[1])
	if err := errors.Join(err, detach("self act help again")); err != nil {
		return err
	}
	return second(l.Accept())
}

// help is an action, which ends when the other end of its socket pair is closed.
func help(a []string) error {
	next := sayReady
	if len(a) > 0 {
		next = func() error { return detach("self act help") }
	}
	if err := next(); err != nil {
		return err
	}
	return errors.Join(second(io.Copy(io.Discard, os.NewFile(3, "pair"))), second(fmt.Println("ended")))
}

// detach starts a command that is not a child, with one end of a socket pair as its descriptor 3.
func detach(command string) error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	theirs := os.NewFile(uintptr(pair[1]), "pair")
	defer theirs.Close()

	if err := unix.Bind(pair[0], &unix.SockaddrUnix{}); err != nil { // the kernel chooses a name
		return err
	}

	starter := exec.Command("sh", "-c", command+" &")
	starter.Stdout, starter.ExtraFiles = os.Stdout, []*os.File{theirs}
	return starter.Run()
}
