package funcapi

import (
	"fmt"
	"time"
)

// HTTPCall is the log record of one request that a function made.
type HTTPCall struct {
	Method   string        `json:"method"`
	URL      string        `json:"url"`              // without the query
	Status   int           `json:"status,omitempty"` // 0 if there was no response
	Sent     int           `json:"sent"`             // bytes of the body
	Received int           `json:"received"`         // bytes of the body
	Took     time.Duration `json:"took_ns"`
	Hops     int           `json:"hops,omitempty"` // redirects that were followed
	Held     bool          `json:"held,omitempty"` // not sent, because of a dry run
	Error    string        `json:"error,omitempty"`
}

func (c *HTTPCall) String() string {
	s := fmt.Sprintf("http: %s %s: ", c.Method, c.URL)
	switch {
	case c.Error != "":
		return s + c.Error
	case c.Held:
		return s + fmt.Sprintf("not sent (%d bytes)", c.Sent)
	}
	s += fmt.Sprintf("%d in %s, sent %d bytes, received %d", c.Status, c.Took.Round(10*time.Microsecond), c.Sent, c.Received)
	if c.Hops > 0 {
		s += fmt.Sprintf(", %d redirects", c.Hops)
	}
	return s
}

// TCPCall is the log record of one connection that a function or its program made or tried.
type TCPCall struct {
	Address  string        `json:"address"`
	Sent     int64         `json:"sent_bytes"`
	Received int64         `json:"received_bytes"`
	Took     time.Duration `json:"took_ns"`
	TLS      bool          `json:"tls,omitempty"` // by Conn.StartTLS
	Error    string        `json:"error,omitempty"`
}

func (c *TCPCall) String() string {
	s := fmt.Sprintf("tcp: %s: ", c.Address)
	if c.Error != "" && c.Sent+c.Received == 0 {
		return s + c.Error
	}
	s += fmt.Sprintf("sent %d bytes, received %d, in %s", c.Sent, c.Received, c.Took.Round(10*time.Microsecond))
	if c.TLS {
		s += ", with TLS"
	}
	if c.Error != "" {
		s += ": " + c.Error
	}
	return s
}

// Network describes the requests and connections of a call, one on a line.
func (e *Entry) Network() (lines []string) {
	for i := range e.HTTP {
		lines = append(lines, e.HTTP[i].String())
	}
	for i := range e.TCP {
		lines = append(lines, e.TCP[i].String())
	}
	return lines
}
