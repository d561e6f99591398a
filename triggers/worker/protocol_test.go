package worker

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

const trivial = `//wake:on arrive /**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return nil }
`

// abuses lists what a compromised worker might send instead of the response to an invocation.
var abuses = map[string]func(c *protocol.Conn){
	"nothing":      func(c *protocol.Conn) { os.Exit(0) },
	"garbage":      func(c *protocol.Conn) { c.File.Write(bytes.Repeat([]byte{0xff, 0x13, 0x37}, 1000)) },
	"huge length":  func(c *protocol.Conn) { c.File.Write([]byte{0xff, 0xff, 0xff, 0xff, byte(protocol.KindCall)}) },
	"no length":    func(c *protocol.Conn) { c.File.Write([]byte{0, 0, 0, 0, byte(protocol.KindCall)}) },
	"half a frame": func(c *protocol.Conn) { c.File.Write([]byte{100, 0, 0, 0, byte(protocol.KindCall), 1, 2}); os.Exit(0) },
	"hello again":  func(c *protocol.Conn) { c.Begin(protocol.KindHello); c.PutUint(0); c.Send() },
	"a reply":      func(c *protocol.Conn) { c.Begin(protocol.KindReply); c.PutByte(0); c.Send() },
	"empty call":   func(c *protocol.Conn) { c.Begin(protocol.KindCall); c.Send() },
	"unknown call": func(c *protocol.Conn) { c.Begin(protocol.KindCall); c.PutByte(200); c.Send() },
	"relative path": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpRemove))
		c.PutString("a")
		c.Send()
	},
	"dirty path": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpRemove))
		c.PutString("/a/../../b")
		c.Send()
	},
	"zero in path": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpRemove))
		c.PutString("/a\x00b")
		c.Send()
	},
	"lying length": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpRemove))
		c.PutUint(1 << 60)
		c.Send()
	},
	"trailing bytes": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpRemove))
		c.PutString("/a")
		c.PutByte(1)
		c.Send()
	},
	"body without a response": func(c *protocol.Conn) { c.Begin(protocol.KindCall); c.PutByte(byte(protocol.OpReadBody)); c.Send() },
	"endless body": func(c *protocol.Conn) {
		for range wake.MaxBody/protocol.MaxData + 1 {
			c.Begin(protocol.KindCall)
			c.PutByte(byte(protocol.OpSendBody))
			c.PutBytes(make([]byte, protocol.MaxData))
			c.Send()
			c.Read()
		}
	},
	"lying header": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpHTTP))
		c.PutString("GET")
		c.PutString("http://127.0.0.1/")
		c.PutUint(1 << 60)
		c.Send()
	},
	"unknown file": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpReadAt))
		c.PutUint(7)
		c.PutInt(0)
		c.PutUint(1)
		c.Send()
	},
	"negative offset": func(c *protocol.Conn) {
		openThen(c, func() { c.PutByte(byte(protocol.OpReadAt)); c.PutUint(1); c.PutInt(-1); c.PutUint(1) })
	},
	"huge offset": func(c *protocol.Conn) {
		openThen(c, func() { c.PutByte(byte(protocol.OpReadAt)); c.PutUint(1); c.PutInt(math.MaxInt64); c.PutUint(1) })
	},
	"huge read": func(c *protocol.Conn) {
		openThen(c, func() { c.PutByte(byte(protocol.OpReadAt)); c.PutUint(1); c.PutInt(0); c.PutUint(1 << 40) })
	},
	"close twice": func(c *protocol.Conn) {
		openThen(c, func() { c.PutByte(byte(protocol.OpClose)); c.PutUint(1) })
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpClose))
		c.PutUint(1)
		c.Send()
	},
	"bad flags": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpOpen))
		c.PutString("/f")
		c.PutByte(0xff)
		c.PutUint(0)
		c.Send()
	},
	"bad mode": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpMkdir))
		c.PutString("/f")
		c.PutUint(1 << 40)
		c.Send()
	},
	"huge limit": func(c *protocol.Conn) {
		c.Begin(protocol.KindCall)
		c.PutByte(byte(protocol.OpReadDir))
		c.PutString("/")
		c.PutString("")
		c.PutUint(1 << 50)
		c.Send()
	},
	"bad done": func(c *protocol.Conn) { c.Begin(protocol.KindDone); c.PutByte(9); c.Send() },
	"huge error": func(c *protocol.Conn) {
		c.Begin(protocol.KindDone)
		c.PutByte(1)
		c.PutByte(0)
		c.PutByte(0)
		c.PutUint(1 << 40)
		c.Send()
	},
	"endless output": func(c *protocol.Conn) {
		for c.Begin(protocol.KindOutput); ; c.Begin(protocol.KindOutput) {
			c.PutBytes(make([]byte, protocol.MaxString))
			if c.Send() != nil {
				return
			}
		}
	},
	"never responds": func(c *protocol.Conn) { select {} },
	"does not read": func(c *protocol.Conn) {
		for {
			c.Begin(protocol.KindCall)
			c.PutByte(byte(protocol.OpReadWhole))
			c.PutString("/f")
			if c.Send() != nil {
				return
			}
		}
	},
}

// openThen opens a file, waits for the reply and sends the call that put builds.
func openThen(c *protocol.Conn, put func()) {
	c.Begin(protocol.KindCall)
	c.PutByte(byte(protocol.OpOpen))
	c.PutString("/f")
	c.PutByte(byte(wake.OpenRead))
	c.PutUint(0)
	c.Send()
	c.Read()
	c.Begin(protocol.KindCall)
	put()
	c.Send()
	c.Read()
}

// abuseProtocol replaces the handler. It performs the abuse that the event's path names, and waits
// to be killed.
func abuseProtocol(name string, c *protocol.Conn) {
	if seed, ok := strings.CutPrefix(name, "random "); ok {
		n, _ := strconv.ParseUint(seed, 10, 64)
		randomFrames(c, rand.New(rand.NewPCG(n, n)))
	} else {
		abuses[name](c)
	}
	for {
		if _, _, err := c.Read(); err != nil {
			os.Exit(0)
		}
	}
}

// randomFrames sends well-formed frames with random payloads.
func randomFrames(c *protocol.Conn, r *rand.Rand) {
	for range 200 {
		c.Begin(protocol.Kind(r.IntN(10)))
		if r.IntN(4) > 0 {
			c.Out[4] = byte(protocol.KindCall)
			c.PutByte(byte(r.IntN(22)))
		}
		for range r.IntN(40) {
			switch r.IntN(4) {
			case 0:
				c.PutString("/f")
			case 1:
				c.PutUint(r.Uint64() >> r.IntN(64))
			default:
				c.PutByte(byte(r.Uint32()))
			}
		}
		if c.Send() != nil {
			return
		}
	}
}

// TestProtocolAbuse checks that nothing a worker sends can break its node, and that the invocation
// fails.
func TestProtocolAbuse(t *testing.T) {
	testkit.Slow(t)
	pool := NewPool(Options{MaxIdle: -1, Blank: -1})
	defer pool.Close()
	names := []string{}
	for name := range abuses {
		names = append(names, name)
	}
	for seed := range 10 {
		names = append(names, "random "+strconv.Itoa(seed))
	}
	prog := compile(t, trivial)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			host := waketest.NewHost(map[string]string{"/f": strings.Repeat("x", 100_000)}, nil)
			budget := tight
			budget.Wall, budget.CPU = time.Second, time.Minute
			e := wake.Event{Type: fakeEvent, Path: name}
			out, err := pool.Invoke(t.Context(), prog, e, 1, budget, testhost.Of(host))
			if err != nil {
				t.Fatal(err)
			}
			if out.Result != Crashed && out.Result != Exceeded {
				t.Errorf("%+v", out)
			}
			if len(out.Output) > 64<<10+len(cutNote) {
				t.Errorf("%d bytes of output", len(out.Output))
			}
			t.Log(out.Result, out.Reason)
		})
	}
	out, err := pool.Invoke(t.Context(), prog, wake.Event{Path: "/f"}, 1, tight, testhost.New(nil))
	if err != nil || out.Result != Succeeded {
		t.Errorf("afterwards: %+v, %v", out, err)
	}
}

// FuzzServe feeds arbitrary call payloads to a server.
func FuzzServe(f *testing.F) {
	f.Add([]byte{byte(protocol.OpRemove), 2, '/', 'a'})
	f.Add(binary.AppendUvarint([]byte{byte(protocol.OpReadDir), 1, '/', 0}, 10))
	f.Fuzz(func(t *testing.T, payload []byte) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		defer w.Close()
		host := waketest.NewHost(map[string]string{"/a": "1", "/d/b": "2"}, nil)
		s := &server{host: testhost.Of(host), budget: tight, c: protocol.NewConn(w), spec: new(script.Spec)}
		defer s.close()
		done := make(chan struct{})
		go func() {
			defer close(done)
			buf := make([]byte, 64<<10)
			for {
				if _, err := r.Read(buf); err != nil {
					return
				}
			}
		}()
		s.serve(payload)
		w.Close()
		<-done
	})
}
